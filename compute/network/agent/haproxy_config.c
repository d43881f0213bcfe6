/* Writes a load balancer's HAProxy configuration.
 *
 * A listener is a frontend named by its ID. Each pool that it uses is a backend "LISTENER_POOL", because timeouts belong
 * to listeners. Their servers track those of a backend "POOL", which only checks health.
 *
 * Users' text is written by put_word() alone. Everything else is an ID, a number, a parsed address or a fixed word. */
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>

#include "compute/network/agent/balancer.h"

enum { THREADS_MAX = 4, FILES_MAX = 65536, NOBODY = 65534, ENDPOINT_MAX = IP_TEXT_MAX + 16 };
enum { TLS_SESSIONS = 2000 }; /* The default takes 5 MiB when idle, and most clients resume by ticket. */

/* One word for the parser, whatever it holds. 'format': it is read as a log format, where '%' is special. */
static void put_word(struct text *out, const char *text, bool format)
{
    for (const unsigned char *c = (const unsigned char *)text; *c; c++) {
        if (isalnum(*c) || strchr("/.-_:", *c))
            text_add(out, slice_of(c, 1));
        else if (format && *c == '%')
            text_lit(out, "%%");
        else
            want_text(out, "\\x%02x", *c);
    }
}

static const char *endpoint(struct ip address, int64_t port, char out[ENDPOINT_MAX])
{
    char text[IP_TEXT_MAX];

    snprintf(out, ENDPOINT_MAX, "ipv%c@%s:%u", address.version == 4 ? '4' : '6', ip_text(address, text),
             (uint16_t)port);
    return out;
}

/* --- TLS. --- */

static void put_tls(struct text *out, struct lb_tls tls)
{
    bool old = lb_allows_tls(tls, "TLSv1.2");
    const char *rest = tls.ciphers, *suite;

    want_text(out, " ssl-min-ver TLSv1.%d ssl-max-ver TLSv1.%d", old ? 2 : 3,
              lb_allows_tls(tls, "TLSv1.3") ? 3 : 2);
    if (old) {
        text_lit(out, " ciphers ");
        put_word(out, tls.ciphers, false);
    }
    for (int i = 0; (suite = lb_next_suite(&rest)); i++)
        want_text(out, "%s%s", i ? ":" : " ciphersuites ", suite);
}

static void put_alpn(struct text *out, char *const *protocols, size_t count)
{
    for (size_t i = 0; i < count; i++)
        want_text(out, "%s%s", i ? "," : " alpn ", protocols[i]);
}

static void put_member_tls(struct text *out, const Rs__LbPool *pool)
{
    static const char *const options[LB_SECRETS] = {"crt", "ca-file", "crl-file"};

    want_text(out, " ssl verify %s", pool->ca_tls_container_ref[0] ? "required" : "none");
    for (int kind = 0; kind < LB_SECRETS; kind++)
        if (lb_pool_secret(pool, kind)[0])
            want_text(out, " %s %s-%d.pem", options[kind], pool->id, kind);
    put_tls(out, LB_TLS(pool));
}

/* --- Health checks. --- */

static void put_http_check(struct text *out, const Rs__LbMonitor *monitor)
{
    bool modern = lb_is(monitor->http_version, "1.1");

    want_text(out, "  option httpchk\n  http-check send meth %s ver HTTP/%s uri ", monitor->http_method,
              modern ? "1.1" : "1.0");
    put_word(out, monitor->url_path, false);
    if (modern) { /* It requires this header. */
        text_lit(out, " hdr Host ");
        put_word(out, monitor->domain_name[0] ? monitor->domain_name : "localhost", true);
    }
    text_lit(out, "\n  http-check expect status ");
    for (const char *c = monitor->expected_codes; *c; c++)
        if (isdigit((unsigned char)*c) || *c == ',' || *c == '-')
            text_add(out, slice_of(c, 1));
    text_lit(out, "\n");
}

/* A new process would take every server for healthy. This is a line of its server state file, version 1. */
static void put_state(struct plan *plan, const Rs__LbPool *pool, const struct plan_member *m)
{
    bool up = m->health == HEALTH_UP;
    char address[IP_TEXT_MAX];

    if (m->health != HEALTH_UNCHECKED)
        want_text(&plan->states, "0 %s 0 %s %s %d 0 1 1 0 %s %" PRId64 " 6 0 0 0 - %u -\n", pool->id, m->id,
                  ip_text(m->check_address, address), up ? 2 : 0, up ? "6 3" : "8 2",
                  up ? m->rise + m->fall - 1 : 0, m->check_port);
}

static void put_checks(struct plan *plan, const struct lb_tree *tree, const Rs__LbPool *pool,
                       const Rs__LbMonitor *monitor)
{
    struct text *out = &plan->config;
    bool tls = lb_is(monitor->type, "HTTPS") || lb_is(monitor->type, "TLS-HELLO"), any = false;
    char to[ENDPOINT_MAX];

    LB_EACH(Rs__LbMember, member, tree, LB_MEMBER, pool->id) {
        const struct plan_member *m = plan_member(plan, member->id);
        if (!m || m->checker != CHECK_HAPROXY)
            continue;
        if (!any)
            want_text(out,
                      "backend %s\n  load-server-state-from-file global\n  timeout connect %" PRId64
                      "\n  timeout check %" PRId64 "\n",
                      pool->id, m->timeout_ms, m->timeout_ms);
        if (!any && monitor->url_path[0])
            put_http_check(out, monitor);
        any = true;
        /* Another port or address is another service, which expects neither the PROXY protocol nor the pool's TLS. */
        bool same_service = !member->monitor_port && !member->monitor_address[0];
        bool proxied = strstr(pool->protocol, "PROXY") && same_service,
             pool_tls = pool->tls_enabled && same_service;
        want_text(out, "  server %s %s check inter %" PRId64 " rise %" PRId64 " fall %" PRId64 "%s%s", m->id,
                  endpoint(m->check_address, m->check_port, to), m->delay_ms, m->rise, m->fall,
                  tls && !pool_tls ? " check-ssl verify none" : "",
                  !proxied                         ? ""
                  : lb_is(pool->protocol, "PROXY") ? " send-proxy check-send-proxy"
                                                   : " send-proxy-v2 check-send-proxy");
        if (pool_tls) {
            put_member_tls(out, pool);
            bool only_h2 = pool->n_alpn_protocols == 1 && lb_is(pool->alpn_protocols[0], "h2");
            want_text(out, " check-ssl%s", only_h2 && monitor->url_path[0] ? " check-alpn h2" : "");
        }
        if ((tls || pool_tls) && monitor->domain_name[0]) {
            text_lit(out, " check-sni ");
            put_word(out, monitor->domain_name, false);
        }
        text_lit(out, "\n");
        put_state(plan, pool, m);
    }
}

/* --- Backends. --- */

static void put_balance(struct text *out, const Rs__LbPool *pool)
{
    if (lb_is(pool->lb_algorithm, "SOURCE_IP_PORT"))
        text_lit(
            out,
            "  tcp-request content set-var(sess.port) src_port\n  balance hash src,concat(_,sess.port)\n");
    else
        want_text(out, "  balance %s\n",
                  lb_is(pool->lb_algorithm, "SOURCE_IP")           ? "source"
                  : lb_is(pool->lb_algorithm, "LEAST_CONNECTIONS") ? "leastconn"
                                                                   : "roundrobin");
    if (lb_is(pool->persistence, "SOURCE_IP"))
        text_lit(out, "  stick-table type ipv6 size 100k expire 24h peers reloads\n  stick on src\n");
    if (lb_is(pool->persistence, "HTTP_COOKIE"))
        text_lit(out, "  cookie SRV insert indirect nocache\n");
    if (lb_is(pool->persistence, "APP_COOKIE")) {
        text_lit(out, "  stick-table type string len 128 size 100k expire 24h peers reloads\n  stick "
                      "store-response res.cook(");
        put_word(out, pool->cookie_name, false);
        text_lit(out, ")\n  stick match req.cook(");
        put_word(out, pool->cookie_name, false);
        text_lit(out, ")\n");
    }
}

static void put_backend(struct plan *plan, const struct lb_tree *tree, const Rs__LbListener *listener,
                        const Rs__LbPool *pool)
{
    struct text *out = &plan->config;
    bool http = lb_speaks_http(listener) || lb_is(pool->protocol, "HTTP"),
         proxied = strstr(pool->protocol, "PROXY");
    char to[ENDPOINT_MAX];

    want_text(out, "backend %s_%s\n  mode %s\n  timeout connect %" PRId64 "\n  timeout server %" PRId64 "\n",
              listener->id, pool->id, http ? "http" : "tcp", listener->timeout_member_connect,
              listener->timeout_member_data);
    if (http && !proxied)
        text_lit(out, "  http-reuse safe\n");
    put_balance(out, pool);
    LB_EACH(Rs__LbMember, member, tree, LB_MEMBER, pool->id) {
        const struct plan_member *m = plan_member(plan, member->id);
        if (!m)
            continue;
        want_text(out, "  server %s %s weight %" PRId64 "%s%s", m->id, endpoint(m->address, m->port, to),
                  member->weight, member->backup ? " backup" : "",
                  !proxied                         ? ""
                  : lb_is(pool->protocol, "PROXY") ? " send-proxy"
                                                   : " send-proxy-v2");
        if (pool->tls_enabled) {
            put_member_tls(out, pool);
            put_alpn(out, pool->alpn_protocols, pool->n_alpn_protocols);
            text_lit(out, " sni ssl_fc_sni");
        }
        if (lb_is(pool->persistence, "HTTP_COOKIE"))
            want_text(out, " cookie %s", m->id);
        if (m->checker == CHECK_HAPROXY)
            want_text(out, " track %s/%s", pool->id, m->id);
        else if (m->health == HEALTH_DOWN)
            text_lit(out, " disabled");
        text_lit(out, "\n");
    }
}

/* --- L7 policies. --- */

static void put_acl(struct text *out, const Rs__LbRule *rule)
{
    static const char *const comparisons[][2] = {{"EQUAL_TO", "str"},
                                                 {"STARTS_WITH", "beg"},
                                                 {"ENDS_WITH", "end"},
                                                 {"CONTAINS", "sub"},
                                                 {"REGEX", "reg"}};

    want_text(out, "  acl %s ", rule->id);
    if (lb_is(rule->type, "PATH")) {
        text_lit(out, "path");
    } else if (lb_is(rule->type, "FILE_TYPE")) {
        text_lit(
            out,
            "'path,regsub(\"^.*/[^.]*$|^.*[.]\",\"\")'"); /* What follows the last dot of the file name. */
    } else if (lb_is(rule->type, "HOST_NAME")) {
        want_text(out, "req.hdr(host)%s -i", strchr(rule->value, ':') ? "" : ",regsub(:\\x5cd+\\x24,)");
    } else {
        want_text(out, "req.%s(", lb_is(rule->type, "HEADER") ? "fhdr" : "cook");
        put_word(out, rule->key, false);
        text_lit(out, ")");
    }
    for (uint32_t i = 0; i < REST_COUNT(comparisons); i++)
        if (lb_is(rule->compare_type, comparisons[i][0]))
            want_text(out, " -m %s -- ", comparisons[i][1]);
    put_word(out, rule->value, false);
    text_lit(out, "\n");
}

/* HAProxy runs actions in an order of its own, so the first policy that matches is noted in a variable. */
static void put_match(struct text *out, const struct lb_tree *tree, const Rs__LbPolicy *policy)
{
    uint32_t count = 0;

    LB_EACH(Rs__LbRule, rule, tree, LB_RULE, policy->id) {
        put_acl(out, rule);
        count += rule->admin_state_up != 0;
    }
    if (count == 0 || !policy->admin_state_up)
        return;
    want_text(out, "  http-request set-var(txn.policy) int(%" PRId64 ") if !matched", policy->position);
    LB_EACH(Rs__LbRule, rule, tree, LB_RULE, policy->id)
        if (rule->admin_state_up)
            want_text(out, " %s%s", rule->invert ? "!" : "", rule->id);
    text_lit(out, "\n");
}

static void put_action(struct text *out, const Rs__LbPolicy *policy)
{
    if (policy->redirect_pool_id[0]) {
        want_text(out, "  use_backend %s_%s", policy->parent_id, policy->redirect_pool_id);
    } else if (policy->redirect_http_code) {
        want_text(out, "  http-request redirect code %" PRId64 " %s ", policy->redirect_http_code,
                  policy->redirect_url[0] ? "location" : "prefix");
        put_word(out, policy->redirect_url[0] ? policy->redirect_url : policy->redirect_prefix, true);
    } else {
        text_lit(out, "  http-request deny");
    }
    want_text(out, " if { var(txn.policy) -m int %" PRId64 " }\n", policy->position);
}

static void put_policies(struct text *out, const struct lb_tree *tree, const Rs__LbListener *listener)
{
    const Rs__LbPolicy *policy;

    text_lit(out, "  acl matched var(txn.policy) -m found\n");
    for (int64_t position = 1; (policy = lb_policy_at(tree, listener->id, position)); position++)
        put_match(out, tree, policy);
    for (int pools = 0; pools < 2; pools++) /* The order in which they run. */
        LB_EACH(Rs__LbPolicy, each, tree, LB_POLICY, listener->id)
            if ((each->redirect_pool_id[0] != '\0') == pools)
                put_action(out, each);
}

/* --- Frontends. --- */

static bool inserts(const Rs__LbListener *listener, const char *header)
{
    const char *value = rest_pair(listener->insert_headers, listener->n_insert_headers, header);

    return value && strcasecmp(value, "true") == 0;
}

static void put_frontend(struct plan *plan, const struct lb_tree *tree, const Rs__LbListener *listener,
                         struct ip vip)
{
    struct text *out = &plan->config;
    bool tls = listener->default_tls_container_ref[0];
    char at[ENDPOINT_MAX];

    want_text(out, "frontend %s\n  timeout client %" PRId64 "\n  bind %s", listener->id,
              listener->timeout_client_data, endpoint(vip, listener->protocol_port, at));
    if (tls) {
        want_text(out, " ssl crt-list %s.list", listener->id);
        put_tls(out, LB_TLS(listener));
        put_alpn(out, listener->alpn_protocols, listener->n_alpn_protocols);
    }
    text_lit(out, "\n");
    if (listener->connection_limit > 0)
        want_text(out, "  maxconn %" PRId64 "\n", listener->connection_limit);
    if (listener->timeout_tcp_inspect)
        want_text(out, "  tcp-request inspect-delay %" PRId64 "\n", listener->timeout_tcp_inspect);
    if (lb_speaks_http(
            listener)) /* A replaced process closes an idle connection only with an answer that says so. */
        text_lit(out, "  mode http\n  option idle-close-on-response\n");
    if (inserts(listener, "X-Forwarded-For"))
        text_lit(out, "  option forwardfor\n");
    if (inserts(listener, "X-Forwarded-Port"))
        text_lit(out, "  http-request set-header X-Forwarded-Port %[dst_port]\n");
    if (inserts(listener, "X-Forwarded-Proto"))
        want_text(out, "  http-request set-header X-Forwarded-Proto %s\n", tls ? "https" : "http");
    if (lb_policy_at(tree, listener->id, 1))
        put_policies(out, tree, listener);
    if (listener->default_pool_id[0])
        want_text(out, "  default_backend %s_%s\n", listener->id, listener->default_pool_id);
    LB_EACH(Rs__LbPool, pool, tree, LB_POOL, NULL)
        if (lb_uses(tree, listener, pool->id))
            put_backend(plan, tree, listener, pool);
}

void haproxy_configure(struct plan *plan, const struct lb_tree *tree, const char *space)
{
    struct text *out = &plan->config;
    long cores = sysconf(_SC_NPROCESSORS_ONLN);
    struct ip vip;

    if (!tree->lb->admin_state_up || !ip_parse(tree->lb->vip_address, &vip))
        return;
    text_lit(&plan->states, "1\n");
    want_text(out,
              "global\n  uid %d\n  gid %d\n  nbthread %ld\n  fd-hard-limit %d\n  no strict-limits\n  "
              "hard-stop-after 24h\n  tune.ssl.cachesize %d\n"
              "  stats socket unix@stats mode 600 level admin expose-fd listeners\n  server-state-file "
              "states\n  max-spread-checks 200\n"
              "defaults\n  retries 3\n  option redispatch 1\n  option allbackups\n  option contstats\n  "
              "timeout server 50s\n",
              NOBODY, NOBODY,
              cores < 1             ? 1
              : cores < THREADS_MAX ? cores
                                    : THREADS_MAX,
              FILES_MAX, TLS_SESSIONS);
    size_t empty = out->size;
    LB_EACH(Rs__LbPool, pool, tree, LB_POOL, NULL) {
        const Rs__LbMonitor *monitor = lb_monitor(tree, pool->id);
        if (monitor)
            put_checks(plan, tree, pool, monitor);
        plan->sticky |= lb_is(pool->persistence, "SOURCE_IP") || lb_is(pool->persistence, "APP_COOKIE");
    }
    LB_EACH(Rs__LbListener, listener, tree, LB_LISTENER, NULL)
        if (listener->admin_state_up && !lb_is(listener->protocol, "UDP"))
            put_frontend(plan, tree, listener, vip);
    if (out->size == empty)
        out->size = 0;
    else if (plan->sticky) /* A replaced process hands its stick tables to the new one. */
        want_text(out, "peers reloads\n  peer %s 127.0.0.1:1024\n", space);
}
