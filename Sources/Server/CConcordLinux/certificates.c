#define _GNU_SOURCE
#include "concord_tls.h"

#include <arpa/inet.h>
#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <time.h>

// OpenSSL's default callback would prompt on the terminal.
static int no_password(char *buffer, int capacity, int is_writing, void *argument) { return -1; }

// Copies the contents of a memory BIO if they were written completely, and frees it.
static int drain(BIO *bio, int is_complete, uint8_t *bytes, int capacity) {
    int count = is_complete && BIO_pending(bio) <= capacity ? BIO_read(bio, bytes, capacity) : -1;
    BIO_free(bio);
    return count;
}

concord_key *concord_key_generate(void) { return EVP_EC_gen("P-256"); }

concord_key *concord_key_parse(const uint8_t *pem, int count) {
    ERR_clear_error();
    BIO *bio = BIO_new_mem_buf(pem, count);
    EVP_PKEY *key = bio ? PEM_read_bio_PrivateKey(bio, NULL, no_password, NULL) : NULL;
    BIO_free(bio);
    return key;
}

int concord_key_encode(concord_key *key, uint8_t *pem, int capacity) {
    BIO *bio = BIO_new(BIO_s_mem());
    return drain(bio, bio && PEM_write_bio_PrivateKey(bio, key, NULL, NULL, 0, NULL, NULL), pem, capacity);
}

void concord_key_free(concord_key *key) { EVP_PKEY_free(key); }

concord_certificates *concord_certificates_parse(const uint8_t *pem, int count) {
    ERR_clear_error();
    BIO *bio = BIO_new_mem_buf(pem, count);
    concord_certificates *list = sk_X509_new_null();
    X509 *next = NULL;
    // The _AUX form also reads TRUSTED CERTIFICATE blocks.
    while (bio && list && (next = PEM_read_bio_X509_AUX(bio, NULL, no_password, NULL)) && sk_X509_push(list, next)) {}
    X509_free(next);
    BIO_free(bio);
    // Any other error means that a certificate is damaged, perhaps because the file is still being written.
    if (ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE && sk_X509_num(list) > 0) {
        ERR_clear_error();
        return list;
    }
    concord_certificates_free(list);
    return NULL;
}

void concord_certificates_free(concord_certificates *list) { sk_X509_pop_free(list, X509_free); }

int concord_certificates_count(concord_certificates *list) { return sk_X509_num(list); }

int concord_certificates_match_key(concord_certificates *list, concord_key *key) {
    return X509_check_private_key(sk_X509_value(list, 0), key) == 1;
}

// An X.509-SVID has exactly one URI, which is its SPIFFE ID.
static int spiffe_id(X509 *certificate, uint8_t *name, int capacity) {
    static const char scheme[] = "spiffe://";
    GENERAL_NAMES *all = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    ASN1_IA5STRING *uri = NULL;
    int uris_count = 0;
    for (int index = 0; index < sk_GENERAL_NAME_num(all); index++) {
        GENERAL_NAME *entry = sk_GENERAL_NAME_value(all, index);
        if (entry->type != GEN_URI) continue;
        uri = entry->d.uniformResourceIdentifier;
        uris_count++;
    }
    int count = uris_count == 1 ? ASN1_STRING_length(uri) : -1;
    if (count < (int)sizeof scheme || count > capacity || memcmp(ASN1_STRING_get0_data(uri), scheme, sizeof scheme - 1))
        count = -1;
    if (count > 0) memcpy(name, ASN1_STRING_get0_data(uri), (size_t)count);
    GENERAL_NAMES_free(all);
    return count;
}

int concord_certificate_has_common_name(concord_certificates *list, int index) {
    return X509_NAME_get_index_by_NID(X509_get_subject_name(sk_X509_value(list, index)), NID_commonName, -1) >= 0;
}

int concord_certificate_name(concord_certificates *list, int index, uint8_t *name, int capacity) {
    X509_NAME *subject = X509_get_subject_name(sk_X509_value(list, index));
    int position = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    if (position < 0) return spiffe_id(sk_X509_value(list, index), name, capacity);
    if (X509_NAME_get_index_by_NID(subject, NID_commonName, position) >= 0) return -1;
    unsigned char *text = NULL;
    int count = ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, position)));
    if (count > capacity) count = -1;
    if (count > 0) memcpy(name, text, (size_t)count);
    OPENSSL_free(text);
    return count;
}

int concord_certificate_subject(concord_certificates *list, int index, uint8_t *text, int capacity) {
    BIO *buffer = BIO_new(BIO_s_mem());
    if (!buffer) return -1;
    // Java, whose form ZooKeeper's ACLs hold, does not escape characters beyond ASCII.
    unsigned long flags = XN_FLAG_RFC2253 & ~ASN1_STRFLGS_ESC_MSB;
    int count = X509_NAME_print_ex(buffer, X509_get_subject_name(sk_X509_value(list, index)), 0, flags);
    count = count > 0 && count <= capacity ? BIO_read(buffer, text, count) : -1;
    BIO_free(buffer);
    return count;
}

int concord_certificate_key_digest(concord_certificates *list, int index, uint8_t *digest, int capacity) {
    if (capacity < SHA256_DIGEST_LENGTH) return -1;
    return X509_pubkey_digest(sk_X509_value(list, index), EVP_sha256(), digest, NULL) ? SHA256_DIGEST_LENGTH : -1;
}

int concord_certificate_host_names(concord_certificates *list, int with_addresses, uint8_t *names, int capacity) {
    GENERAL_NAMES *all = X509_get_ext_d2i(sk_X509_value(list, 0), NID_subject_alt_name, NULL, NULL);
    int count = 0;
    for (int index = 0; index < sk_GENERAL_NAME_num(all); index++) {
        GENERAL_NAME *name = sk_GENERAL_NAME_value(all, index);
        if (with_addresses && name->type == GEN_IPADD) {
            int size = ASN1_STRING_length(name->d.iPAddress);
            const uint8_t *address = ASN1_STRING_get0_data(name->d.iPAddress);
            char *text = (char *)names + count;
            if (size != 4 && size != 16) continue;
            if (inet_ntop(size == 4 ? AF_INET : AF_INET6, address, text, (socklen_t)(capacity - count)))
                count += (int)strlen(text) + 1;
        }
        int length = name->type == GEN_DNS ? ASN1_STRING_length(name->d.dNSName) : 0;
        if (length <= 0 || length >= capacity - count) continue;
        memcpy(names + count, ASN1_STRING_get0_data(name->d.dNSName), (size_t)length);
        count += length;
        names[count++] = 0;
    }
    GENERAL_NAMES_free(all);
    return count;
}

int concord_certificate_is_for_servers(concord_certificates *list) {
    return X509_check_purpose(sk_X509_value(list, 0), X509_PURPOSE_SSL_SERVER, 0) == 1;
}

int concord_certificate_has_common_key(concord_certificates *list) {
    EVP_PKEY *key = X509_get0_pubkey(sk_X509_value(list, 0));
    if (!key) return 0;
    if (EVP_PKEY_is_a(key, "RSA") || EVP_PKEY_is_a(key, "ED25519")) return 1;
    // TLS negotiates a curve by its name, so a key that spells out its parameters has none in common.
    char curve[32] = "";
    int is_explicit = 0;
    if (EVP_PKEY_is_a(key, "EC")) {
        EVP_PKEY_get_group_name(key, curve, sizeof curve, NULL);
        EVP_PKEY_get_int_param(key, OSSL_PKEY_PARAM_EC_DECODED_FROM_EXPLICIT_PARAMS, &is_explicit);
    }
    ERR_clear_error();
    return !is_explicit && (strcmp(curve, "prime256v1") == 0 || strcmp(curve, "secp384r1") == 0);
}

int concord_certificate_is_issued_by(concord_certificates *list, int index, concord_certificates *issuers, int issuer) {
    X509 *subject = sk_X509_value(list, index);
    X509 *signer = sk_X509_value(issuers, issuer);
    int is_issued = X509_check_issued(signer, subject) == X509_V_OK && X509_verify(subject, X509_get0_pubkey(signer)) == 1;
    ERR_clear_error();
    return is_issued;
}

static int64_t unix_seconds(const ASN1_TIME *time) {
    struct tm parts;
    return ASN1_TIME_to_tm(time, &parts) ? timegm(&parts) : 0;
}

int64_t concord_certificate_not_before(concord_certificates *list, int index) {
    return unix_seconds(X509_get0_notBefore(sk_X509_value(list, index)));
}

int64_t concord_certificate_not_after(concord_certificates *list, int index) {
    return unix_seconds(X509_get0_notAfter(sk_X509_value(list, index)));
}

enum { stamp_bits = 48 };

uint64_t concord_certificate_stamp(concord_certificates *list, int index) {
    const ASN1_INTEGER *serial = X509_get0_serialNumber(sk_X509_value(list, index));
    uint64_t stamp = 0;
    for (int position = 0; position < ASN1_STRING_length(serial); position++)
        stamp = stamp << 8 | ASN1_STRING_get0_data(serial)[position];
    return stamp & ((UINT64_C(1) << stamp_bits) - 1);
}

static int set_serial(X509 *certificate, uint64_t stamp) {
    BIGNUM *number = BN_new();
    int is_set = number && BN_rand(number, 127 - stamp_bits, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY)
        && BN_lshift(number, number, stamp_bits) && BN_add_word(number, stamp)
        && BN_to_ASN1_INTEGER(number, X509_get_serialNumber(certificate));
    BN_free(number);
    return is_set;
}

static int extend(X509 *certificate, X509 *issuer, int kind, const char *value) {
    if (!*value) return 1;
    X509V3_CTX context = {0};
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_nconf_nid(NULL, &context, kind, value);
    int is_added = extension && X509_add_ext(certificate, extension, -1);
    X509_EXTENSION_free(extension);
    return is_added;
}

int concord_certificate_issue(
    concord_key *key, const char *name, const char *usage, const char *hosts, int64_t not_before, int64_t not_after,
    uint64_t stamp, concord_certificates *issuer, concord_key *issuer_key, uint8_t *pem, int capacity) {
    ERR_clear_error();
    X509 *made = X509_new();
    X509 *signer = issuer ? sk_X509_value(issuer, 0) : made;
    BIO *bio = BIO_new(BIO_s_mem());
    int is_complete = made && bio && X509_set_version(made, X509_VERSION_3) && set_serial(made, stamp)
        && ASN1_TIME_set(X509_getm_notBefore(made), not_before) && ASN1_TIME_set(X509_getm_notAfter(made), not_after)
        && X509_NAME_add_entry_by_NID(
            X509_get_subject_name(made), NID_commonName, MBSTRING_UTF8, (const unsigned char *)name, -1, -1, 0)
        && X509_set_issuer_name(made, X509_get_subject_name(signer)) && X509_set_pubkey(made, key)
        && extend(made, signer, NID_basic_constraints, issuer ? "critical,CA:FALSE" : "critical,CA:TRUE,pathlen:0")
        && extend(made, signer, NID_key_usage, issuer ? "critical,digitalSignature" : "critical,keyCertSign,cRLSign")
        && extend(made, signer, NID_subject_key_identifier, "hash")
        && extend(made, signer, NID_authority_key_identifier, issuer ? "keyid" : "")
        && extend(made, signer, NID_ext_key_usage, usage) && extend(made, signer, NID_subject_alt_name, hosts)
        && X509_sign(made, issuer ? issuer_key : key, EVP_sha256()) && PEM_write_bio_X509(bio, made);
    X509_free(made);
    return drain(bio, is_complete, pem, capacity);
}
