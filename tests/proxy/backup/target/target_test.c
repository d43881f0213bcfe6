/* Goal: projects reach only what is theirs, and bodies arrive whole through retries, pauses and the bandwidth limit.
 * Method: a registry in an embedded store, and an HTTP server on the loopback that keeps one object. */
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/env_kernel.h"
#include "base/schedule/flow.h"
#include "base/http/exchange.h"
#include "proxy/object/crypt_keys.h"
#include "proxy/backup/target/private.h"
#include "proxy/backup/target/registry.h"
#include "tests/lib/compare.h"
#include "tests/lib/test.h"
#include "tests/lib/tree.h"

enum { OBJECT_BYTES = 3 * 1024 * 1024 + 17, PIECE_BYTES = 100 * 1000 };

struct fixture {
    struct env *env;
    struct targets *targets;
    struct target_client *client;
    struct target_settings settings;
    struct arena arena;
    char endpoint[64], last_target[256];
    uint8_t sent[OBJECT_BYTES], stored[OBJECT_BYTES], received[OBJECT_BYTES];
    size_t stored_size;
    uint32_t requests, failures, listed, connections, heads_missing;
    char last_peer[64];
    bool hangs_up, demands_sha256, had_sha256, had_md5, had_expect;
};

WAITS static void serve_listing(struct http_request *rq)
{
    http_reply_begin(rq, 200);
    if (!slice_is(http_query(rq, "continuation-token"), "a&b"))
        http_reply_body(
            rq, "application/xml",
            SLICE("<ListBucketResult><IsTruncated>true</IsTruncated><EncodingType>url</EncodingType>"
                  "<NextContinuationToken>a&amp;b</NextContinuationToken><Contents><Key>site/x+%2B</Key>"
                  "<Size>7</Size><LastModified>2020-01-01T00:00:00.000Z</LastModified></Contents>"
                  "</ListBucketResult>"));
    else
        http_reply_body(
            rq, "application/xml",
            SLICE("<ListBucketResult><IsTruncated>false</IsTruncated><CommonPrefixes><Prefix>site/y/"
                  "</Prefix></CommonPrefixes></ListBucketResult>"));
}

static void count_connection(struct fixture *f, const struct conn *conn)
{
    char peer[sizeof f->last_peer];

    conn_peer(conn, peer, sizeof peer);
    f->connections += strcmp(peer, f->last_peer) != 0;
    memcpy(f->last_peer, peer, sizeof peer);
}

WAITS static void serve(void *ctx, struct http_request *rq)
{
    struct fixture *f = ctx;
    bool fails = f->failures > 0;

    f->requests++;
    f->failures -= fails;
    snprintf(f->last_target, sizeof f->last_target, "%.*s", SLICE_ARG(rq->target));
    count_connection(f, rq->conn);
    if (f->hangs_up) {
        conn_shutdown(rq->conn);
    } else if (http_query(rq, "list-type").data) {
        serve_listing(rq);
    } else if (slice_is(rq->method, "HEAD")) {
        http_reply_begin(rq, f->heads_missing ? 404 : 200);
        f->heads_missing -= f->heads_missing > 0;
        http_reply_body(rq, "text/plain", slice_of(f->stored, f->stored_size));
    } else if (slice_is(rq->method, "GET")) {
        http_reply_begin(rq, 200);
        http_reply_stream(rq, f->stored_size);
        http_reply_write(rq, slice_of(f->stored, fails ? f->stored_size / 2 : f->stored_size));
        if (fails)
            http_reply_abort(rq);
        else
            http_reply_end(rq);
    } else {
        size_t size = 1;
        for (f->stored_size = 0; size && f->stored_size < OBJECT_BYTES; f->stored_size += size)
            if (http_body_read(rq, f->stored + f->stored_size, OBJECT_BYTES - f->stored_size, &size) != 0)
                return;
        f->had_sha256 = !slice_is(http_header(rq, "x-amz-content-sha256"), TARGET_UNSIGNED_PAYLOAD);
        f->had_expect = rq->expect_continue;
        f->had_md5 = http_header(rq, "content-md5").size > 0;
        http_reply_begin(rq, f->demands_sha256 && !f->had_sha256 ? 403 : 200);
        http_reply_body(rq, "application/xml",
                        fails ? SLICE("<Error><Code>InternalError</Code></Error>") : SLICE(""));
    }
}

WAITS static void store(struct fixture *f)
{
    assert_int_equal(target_store(f->targets, &f->settings, target_revision(f->targets, "far"), NULL), 0);
}

static struct fixture fixture;
static struct crypt_keys *keys;

WAITS static void run_case(struct env *env, void *test)
{
    static char *projects[] = {"p1", "p2"};
    char dir[] = "/tmp/target_test.XXXXXX";
    struct fixture *f = memset(&fixture, 0, sizeof fixture);
    struct control *control = NULL;
    struct http_server *server = http_server_new(env, &(struct http_server_options){.name = "far"}, serve, f);

    assert_non_null(mkdtemp(dir));
    assert_int_equal(http_server_listen(server, "127.0.0.1:0", NULL), 0);
    assert_int_equal(control_open_embedded(env, dir, NULL, &control, NULL), 0);
    assert_int_equal(crypt_keys_open(env, control, &keys, NULL), 0);
    assert_int_equal(targets_open(env, control, keys, &f->targets, NULL), 0);
    f->env = env;
    arena_init(&f->arena, 4 * OBJECT_BYTES);
    env_random(env, f->sent, sizeof f->sent);
    snprintf(f->endpoint, sizeof f->endpoint, "http://127.0.0.1:%u", http_server_port(server));
    f->settings = (struct target_settings){.record = RS__TARGET__INIT, .secret = "secret"};
    Rs__Target *t = &f->settings.record;
    t->name = "far";
    t->endpoint = f->endpoint;
    t->region = "r";
    t->access_key = "id";
    t->bucket = "vault";
    t->prefix = "site/";
    t->projects = projects;
    t->n_projects = 2;
    store(f);
    assert_int_equal(target_client_open(f->targets, env, "far", &f->client, NULL), 0);
    ((void (*)(struct fixture *))test)(f);
    target_client_free(f->client);
    http_server_stop(server, env_now(env) + NS_PER_S);
    http_server_free(server);
    control_close(control);
    arena_done(&f->arena);
    test_remove_tree(dir);
}

static void run_in_loop(void **state)
{
    assert_int_equal(
        kernel_main(&(struct kernel_options){.cpu_threads = 1, .io_threads = 2}, run_case, *state), 0);
    targets_free(fixture.targets);
    crypt_keys_close(keys);
}

WAITS static int lend(void *ctx, uint64_t offset, struct slice *ret_bytes, struct error *err)
{
    const struct fixture *f = ctx;

    (void)err;
    *ret_bytes =
        slice_of(f->sent + offset, OBJECT_BYTES - offset < PIECE_BYTES ? OBJECT_BYTES - offset : PIECE_BYTES);
    return task_yield();
}

WAITS static int keep(void *ctx, uint64_t offset, struct slice bytes, struct error *err)
{
    struct fixture *f = ctx;

    (void)err;
    assert_compare(offset + bytes.size, <=, OBJECT_BYTES);
    slice_put(f->received + offset, bytes);
    return task_sleep(NS_PER_MS);
}

static int refuse(void *ctx, uint64_t offset, struct slice *ret_bytes, struct error *err)
{
    (void)ctx;
    (void)offset;
    (void)ret_bytes;
    return error_set(err, -E_UNAVAILABLE, "the source is away");
}

WAITS static void streams_begin_again_after_a_failure(struct fixture *f)
{
    struct target_call put = {"PUT", "b", SLICE("a/../b c?"), .size = OBJECT_BYTES, .source = lend, .ctx = f};
    const struct target_call get = {"GET", "b", SLICE("k"), .sink = keep, .ctx = f};
    struct target_answer answer;

    f->failures = 1;
    assert_int_equal(target_call(f->client, &put, &f->arena, &answer, NULL), 0);
    assert_string_equal(f->last_target, "/b/a/../b%20c%3F");
    f->failures = 1;
    assert_int_equal(target_call(f->client, &get, &f->arena, &answer, NULL), 0);
    assert_int_equal(f->requests, 4);
    assert_memory_equal(f->received, f->sent, OBJECT_BYTES);

    f->failures = put.attempts = 1;
    assert_int_equal(target_call(f->client, &put, &f->arena, &answer, NULL), -E_UNAVAILABLE);
    assert_string_equal(answer.code, "InternalError");
    put.attempts = 0;
    put.source = refuse;
    assert_int_equal(target_call(f->client, &put, &f->arena, &answer, NULL), -E_UNAVAILABLE);
    assert_int_equal(f->requests, 5);
}

WAITS static void a_large_body_takes_its_memory_once(struct fixture *f)
{
    struct slice body = SLICE_NONE, sent = slice_of(f->sent, OBJECT_BYTES);
    struct arena tight;

    arena_init(&tight, (size_t)OBJECT_BYTES * 3 / 2);
    assert_int_equal(target_put(f->client, "k", sent, NULL), 0);
    assert_int_equal(target_get(f->client, "k", OBJECT_BYTES - 1, &tight, &body, NULL), -E_LIMIT);
    f->failures = 1;
    assert_int_equal(target_get(f->client, "k", OBJECT_BYTES, &tight, &body, NULL), 0);
    assert_true(slice_equal(body, sent));
    arena_done(&tight);
}

WAITS static void a_single_attempt_reuses_the_connection_and_is_never_repeated(struct fixture *f)
{
    const struct target_call put = {"PUT", "b", SLICE("k"), .body = SLICE("bytes"), .attempts = 1};
    struct target_answer answer;

    for (int i = 0; i < 20; i++)
        assert_int_equal(target_call(f->client, &put, &f->arena, &answer, NULL), 0);
    assert_in_range(f->connections, 1, 10); /* A pause of a second ends a connection. */
    f->hangs_up = true;
    f->env->node_id = 3;
    struct error err;
    assert_int_equal(target_call(f->client, &put, &f->arena, &answer, &err), -E_UNAVAILABLE);
    assert_non_null(strstr(err.text, "(from node 3)"));
    assert_int_equal(f->requests, 21);
    f->hangs_up = false;
    assert_int_equal(target_call(f->client, &put, &f->arena, &answer, NULL), 0);
}

WAITS static void bodies_are_bounded_and_headers_stay_one_line(struct fixture *f)
{
    const struct target_header header = {"x-amz-meta-a", "b\r\nHost: other"};
    struct target_answer answer;
    struct slice body = SLICE_NONE;

    assert_int_equal(target_put(f->client, "k", slice_of(f->sent, 1000), NULL), 0);
    assert_string_equal(f->last_target, "/vault/site/k");
    assert_int_equal(target_get(f->client, "k", 999, &f->arena, &body, NULL), -E_LIMIT);
    assert_int_equal(target_get(f->client, "k", 1000, &f->arena, &body, NULL), 0);
    assert_true(slice_equal(body, slice_of(f->sent, 1000)));
    assert_int_equal(target_get_range(f->client, "k", 1, 1000, &f->arena, &body, NULL), -E_SYNTAX);
    const struct target_call call = {"PUT", .key = SLICE("k"), .headers = &header, .header_count = 1};
    assert_int_equal(target_call(f->client, &call, &f->arena, &answer, NULL), -E_SYNTAX);
}

WAITS static void large_bodies_get_a_sha256_only_where_it_is_demanded(struct fixture *f)
{
    const struct slice large = slice_of(f->sent, PIECE_BYTES);
    struct target_client *second = NULL;

    assert_int_equal(target_put(f->client, "k", SLICE("small"), NULL), 0);
    assert_true(f->had_md5 && f->had_sha256);
    assert_int_equal(target_put(f->client, "k", large, NULL), 0);
    assert_true(f->had_md5 && !f->had_sha256);

    f->demands_sha256 = true;
    f->requests = 0;
    assert_int_equal(target_put(f->client, "k", large, NULL), 0);
    assert_int_equal(target_client_open(f->targets, f->env, "far", &second, NULL), 0);
    assert_int_equal(target_put(second, "k", large, NULL), 0);
    assert_int_equal(f->requests, 3);
    assert_memory_equal(f->stored, f->sent, PIECE_BYTES);
    target_client_free(second);
}

WAITS static void large_bodies_ask_to_continue_only_while_in_doubt(struct fixture *f)
{
    const struct slice large = slice_of(f->sent, TARGET_LARGE_BODY_BYTES);

    assert_int_equal(target_put(f->client, "k", large, NULL), 0);
    assert_true(f->had_expect);
    assert_int_equal(target_put(f->client, "k", large, NULL), 0);
    assert_false(f->had_expect);
    f->demands_sha256 = true; /* So the first attempt is refused. */
    assert_int_equal(target_put(f->client, "k", large, NULL), 0);
    assert_true(f->had_expect);
}

WAITS static void an_object_may_appear_while_it_is_looked_for(struct fixture *f)
{
    assert_int_equal(target_put(f->client, "k", SLICE("\n"), NULL), 0);
    f->heads_missing = 1;
    assert_int_equal(target_confirm(f->client, "k", 1, NULL), 0);
    f->heads_missing = 2;
    assert_int_equal(target_confirm(f->client, "k", 1, NULL), -E_UNAVAILABLE);
}

static int note_entry(void *ctx, const struct target_entry *entry, struct error *err)
{
    struct fixture *f = ctx;

    (void)err;
    assert_string_equal(entry->key, f->listed ? "y/" : "x +");
    assert_int_equal(entry->is_prefix, f->listed++);
    return 0;
}

WAITS static void a_listing_goes_through_its_pages(struct fixture *f)
{
    assert_int_equal(target_list(f->client, "", true, note_entry, f, NULL), 0);
    assert_int_equal(f->listed, 2);
}

WAITS static void an_open_client_follows_the_limit_and_the_removal(struct fixture *f)
{
    f->settings.record.bytes_per_s = 1000 * 1000;
    store(f);
    int64_t began = env_now(f->env);
    assert_int_equal(target_put(f->client, "k", slice_of(f->sent, 500 * 1000), NULL), 0);
    assert_compare(env_now(f->env) - began, >=, 400 * NS_PER_MS);
    assert_memory_equal(f->stored, f->sent, 500 * 1000);
    assert_int_equal(target_remove(f->targets, "far", NULL), 0);
    assert_int_equal(target_delete(f->client, "k", NULL), -E_GONE);
}

static bool has_booked_downloads(const struct fixture *f)
{
    for (uint32_t i = 0; i < TARGETS_MAX; i++)
        if (f->targets->slots[i].link.receive.free_at)
            return true;
    return false;
}

WAITS static void only_background_downloads_have_a_default_limit(struct fixture *f)
{
    assert_int_equal(target_list(f->client, "", true, note_entry, f, NULL), 0);
    assert_false(has_booked_downloads(f));
    f->listed = 0;
    struct flow former = task_set_job(FLOW_JOB_VERIFICATION, FLOW_BACKGROUND);
    assert_int_equal(target_list(f->client, "", true, note_entry, f, NULL), 0);
    task_set_flow(former);
    assert_true(has_booked_downloads(f));
}

WAITS static void a_bucket_belongs_to_the_first_project(struct fixture *f)
{
    assert_int_equal(target_claim_bucket(f->targets, "far", "p3", "b", NULL), -ENOENT);
    assert_int_equal(target_claim_bucket(f->targets, "far", "p2", "vault", NULL), -E_FORBIDDEN);
    assert_int_equal(target_claim_bucket(f->targets, "far", "p2", "b", NULL), 0);
    assert_int_equal(target_claim_bucket(f->targets, "far", "p2", "b", NULL), 0);
    assert_int_equal(target_claim_bucket(f->targets, "far", "p1", "b", NULL), -E_FORBIDDEN);
    f->settings.record.n_projects = 1;
    store(f);
    assert_int_equal(target_authorize(f->targets, "far", "p2", NULL), -ENOENT);
    assert_int_equal(target_claim_bucket(f->targets, "far", "p1", "b", NULL), 0);
    f->settings.record.bucket = "b";
    assert_int_equal(target_store(f->targets, &f->settings, target_revision(f->targets, "far"), NULL),
                     -E_CONFLICT);
}

WAITS static void targets_with_one_endpoint_share_its_buckets(struct fixture *f)
{
    f->settings.record.name = "twin";
    f->settings.record.bucket = f->settings.record.prefix = "";
    assert_int_equal(target_store(f->targets, &f->settings, 0, NULL), 0);
    assert_int_equal(target_claim_bucket(f->targets, "twin", "p1", "vault", NULL), -E_FORBIDDEN);
    assert_int_equal(target_claim_bucket(f->targets, "far", "p1", "b", NULL), 0);
    assert_int_equal(target_claim_bucket(f->targets, "twin", "p2", "b", NULL), -E_FORBIDDEN);
    assert_int_equal(target_claim_bucket(f->targets, "twin", "p1", "b", NULL), 0);
    f->settings.record.name = "third";
    f->settings.record.bucket = "b";
    assert_int_equal(target_store(f->targets, &f->settings, 0, NULL), -E_CONFLICT);
    f->settings.record.endpoint = "https://other.example.org";
    assert_int_equal(target_store(f->targets, &f->settings, 0, NULL), 0);
    assert_int_equal(target_claim_bucket(f->targets, "third", "p2", "vault", NULL), 0);
}

/* Asks the guard alone: no socket is opened. */
static bool allowed(const char *origin, const char *text)
{
    struct sockaddr_storage address = {.ss_family = strchr(text, ':') ? AF_INET6 : AF_INET};
    void *bytes = address.ss_family == AF_INET ? (void *)&((struct sockaddr_in *)&address)->sin_addr
                                               : (void *)&((struct sockaddr_in6 *)&address)->sin6_addr;

    assert_int_equal(inet_pton(address.ss_family, text, bytes), 1);
    return http_operator_guard(NULL, origin, &address);
}

static void a_name_may_not_lead_to_this_machine_or_its_link(void **state)
{
    static const char *const refused[] = {"127.0.0.1",   "::1",       "::ffff:127.0.0.1",
                                          "169.254.1.1", "fe80::1",   "0.0.0.0",
                                          "ff02::1",     "224.0.0.1", "::"};

    (void)state;
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++)
        assert_false(allowed("far.example.org:443", refused[i]));
    assert_false(allowed("169.254.1.1:80", "169.254.1.1"));
    assert_true(allowed("far.example.org:443", "10.1.2.3") && allowed("far.example.org:443", "2001:db8::1"));
    assert_true(allowed("127.0.0.1:9000", "127.0.0.1") && allowed("localhost:9000", "::1"));
}

#define IN_LOOP(test)                                                                                        \
    {                                                                                                        \
#test, run_in_loop, NULL, NULL, (void *)(test)                                                       \
    }

int main(void)
{
    const struct CMUnitTest tests[] = {
        IN_LOOP(streams_begin_again_after_a_failure),
        IN_LOOP(a_large_body_takes_its_memory_once),
        IN_LOOP(a_single_attempt_reuses_the_connection_and_is_never_repeated),
        IN_LOOP(bodies_are_bounded_and_headers_stay_one_line),
        IN_LOOP(large_bodies_get_a_sha256_only_where_it_is_demanded),
        IN_LOOP(large_bodies_ask_to_continue_only_while_in_doubt),
        IN_LOOP(an_object_may_appear_while_it_is_looked_for),
        IN_LOOP(a_listing_goes_through_its_pages),
        IN_LOOP(an_open_client_follows_the_limit_and_the_removal),
        IN_LOOP(only_background_downloads_have_a_default_limit),
        IN_LOOP(a_bucket_belongs_to_the_first_project),
        IN_LOOP(targets_with_one_endpoint_share_its_buckets),
        cmocka_unit_test(a_name_may_not_lead_to_this_machine_or_its_link),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
