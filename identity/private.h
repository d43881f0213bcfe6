/* identity/private.h - what the files of this room share; nobody else includes it. */
#ifndef IDENTITY_PRIVATE_H
#define IDENTITY_PRIVATE_H

#include "base/json.h"
#include "base/loops.h"
#include "identity/aws_signature.h"
#include "identity/iam.h"
#include "identity/model.h"
#include "identity/password.h"
#include "identity/token.h"

#define DOMAIN_DEFAULT "default"
#define IAM_ARNS_BARE "bare"   /* IdentityProject.iam_arns */

enum {
    CACHE_SETS = 512, CACHE_WAYS = 4,     /* Tokens seen lately: about 6 MiB when all are used. */
    BODY_MAX = 64 * 1024,                 /* Bytes of a request body. */
    DESCRIPTION_MAX = 4096,
    MAINTAIN_S = 600,                     /* Between looks at keys and revocations. */
    KEY_SETS = 256, KEY_WAYS = 4,         /* Access keys used lately: about 4 MiB when all are used. */
    CREDENTIAL_BLOB_MAX = 16 * 1024,      /* Bytes: a certificate fits. */
    CREDENTIAL_TYPE_MAX = 64,
    CREDENTIALS_MAX = 500,                /* Of a user. */
    EXTRA_MAX = 4096,                     /* Bytes of JSON that a record has beside its fields; and of its options. */
    LABEL_MAX = 64,                       /* Bytes of a project's, domain's or group's name, as Keystone's. */
    TAG_MAX = 255, TAGS_MAX = 80,         /* Of a project. */
    TRUSTS_MAX = 500, APPLICATIONS_MAX = 200, ACCESS_RULES_MAX = 64,   /* Of a user; of one application credential. */
    ACCESS_PATH_MAX = 256,
    OAUTH_NONCES = 1024,                  /* Remembered: a request is good once. */
    POLICY_BLOB_MAX = 32 * 1024,          /* Bytes of what /v3/policies keeps. */
    FILTERS_MAX = 200,                    /* Endpoints, and groups of them, that a project is limited to. */
    PROJECT_DEPTH_MAX = 5,                /* Projects above one another. */
    ROLE_SET_MAX = 128,                   /* Roles of one somewhere, with all that they imply. */
    SHA256_TEXT = 65                      /* In hex, with NUL. */
};

/* A token that was checked lately. */
struct cached {
    uint64_t                hash;
    char                   *text;         /* Whole: a hash is no proof. */
    size_t                  size;
    struct token            token;
    uint64_t                generation;   /* Of the model when 'context' was made from it. */
    uint64_t                used;         /* For choosing whom to replace. */
    int                     code;         /* Of the context: 0 or -E_UNAUTHORIZED. */
    struct identity_context context;
};

/* What one loop has checked lately. */
struct identity_caches {
    struct cached     *tokens[CACHE_SETS][CACHE_WAYS];
    struct key_cached *keys[KEY_SETS][KEY_WAYS];   /* access_key.c */
    uint64_t           clock;
};

struct password_rules { uint32_t failures, lock_s, history, length; };   /* 0: no such rule. */
enum { PASSWORD_HISTORY_MAX = 24 };
enum { PUBLIC_NAMES_MAX = 100 };

struct identity {
    struct env            *env;
    struct control        *control;
    struct mirror           model;
    struct mirror_listener  keys_listener;
    struct token_ring     *ring;
    struct password_guard *guard;
    struct password_rules  rules;
    struct policy_set     *policy;
    struct identity_caches *caches[LOOPS_MAX];         /* By loop; made at their first use. */
    uint64_t               cache_seed;
    uint64_t               nonces[OAUTH_NONCES];       /* Of signed requests, seen lately; oauth.c. */
    bool                   echoes_host;
    char                   public_host[256], public_names[PUBLIC_NAMES_MAX][256];
    uint32_t               public_name_count;
    const char          *(*public_url)(const void *ctx, unsigned rank);
    const void            *public_url_ctx;
    uint16_t               port_base;
    bool                   tls, closing;
    uint32_t               refs;          /* The owner's and the tasks'. */
    struct task           *tasks[3];
    struct key_uses       *key_uses;      /* key_use.h */
    struct task           *syncer;        /* Reads the directories: external.c. */
    struct wait_group      syncing;
    atomic_bool            sync_ends;
    struct credit          directory_logins, provider_logins;
    struct directory_failures *directory_failures;   /* Made when it is needed: directory_call.c. */
};

/* Copies a text that was checked to fit; cuts it otherwise. */
static inline void text_copy(char *out, size_t capacity, const char *text)
{
    size_t n = strnlen(text, capacity - 1);
    memcpy(out, text, n);
    out[n] = '\0';
}

/* --- expiry.c --- */
struct expiry_mark { uint64_t revision; int64_t at; };   /* The model's revision at a time of env_now(). Starts as zero. */
/* Deletes trusts that are expired or used up, and expired OAuth tokens. */
WAITS int expiry_forget(struct identity *identity, struct expiry_mark *mark);

/* --- setup.c --- */
WAITS int setup_first(struct identity *identity, const struct identity_options *options, struct arena *arena,
                      char **ret_admin_password, char **ret_demo_password, struct error *err);
WAITS int setup_rotate_keys(struct identity *identity);   /* When it is time. */
WAITS int setup_forget_revoked(struct identity *identity);
void      setup_load_keys(struct identity *identity);     /* From the model into the ring. */
WAITS int setup_credential_key(struct identity *identity, struct error *err);   /* Makes it when there is none. */
WAITS int setup_manager_role(struct identity *identity, struct error *err);   /* Unless a role has that name. */
void      identity_new_id(struct identity *identity, char ret_id[IDENTITY_ID_MAX]);

/* --- check.c --- */
/* Who the token's bearer is now. -E_UNAUTHORIZED: expired, revoked, disabled, no role left. */
int  check_resolve(struct identity *identity, const struct token *token, struct identity_context *ret);
/* The user's ids and name. -E_UNAUTHORIZED: gone, disabled, or what was issued then is void. */
/* When a token of that user counts as issued: 'issued_us', unless a revocation from before the clocks were set back is later. */
int64_t check_issue_time(struct identity *identity, const char *user_id, int64_t issued_us);
/* The user's 'tokens_after_us' that ends every token issued so far. */
int64_t check_revoke_time(struct identity *identity, const Rs__IdentityUser *user);
int  check_user(struct identity *identity, const char *id, int64_t issued_us, struct identity_context *ret);
/* As check_user(), for what a user has made for others to depend on. A silent directory ends nothing, nor does a new password.
 * With 'outlasts_login', neither does the expiry of a login at a provider. */
int  check_maker(struct identity *identity, const char *id, bool outlasts_login, struct identity_context *ret);
/* The token's scope, and its user's roles there. -E_UNAUTHORIZED: the scope is gone or disabled, or no role is left. */
int  check_scope(struct identity *identity, const struct token *token, struct identity_context *ret);
/* A token that is asked about, not used: also those that are good for some requests only. */
int  check_subject(struct identity *identity, struct slice token, struct identity_context *ret);
struct identity_caches *identity_caches(struct identity *identity);   /* The calling loop's; NULL: no memory. */
void check_cache_clear(struct identity_caches *caches);
/* The project that the context is scoped to, without roles. -E_UNAUTHORIZED: it is gone or disabled, or its domain is. */
int  check_project(struct identity *identity, const char *project_id, struct identity_context *ret);

/* --- roles.c --- */
/* Where a grant counts: the letter in its key. */
enum grant_kind {
    GRANT_PROJECT = 'p', GRANT_DOMAIN = 'd', GRANT_SYSTEM = 's',
    GRANT_BELOW_PROJECT = 'P', GRANT_BELOW_DOMAIN = 'D'   /* On all projects beneath, and not there itself. */
};
#define SYSTEM_ALL "all"   /* The one target of GRANT_SYSTEM. */
struct role_set {
    uint32_t                count;
    const Rs__IdentityRole *role[ROLE_SET_MAX];   /* Borrowed from the model. */
};
void roles_add(struct identity *identity, struct role_set *set, const char *id);   /* With what it implies. */
/* What a user has on a target, by himself and by groups, with what is inherited and implied. */
void roles_of(struct identity *identity, char kind, const char *target, const char *user, struct role_set *set);
/* A body's list of roles, by id or name, which must all be in 'has'. -E_SYNTAX; -E_FORBIDDEN: one is not. (trust_api.c) */
int roles_read(struct identity *identity, struct arena *arena, const json_t *list, const struct role_set *has, char ***ret_ids,
               size_t *ret_count);
void roles_into(const struct role_set *set, struct identity_context *ret);         /* Those that tokens have. */
bool roles_any(struct identity *identity, char kind, const char *target, const char *user);
void check_roles(struct identity *identity, char kind, const char *target, const char *user,
                 struct identity_context *ret);   /* All of it. */
bool project_below(struct identity *identity, const Rs__IdentityProject *project, const char *above);

/* --- delegate.c: trusts and application credentials --- */
const Rs__IdentityTrust                 *model_trust(struct identity *identity, const char *id);
const Rs__IdentityApplicationCredential *model_application(struct identity *identity, const char *id);
int  delegate_resolve(struct identity *identity, const struct token *token, struct identity_context *ret);   /* -E_UNAUTHORIZED */
bool delegate_allows(struct identity *identity, const struct identity_context *who, const struct http_request *rq);   /* By access rules. */
bool access_path_matches(struct slice pattern, struct slice path);

/* --- oauth_api.c, oauth.c --- */
const Rs__IdentityOauthToken *model_oauth_token(struct identity *identity, const char *id);
/* A request signed by OAuth 1 (RFC 5849, HMAC-SHA1), its parameters in the header Authorization. */
struct oauth_request {
    struct slice consumer, token, verifier;   /* Empty: not there. */
};
/* Whether the request is signed with the secrets of what it names; once. -E_UNAUTHORIZED. */
int oauth_check(struct identity *identity, const struct http_request *rq, struct arena *arena, struct oauth_request *ret);
/* The string that is signed, for a base URL; data NULL without memory. 'params' are sorted. */
struct slice oauth_base_string(struct arena *arena, struct slice method, struct slice url, struct http_query *params, uint32_t count);
/* A token for who signed a request with an access token. */
int oauth_login(struct identity *identity, const struct http_request *rq, struct arena *arena, char ret_token[TOKEN_TEXT_MAX],
                struct identity_context *ret_context, struct error *err);
int login_by_oauth(struct identity *identity, const char *user_id, const char *access_id, char ret_token[TOKEN_TEXT_MAX],
                   struct identity_context *ret_context, struct error *err);   /* login.c */
/* A secret that belongs to an id for ever: 32 hex digits. 'what' keeps uses apart. -E_UNAVAILABLE: no key. (credential.c) */
int credential_derive(struct identity *identity, const char *what, const char *id, char ret[33]);

/* --- factor.c: what proves a user, beside passwords --- */
enum { TOTP_STEP_S = 30, TOTP_DIGITS = 6, TOTP_KEY_MAX = 128 };
/* RFC 6238, with HMAC-SHA1. -ENOMEM. */
int totp_code(struct slice key, int64_t unix_s, uint32_t *ret_code);
/* Base32 with or without padding; -E_SYNTAX. */
int totp_key(struct slice text, uint8_t ret_key[TOTP_KEY_MAX], size_t *ret_size);
/* The step, now or the one before, at which the key 'blob' in base32 gives the passcode. 0: neither. */
int64_t totp_step_of(struct slice blob, int64_t now_s, struct slice passcode);
/* Answers 204 with a new unscoped token, for a caller who has proved 'methods' for a change that ended the user's tokens. */
WAITS void login_reply_renewed(struct identity *identity, struct http_request *rq, const char *user_id, uint8_t methods);
/* A user option: the TOTP key and the MFA rules are the user's own choice, and not an admin's demand. */
#define OPTION_MFA_SELF_SERVICE "multi_factor_auth_self_service"
/* Whether the methods that were used are enough for the user: his option multi_factor_auth_rules. */
bool factor_enough(const Rs__IdentityUser *user, uint8_t methods);
/* The secret of an application credential; as long for wrong ones as for those that do not exist. Sets user and 'via'. */
WAITS int factor_application(struct identity *identity, const char *id, struct slice secret, struct slice address, struct token *token);
/* Takes one use of a trust that has so many. -E_FORBIDDEN: none is left. */
WAITS int trust_spend(struct identity *identity, const char *id);

/* --- credential.c: what is secret of a credential, sealed in the store. --- */
/* Seals 'blob' into '*record', whose id, user, project and type are set; what it points to is in the arena. */
int credential_seal(struct identity *identity, Rs__IdentityCredential *record, struct slice blob, struct arena *arena);
/* -E_CORRUPT: not what was sealed, or its key is gone. The blob is in the arena. */
int credential_open(struct identity *identity, const Rs__IdentityCredential *record, struct arena *arena,
                    struct slice *ret_blob);
bool credential_is_ec2(const Rs__IdentityCredential *record);
void sha256_text(struct slice text, char ret[SHA256_TEXT]);
/* The JSON of a blob of type ec2. 'ret' holds the reference that the slices borrow from. -E_SYNTAX: no access key in
 * it, or too long; 'secret' may be empty. */
struct ec2_blob {
    json_t      *json;
    struct slice access, secret;
};
int credential_parse_ec2(struct slice blob, struct ec2_blob *ret);
struct maker;
/* Creates a credential of type ec2; the errors of identity_create_key(). */
WAITS int credential_create_ec2(struct identity *identity, struct arena *arena, const char *user_id,
                                const char *project_id, const struct maker *maker /* or NULL */, struct slice access, struct slice secret);
uint32_t credential_count(struct identity *identity, const char *user_id);   /* Of a user. */
const Rs__IdentityCredential *credential_of_id(struct identity *identity, const char *id);   /* NULL: none. */
/* The record of an access key; NULL. Borrowed until the next wait. */
const struct mirror_record *credential_of_access(struct identity *identity, struct slice access);

/* --- access_key.c --- */
struct key_cached;
/* Enters the key's credential in 'who->via_id'. -E_UNAUTHORIZED: the key is gone, inactive or suspended. */
int  access_key_admit(struct identity *identity, const char *credential_id, struct identity_context *who);
void access_key_cache_clear(struct identity_caches *caches);

/* --- ec2_sign.c: signatures of token requests, as Keystone checks them. Pure. --- */
/* What was signed, from the JSON of POST /v3/ec2tokens; the signature in base64 (version 2) or hex (version 4). 'host'
 * is what to take for the host, in version 2. -E_SYNTAX: something is missing; -E_UNAUTHORIZED: dates that differ. */
int ec2_signature(struct arena *arena, const json_t *credentials, struct slice host, struct slice secret,
                  char ret[AWS_SIGNATURE_MAX]);
/* Of a string to sign, for POST /v3/s3tokens: version 4 when it begins with "AWS4", else HMAC-SHA1. */
int s3_signature(struct slice string_to_sign, struct slice secret, char ret[AWS_SIGNATURE_MAX]);
/* "2015-08-30T12:36:00Z" or "20150830T123600Z" in Unix seconds. False: neither. */
bool ec2_time(struct slice text, int64_t *ret_s);
/* Base64 of either alphabet, padded or not; into the arena. -E_SYNTAX. */
int ec2_unbase64(struct arena *arena, struct slice text, struct slice *ret);

/* --- login.c --- */
/* A token for the user and project of an access key whose signature was checked. */
int login_by_key(struct identity *identity, const char *user_id, const char *project_id,
                 char ret_token[TOKEN_TEXT_MAX], struct identity_context *ret_context, struct error *err);

/* An unscoped token for a user whom a provider vouches for. */
int login_by_federation(struct identity *identity, const char *user_id, char ret_token[TOKEN_TEXT_MAX],
                        struct identity_context *ret_context, struct error *err);

/* --- iam.c, iam_key.c --- */
void iam_letters(struct identity *identity, char *out, size_t count);   /* Random ones, and digits; ends with a NUL. */
int  iam_key_read(struct identity *identity, struct arena *arena, const Rs__IdentityCredential *record, struct iam_key *ret);
/* Who an IAM user is now, as check_resolve() says it of Keystone's. */
int  iam_resolve_user(struct identity *identity, const char *id, const char *account, struct identity_context *ret);

/* --- catalog.c --- */
/* The catalog as in a token's body, without endpoints that need a project when there is none. New reference. */
/* As identity_url(), for the client of 'rq' (identity_set_public_names()). */
void    catalog_url(struct identity *identity, const struct http_request *rq, const char *name, char *out, size_t capacity);
json_t *catalog_json(struct identity *identity, const struct http_request *rq, const struct identity_context *who);
/* The program's own, as the API shows them. New references. */
json_t *catalog_services(struct identity *identity);
json_t *catalog_endpoints(struct identity *identity);
json_t *catalog_regions(struct identity *identity);
/* The id of one of the program's own services; and its name, "" of others. */
void        catalog_service_id(const char *name, char out[33]);
const char *catalog_service_name(const char *id);
bool    catalog_serves(const char *service, const char *type);   /* "cinder": "volumev3", "block-storage" */
/* --- rules.c: what an operator asks of passwords. --- */
int        rules_parse(const char *text, struct password_rules *ret, struct error *err);   /* -E_SYNTAX */
bool       rules_locked(const struct identity *identity, const Rs__IdentityUser *user);
WAITS void rules_tell(struct identity *identity, const char *user_id, bool right);   /* A password of his was. */
/* The hash that goes is kept, in a copy of the record that gets another. -ENOMEM. */
int        rules_keep(const struct identity *identity, struct arena *arena, Rs__IdentityUser *user, const char *old_hash);
WAITS int  rules_judge(struct identity *identity, const char *user_id, struct slice password);   /* -EEXIST: it is one of the last. */
/* Hashes every new password of a user. -E_LIMIT: it is too short. */
WAITS int  rules_hash(struct identity *identity, struct slice password, char ret_hash[PASSWORD_HASH_MAX]);
/* --- catalog.c: endpoint filters leave what the project may see. --- */
const Rs__IdentityEndpointFilter *model_endpoint_filter(struct identity *identity, const char *project);
const Rs__IdentityEndpointGroup  *model_endpoint_group(struct identity *identity, const char *id);
void catalog_filter(struct identity *identity, const char *project_id, json_t *catalog);
enum { URL_MAX = 512 };

/* --- JSON and replies (reply.c) --- */
WAITS void reply_json(struct http_request *rq, int status, json_t *body);   /* Takes the reference. */
WAITS void reply_error(struct identity *identity, struct http_request *rq, int status, const char *format, ...)
    PRINTF_LIKE(4, 5);
/* What a code of ours means to a client. */
WAITS void reply_code(struct identity *identity, struct http_request *rq, int code, const char *what);
void reply_vary(struct http_request *rq);
WAITS void reply_none(struct http_request *rq);   /* 204 */
enum { TIME_TEXT_MAX = 80 };
void time_text(int64_t us, char out[TIME_TEXT_MAX]);   /* "2026-11-22T22:00:00.000000Z" */

/* What a client asks of POST /v3/auth/tokens; borrows from the JSON. */
struct auth {
    struct identity_login login;
    bool                  by_password, by_token, by_passcode, by_application, by_oauth;
    struct slice          token;
};
/* The member "auth" of the body. -E_SYNTAX; -E_UNAUTHORIZED: methods or scopes that this cloud does not have. */
int auth_parse(const json_t *auth, struct auth *ret);

/* --- Handlers. --- */
#define HANDLER(name) WAITS void name(void *ctx, struct http_request *rq, const struct http_params *params)
#define READ_HANDLERS(noun) HANDLER(noun##_list); HANDLER(noun##_get)
#define ALL_HANDLERS(noun) READ_HANDLERS(noun); HANDLER(noun##_create); HANDLER(noun##_update); HANDLER(noun##_delete)
/* auth_api.c */
HANDLER(discover_all);
HANDLER(discover_v3);
HANDLER(auth_token_post);
HANDLER(auth_token_get);
HANDLER(auth_token_delete);
HANDLER(auth_catalog);
HANDLER(auth_projects);
HANDLER(auth_domains);
/* The body of an answer about a token. */
json_t *auth_token_json(struct identity *identity, const struct http_request *rq, const struct identity_context *who, bool catalog);
/* user_api.c */
ALL_HANDLERS(user);
HANDLER(user_password);
HANDLER(user_projects);
/* project_api.c */
ALL_HANDLERS(project);
ALL_HANDLERS(domain);
/* project_tree.c */
HANDLER(project_tags);
HANDLER(project_tags_put);
HANDLER(project_tags_delete);
HANDLER(project_tag_get);
HANDLER(project_tag_put);
HANDLER(project_tag_delete);
/* group_api.c */
ALL_HANDLERS(group);
HANDLER(group_users);
HANDLER(group_user_get);
HANDLER(group_user_put);
HANDLER(group_user_delete);
HANDLER(user_groups);
/* trust_api.c */
HANDLER(trust_list);
HANDLER(trust_get);
HANDLER(trust_create);
HANDLER(trust_delete);
HANDLER(trust_roles);
HANDLER(trust_role);
/* application_api.c */
HANDLER(application_list);
HANDLER(application_get);
HANDLER(application_create);
HANDLER(application_delete);
HANDLER(access_rule_list);
HANDLER(access_rule_get);
HANDLER(access_rule_delete);
HANDLER(auth_system);
/* oauth_api.c */
ALL_HANDLERS(consumer);
HANDLER(oauth_request_token);
HANDLER(oauth_authorize);
HANDLER(oauth_access_token);
HANDLER(access_token_list);
HANDLER(access_token_get);
HANDLER(access_token_delete);
HANDLER(access_token_roles);
/* role_api.c */
ALL_HANDLERS(role);
HANDLER(implied_list);
HANDLER(implied_get);
HANDLER(implied_put);
HANDLER(implied_delete);
HANDLER(implied_all);
/* grant_api.c */
HANDLER(grant_list);
HANDLER(grant_check);
HANDLER(grant_put);
HANDLER(grant_delete);
/* assignment_api.c */
HANDLER(assignment_list);
/* catalog_api.c */
ALL_HANDLERS(service);
ALL_HANDLERS(endpoint);
ALL_HANDLERS(region);
ALL_HANDLERS(endpoint_group);
ALL_HANDLERS(policy);
/* catalog_filter.c */
HANDLER(filter_list);
HANDLER(filter_projects);
HANDLER(filter_get);
HANDLER(filter_put);
HANDLER(filter_delete);
HANDLER(filter_group_endpoints);
/* domain_config_api.c */
HANDLER(domain_config_get);
HANDLER(domain_config_put);
HANDLER(domain_config_patch);
HANDLER(domain_config_delete);
HANDLER(domain_config_default);
/* limit_api.c */
HANDLER(limit_model);
ALL_HANDLERS(registered_limit);
ALL_HANDLERS(limit);
/* credential_api.c */
ALL_HANDLERS(credential);
/* ec2_api.c */
HANDLER(ec2_list);
HANDLER(ec2_get);
HANDLER(ec2_create);
HANDLER(ec2_delete);
HANDLER(ec2_token);
HANDLER(s3_token);

json_t *application_brief(struct identity *identity, const Rs__IdentityApplicationCredential *application);   /* For tokens. */
json_t *user_json(struct identity *identity, const Rs__IdentityUser *user);
json_t *project_json(struct identity *identity, const Rs__IdentityProject *project);
json_t *domain_json(struct identity *identity, const Rs__IdentityDomain *domain);
json_t *role_json(struct identity *identity, const Rs__IdentityRole *role);

/* --- remove.c: -ENOENT; -E_FORBIDDEN: an enabled domain, or the default one. 'id' is of the caller's memory. --- */
WAITS int remove_plain(struct identity *identity, enum model_kind kind, const char *id);
WAITS int remove_user(struct identity *identity, const char *id);
WAITS int remove_project(struct identity *identity, const char *id);
WAITS int remove_domain(struct identity *identity, const char *domain_id);
WAITS int remove_role(struct identity *identity, const char *id);
WAITS int remove_group(struct identity *identity, const char *id);
WAITS int remove_service(struct identity *identity, const char *id);   /* And its endpoints. */
WAITS int remove_region(struct identity *identity, const char *id);    /* -E_FORBIDDEN: it is not empty. */
WAITS int remove_registered_limit(struct identity *identity, const char *id);   /* -E_FORBIDDEN: projects have limits of their own. */
WAITS int remove_application(struct identity *identity, const char *id);
WAITS int remove_consumer(struct identity *identity, const char *id);   /* And its tokens. */
WAITS int remove_access_rule(struct identity *identity, const char *id);   /* -E_FORBIDDEN: it is used. */
WAITS int remove_credential(struct identity *identity, const char *id);
/* Credentials of users and projects that are gone: they are void, and only take space. */
WAITS int remove_orphans(struct identity *identity);

/* --- What handlers share (api.c). --- */
/* Authenticates; then asks the policy for rq->action; 'owner' (may be NULL) is the id of the user that the thing
 * belongs to. False: answered already. */
WAITS bool api_authenticated(struct identity *identity, struct http_request *rq, struct identity_context *ret_who);
WAITS bool api_permitted(struct identity *identity, struct http_request *rq, const struct identity_context *who,
                         const char *owner);
/* The same for a record that the request is about to create. */
WAITS bool api_may_create(struct identity *identity, struct http_request *rq, const struct identity_context *who, const char *owner,
                          const ProtobufCMessage *record);
bool api_is_admin(struct identity *identity, const struct identity_context *who);   /* By the rule admin_required. */
WAITS bool api_allowed(struct identity *identity, struct http_request *rq, const char *owner,
                       struct identity_context *ret_who);   /* Both. */
/* A path parameter as text of the arena; "" when it cannot be an id. */
const char *api_param(struct http_request *rq, const struct http_params *params, uint32_t index);
struct slice api_client_address(struct http_request *rq);   /* In the request's arena. */
/* The body's member 'name' (NULL: the body itself), an object; NULL: answered already. '*ret_root' is to be decref'ed. */
WAITS const json_t *api_body(struct identity *identity, struct http_request *rq, const char *name, json_t **ret_root);
WAITS const json_t *api_body_up_to(struct identity *identity, struct http_request *rq, const char *name, size_t limit, json_t **ret_root);
/* Query filters: absent, or equal. */
bool api_matches(const struct http_request *rq, const char *name, const char *value);
bool api_matches_bool(const struct http_request *rq, const char *name, bool value);
/* Adds "links": {"self": base + path}. */
void api_self(struct identity *identity, json_t *object, const char *collection, const char *id);
/* A list ends at LIST_MAX entries and says so ("truncated": true), as Keystone's with a list_limit. */
enum { LIST_MAX = 10000 };
static inline bool api_list_full(const json_t *array) { return json_array_size(array) >= LIST_MAX; }
/* {"NAMES": [...], "links": {...}}; takes the reference. 'limit' (0: none): a list that long has a next page. */
WAITS void api_reply_list(struct identity *identity, struct http_request *rq, const char *names, json_t *array,
                          uint32_t limit);
/* The query's "limit"; empty: 0. False: no number. */
bool api_limit(struct slice text, uint32_t *ret_limit);
WAITS void api_reply_one(struct identity *identity, struct http_request *rq, int status, const char *name,
                         json_t *object);
/* A time to come, in microseconds; 0 when it is missing or null. False: it is none, or is past. */
bool api_time_to_come(struct identity *identity, const json_t *body, const char *name, int64_t *ret_us);
/* A flag of the query: there, and not "0" or "false". */
bool api_flag(const struct http_request *rq, const char *name);
/* Changes a copy of a record and stores it; again when somebody came between. 'edit' may add to the transaction, and returns 0,
 * or a code that ends it. -ENOENT; -E_CONDITION: others never stop. */
typedef int (*api_edit_fn)(void *arg, struct txn *txn, ProtobufCMessage *record);
WAITS int api_edit(struct identity *identity, struct arena *arena, enum model_kind kind, const char *id, api_edit_fn edit,
                   void *arg);
/* Takes a name in the transaction, which fails when somebody has it. */
void api_put_name(struct txn *txn, const char *id, const char *kind, const char *domain, const char *name);
void iam_drop(struct txn *txn, const struct mirror_record *record);   /* An IAM entity as it is, with its name (iam.c). */
/* A name or id as a client may choose it: 1 to IDENTITY_NAME_MAX bytes of UTF-8 without control bytes. */
bool api_valid_name(struct slice name);

#endif
