#pragma once

// Wrappers for OpenSSL, much of whose API consists of macros that Swift cannot import. A function that returns NULL or
// a negative number leaves the reason for concord_tls_error on the same thread.

#include <stddef.h>
#include <stdint.h>

typedef struct stack_st_X509 concord_certificates;
typedef struct evp_pkey_st concord_key;
typedef struct ssl_ctx_st concord_tls_context;
typedef struct concord_tls_session concord_tls_session;

// Returns a static string.
const char *concord_tls_error(void);

// Keys and certificates. Functions that fill a buffer return the number of bytes written.
concord_key *concord_key_generate(void);
concord_key *concord_key_parse(const uint8_t *pem, int count);
int concord_key_encode(concord_key *key, uint8_t *pem, int capacity);
void concord_key_free(concord_key *key);

concord_certificates *concord_certificates_parse(const uint8_t *pem, int count);
void concord_certificates_free(concord_certificates *list);
int concord_certificates_count(concord_certificates *list);
int concord_certificates_match_key(concord_certificates *list, concord_key *key);
// Writes the only common name of the subject, or the SPIFFE ID of a certificate that has no common name.
int concord_certificate_name(concord_certificates *list, int index, uint8_t *name, int capacity);
int concord_certificate_has_common_name(concord_certificates *list, int index);
// Writes the whole subject in the form of RFC 2253.
int concord_certificate_subject(concord_certificates *list, int index, uint8_t *text, int capacity);
// The SHA-256 of the public key.
int concord_certificate_key_digest(concord_certificates *list, int index, uint8_t *digest, int capacity);
// In Unix seconds.
int64_t concord_certificate_not_before(concord_certificates *list, int index);
int64_t concord_certificate_not_after(concord_certificates *list, int index);
// The last 48 bits of the serial number.
uint64_t concord_certificate_stamp(concord_certificates *list, int index);
// Writes the DNS names of the first certificate that fit, and perhaps its IP addresses, each followed by a zero byte.
int concord_certificate_host_names(concord_certificates *list, int with_addresses, uint8_t *names, int capacity);
// Whether the usages of the first certificate allow a TLS server.
int concord_certificate_is_for_servers(concord_certificates *list);
// Whether the key of the first certificate is P-256, P-384, Ed25519 or RSA.
int concord_certificate_has_common_key(concord_certificates *list);
// Compares the names and verifies the signature, but ignores the periods of validity.
int concord_certificate_is_issued_by(concord_certificates *list, int index, concord_certificates *issuers, int issuer);
// Without an issuer, makes a self-signed authority. `usage` and `hosts` have the syntax of x509v3_config(5) for
// extendedKeyUsage and subjectAltName, and may be empty. The serial number is random but for its `stamp`.
int concord_certificate_issue(
    concord_key *key, const char *name, const char *usage, const char *hosts, int64_t not_before, int64_t not_after,
    uint64_t stamp, concord_certificates *issuer, concord_key *issuer_key, uint8_t *pem, int capacity);

// Contexts. They keep their own references to keys and certificates.
concord_tls_context *concord_tls_context_new(int allows_version_1_2, int speaks_http);
void concord_tls_context_free(concord_tls_context *context);
int concord_tls_context_identify(concord_tls_context *context, concord_certificates *chain, concord_key *key);
// Verifies the other side against `authorities`, or against those of the system if that is NULL.
int concord_tls_context_trust(concord_tls_context *context, concord_certificates *authorities, int needs_certificate);
// Returns NULL if the context would accept `chain` from both a client and a server, or else a static string.
const char *concord_tls_context_rejection(concord_tls_context *context, concord_certificates *chain);

// Sessions. They work on memory only.
enum { CONCORD_TLS_FAILED = -1, CONCORD_TLS_CLOSED = -2 };

// Unless `host` is empty, the server's certificate must be valid for that name or IP address.
concord_tls_session *concord_tls_session_new(concord_tls_context *context, int is_server, const char *host);
// These two change a client's session before its handshake.
void concord_tls_skip_verification(concord_tls_session *session);
int concord_tls_offer_only_http2(concord_tls_session *session);
void concord_tls_session_free(concord_tls_session *session);
// Lends received bytes to the session, until a handshake or read call returns 0 or less. The session fails if they
// cause more than `control_messages_max` handshake messages and alerts.
void concord_tls_lend_input(concord_tls_session *session, const void *bytes, size_t count, int control_messages_max);
// Returns 1 once the handshake is complete, or 0 if it needs more input.
int concord_tls_handshake(concord_tls_session *session);
// Decrypts one record. Returns 0 if it needs more input.
int concord_tls_read(concord_tls_session *session, void *bytes, int capacity);
// Encrypts all of `bytes` into the output.
int concord_tls_write(concord_tls_session *session, const void *bytes, int count);
void concord_tls_shutdown(concord_tls_session *session);
const void *concord_tls_output(concord_tls_session *session);
size_t concord_tls_output_count(concord_tls_session *session);
void concord_tls_consume_output(concord_tls_session *session, size_t count);
// The verified chain, from the other side's certificate to the authority, or NULL. The session owns it.
concord_certificates *concord_tls_verified_chain(concord_tls_session *session);
// Returns a static string.
const char *concord_tls_session_error(concord_tls_session *session);
// Lets a server choose HTTP/2 if its client offers no HTTP/1.
void concord_tls_accept_http2(concord_tls_session *session);

// Returns 1 if the signature is the key's. With a curve, it is one of ECDSA as two numbers of equal length. With an
// exponent, it is one of RSA. Otherwise it is one of Ed25519, and `digest` is NULL.
int concord_is_signed(
    const char *digest, const char *curve, int is_pss, const unsigned char *material, int material_count,
    const unsigned char *exponent, int exponent_count, const unsigned char *message, int message_count,
    const unsigned char *signature, int signature_count);

// PBKDF2 with HMAC-SHA-256. It writes 32 bytes to `key`, and returns 1 on success.
int concord_derive_key(
    const unsigned char *password, int password_count, const unsigned char *salt, int salt_count, int iterations,
    unsigned char *key);
