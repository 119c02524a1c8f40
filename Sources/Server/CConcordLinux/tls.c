#include "concord_tls.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

enum {
    // One write's records fit several times. Only a peer that provokes replies and never reads them gets further.
    OUTPUT_BYTES_MAX = 256 << 10,
    // A larger output buffer is freed once it is empty, because a connection may then be idle for hours.
    OUTPUT_BYTES_KEPT = 2 << 10,
    // The records of the largest write fit.
    SPARE_BYTES = 64 << 10,
    // The header, nonce and tag of a record, with any of the offered ciphers.
    RECORD_OVERHEAD_BYTES = 32,
    // This many sessions keep their 34 KiB of record buffers. The others allocate them for each record.
    CACHING_SESSIONS_MAX = 256,
    // The names of more authorities are not sent to clients, to keep the handshake small.
    AUTHORITY_NAMES_MAX = 16,
};

struct concord_tls_session {
    SSL *ssl;
    const char *input;
    size_t input_count;
    int control_messages_left;
    char *output;
    size_t output_start, output_end, output_capacity;
};

const char *concord_tls_error(void) {
    const char *reason = ERR_reason_error_string(ERR_peek_error());
    ERR_clear_error();
    return reason ? reason : "unknown error";
}

// SSL_get_error needs an empty error queue. Looking at the queue is much cheaper than clearing it.
static void clear_errors(void) {
    if (ERR_peek_error()) ERR_clear_error();
}

// The memory BIO. Unlike BIO_s_mem, it reads the caller's buffer in place, and its output is bounded and shrinks.

static int read_memory(BIO *bio, char *bytes, size_t capacity, size_t *count) {
    concord_tls_session *session = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    *count = 0;
    if (session->control_messages_left < 0) return 0;
    if (session->input_count == 0) {
        BIO_set_retry_read(bio);
        return 0;
    }
    *count = capacity < session->input_count ? capacity : session->input_count;
    memcpy(bytes, session->input, *count);
    session->input += *count;
    session->input_count -= *count;
    return 1;
}

// The sessions pass one large output buffer around, which thus stays in the processor's cache.
static char *_Atomic spare_output;

static int grow_output(concord_tls_session *session, size_t capacity) {
    if (session->output_end == 0 && capacity > SPARE_BYTES / 4 && capacity <= SPARE_BYTES) {
        free(session->output);
        session->output = atomic_exchange(&spare_output, NULL);
        session->output_capacity = session->output ? SPARE_BYTES : 0;
        if (session->output) return 1;
        capacity = SPARE_BYTES;
    }
    char *grown = realloc(session->output, capacity);
    if (!grown) return 0;
    session->output = grown;
    session->output_capacity = capacity;
    return 1;
}

static int write_memory(BIO *bio, const char *bytes, size_t count, size_t *written) {
    concord_tls_session *session = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    size_t end = session->output_end + count;
    if (end > OUTPUT_BYTES_MAX) return 0;
    if (end > session->output_capacity && !grow_output(session, 2 * end)) return 0;
    memcpy(session->output + session->output_end, bytes, count);
    session->output_end = end;
    *written = count;
    return 1;
}

static long control_memory(BIO *bio, int command, long number, void *pointer) { return command == BIO_CTRL_FLUSH; }

static BIO_METHOD *memory_method;

static void make_memory_method(void) {
    memory_method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "concord");
    if (!memory_method) return;
    BIO_meth_set_read_ex(memory_method, read_memory);
    BIO_meth_set_write_ex(memory_method, write_memory);
    BIO_meth_set_ctrl(memory_method, control_memory);
}

// Contexts.

static const unsigned char http_protocols[] = "\x08http/1.1\x08http/1.0";

static int select_http(
    SSL *ssl, const unsigned char **selected, unsigned char *selected_count, const unsigned char *offered,
    unsigned int offered_count, void *argument) {
    int result = SSL_select_next_proto(
        (unsigned char **)selected, selected_count, http_protocols, sizeof http_protocols - 1, offered, offered_count);
    // HTTP/2 carries only gRPC, whose clients offer nothing else.
    if (result != OPENSSL_NPN_NEGOTIATED && SSL_get_app_data(ssl))
        result = SSL_select_next_proto(
            (unsigned char **)selected, selected_count, (const unsigned char *)"\x02h2", 3, offered, offered_count);
    return result == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_ALERT_FATAL;
}

static void count_message(int is_sent, int version, int type, const void *bytes, size_t count, SSL *ssl, void *session) {
    if (type == SSL3_RT_HANDSHAKE || type == SSL3_RT_ALERT) ((concord_tls_session *)session)->control_messages_left -= 1;
}

concord_tls_context *concord_tls_context_new(int allows_version_1_2, int speaks_http) {
    // OpenSSL's exit handler would free its state while other threads still use connections.
    OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT, NULL);
    ERR_clear_error();
    SSL_CTX *context = SSL_CTX_new(TLS_method());
    if (!context) return NULL;
    // A resumed session would skip the check of certificates, so there are neither tickets nor a session cache.
    SSL_CTX_set_options(
        context, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_CIPHER_SERVER_PREFERENCE);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_msg_callback(context, count_message);
    if (SSL_CTX_get_security_level(context) < 2) SSL_CTX_set_security_level(context, 2);
    if (speaks_http) SSL_CTX_set_alpn_select_cb(context, select_http, NULL);
    if (SSL_CTX_set_num_tickets(context, 0)
        && SSL_CTX_set_min_proto_version(context, allows_version_1_2 ? TLS1_2_VERSION : TLS1_3_VERSION)
        && SSL_CTX_set_cipher_list(context, "ECDHE+AES128+AESGCM:ECDHE+AESGCM:ECDHE+CHACHA20")
        && SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256")
        // With the finite-field groups, a client could make one handshake outlast a heartbeat.
        && SSL_CTX_set1_groups_list(context, "X25519:P-256:P-384")
        && (!speaks_http || SSL_CTX_set_alpn_protos(context, http_protocols, 1 + http_protocols[0]) == 0))
        return context;
    SSL_CTX_free(context);
    return NULL;
}

void concord_tls_context_free(concord_tls_context *context) { SSL_CTX_free(context); }

int concord_tls_context_identify(concord_tls_context *context, concord_certificates *chain, concord_key *key) {
    ERR_clear_error();
    if (!SSL_CTX_use_certificate(context, sk_X509_value(chain, 0)) || !SSL_CTX_use_PrivateKey(context, key)) return -1;
    for (int index = 1; index < sk_X509_num(chain); index++) {
        if (!SSL_CTX_add1_chain_cert(context, sk_X509_value(chain, index))) return -1;
    }
    return 0;
}

int concord_tls_context_trust(concord_tls_context *context, concord_certificates *authorities, int needs_certificate) {
    ERR_clear_error();
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER | (needs_certificate ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0), NULL);
    if (!authorities) return SSL_CTX_set_default_verify_paths(context) ? 0 : -1;
    X509_STORE *store = SSL_CTX_get_cert_store(context);
    // This allows trusting an intermediate authority without trusting everything else below its root.
    X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
    for (int index = 0; index < sk_X509_num(authorities); index++) {
        X509 *authority = sk_X509_value(authorities, index);
        if (!X509_STORE_add_cert(store, authority)) return -1;
        // Given the names, a browser does not offer its user unrelated certificates.
        if (sk_X509_num(authorities) <= AUTHORITY_NAMES_MAX && !SSL_CTX_add_client_CA(context, authority)) return -1;
    }
    return 0;
}

static const char *rejection(X509_STORE *store, concord_certificates *chain, int purpose) {
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    const char *reason = NULL;
    if (!check || !X509_STORE_CTX_init(check, store, sk_X509_value(chain, 0), chain)
        || !X509_STORE_CTX_set_purpose(check, purpose)) {
        reason = concord_tls_error();
    } else if (X509_verify_cert(check) != 1) {
        reason = X509_verify_cert_error_string(X509_STORE_CTX_get_error(check));
    }
    X509_STORE_CTX_free(check);
    return reason;
}

const char *concord_tls_context_rejection(concord_tls_context *context, concord_certificates *chain) {
    X509_STORE *store = SSL_CTX_get_cert_store(context);
    const char *reason = rejection(store, chain, X509_PURPOSE_SSL_SERVER);
    return reason ? reason : rejection(store, chain, X509_PURPOSE_SSL_CLIENT);
}

// Sessions.

static atomic_int sessions_count;

static int expect_host(SSL *ssl, const char *host) {
    // An IP address must not be sent as the server name (RFC 6066 §3).
    if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host)) return 1;
    SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
    return SSL_set1_host(ssl, host) && SSL_set_tlsext_host_name(ssl, host);
}

concord_tls_session *concord_tls_session_new(concord_tls_context *context, int is_server, const char *host) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, make_memory_method);
    clear_errors();
    concord_tls_session *session = calloc(1, sizeof *session);
    if (!session) return NULL;
    session->ssl = SSL_new(context);
    if (sessions_count++ < CACHING_SESSIONS_MAX && session->ssl) SSL_clear_mode(session->ssl, SSL_MODE_RELEASE_BUFFERS);
    BIO *bio = memory_method ? BIO_new(memory_method) : NULL;
    if (!session->ssl || !bio || (*host && !expect_host(session->ssl, host))) {
        BIO_free(bio);
        concord_tls_session_free(session);
        return NULL;
    }
    BIO_set_data(bio, session);
    BIO_set_init(bio, 1);
    SSL_set_bio(session->ssl, bio, bio);
    SSL_set_msg_callback_arg(session->ssl, session);
    if (is_server) {
        SSL_set_accept_state(session->ssl);
    } else {
        SSL_set_connect_state(session->ssl);
    }
    return session;
}

void concord_tls_accept_http2(concord_tls_session *session) { SSL_set_app_data(session->ssl, session); }

int concord_derive_key(
    const unsigned char *password, int password_count, const unsigned char *salt, int salt_count, int iterations,
    unsigned char *key) {
    return PKCS5_PBKDF2_HMAC((const char *)password, password_count, salt, salt_count, iterations, EVP_sha256(), 32, key);
}

void concord_tls_skip_verification(concord_tls_session *session) { SSL_set_verify(session->ssl, SSL_VERIFY_NONE, NULL); }

int concord_tls_offer_only_http2(concord_tls_session *session) {
    return SSL_set_alpn_protos(session->ssl, (const unsigned char *)"\x02h2", 3) == 0 ? 0 : -1;
}

void concord_tls_session_free(concord_tls_session *session) {
    if (!session) return;
    sessions_count--;
    SSL_free(session->ssl);
    free(session->output);
    free(session);
}

void concord_tls_lend_input(concord_tls_session *session, const void *bytes, size_t count, int control_messages_max) {
    session->input = bytes;
    session->input_count = count;
    session->control_messages_left = control_messages_max;
}

static int outcome(concord_tls_session *session, int result) {
    if (result > 0) return result;
    session->input_count = 0;
    switch (SSL_get_error(session->ssl, result)) {
    case SSL_ERROR_WANT_READ: return 0;
    case SSL_ERROR_ZERO_RETURN: return CONCORD_TLS_CLOSED;
    default: return CONCORD_TLS_FAILED;
    }
}

int concord_tls_handshake(concord_tls_session *session) {
    clear_errors();
    return outcome(session, SSL_do_handshake(session->ssl));
}

int concord_tls_read(concord_tls_session *session, void *bytes, int capacity) {
    // OpenSSL takes one record at a time from the input, so it cannot be holding another complete one.
    if (session->input_count == 0 && SSL_pending(session->ssl) == 0) return 0;
    clear_errors();
    return outcome(session, SSL_read(session->ssl, bytes, capacity));
}

int concord_tls_write(concord_tls_session *session, const void *bytes, int count) {
    // A buffer that grew record by record would copy the earlier records again.
    size_t end = session->output_end + count + (count / SSL3_RT_MAX_PLAIN_LENGTH + 1) * RECORD_OVERHEAD_BYTES;
    if (end > session->output_capacity && !grow_output(session, end)) return CONCORD_TLS_FAILED;
    return SSL_write(session->ssl, bytes, count) == count ? count : CONCORD_TLS_FAILED;
}

void concord_tls_shutdown(concord_tls_session *session) {
    if (!(SSL_get_shutdown(session->ssl) & SSL_SENT_SHUTDOWN)) SSL_shutdown(session->ssl);
}

const void *concord_tls_output(concord_tls_session *session) {
    return session->output ? session->output + session->output_start : NULL;
}

size_t concord_tls_output_count(concord_tls_session *session) { return session->output_end - session->output_start; }

void concord_tls_consume_output(concord_tls_session *session, size_t count) {
    session->output_start += count;
    if (session->output_start < session->output_end) return;
    session->output_start = session->output_end = 0;
    if (session->output_capacity <= OUTPUT_BYTES_KEPT) return;
    free(session->output_capacity == SPARE_BYTES ? atomic_exchange(&spare_output, session->output) : session->output);
    session->output = NULL;
    session->output_capacity = 0;
}

concord_certificates *concord_tls_verified_chain(concord_tls_session *session) {
    if (!SSL_get0_peer_certificate(session->ssl) || SSL_get_verify_result(session->ssl) != X509_V_OK) return NULL;
    return SSL_get0_verified_chain(session->ssl);
}

const char *concord_tls_session_error(concord_tls_session *session) {
    if (session->control_messages_left < 0) return "too many control messages";
    long verdict = SSL_get_verify_mode(session->ssl) == SSL_VERIFY_NONE ? X509_V_OK : SSL_get_verify_result(session->ssl);
    return verdict == X509_V_OK ? concord_tls_error() : X509_verify_cert_error_string(verdict);
}
