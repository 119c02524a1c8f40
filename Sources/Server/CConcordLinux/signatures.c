// Verifies signatures with public keys that are given as numbers.

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/rsa.h>

#include "concord_tls.h"

static EVP_PKEY *key_from(const char *type, OSSL_PARAM_BLD *builder) {
    EVP_PKEY *key = NULL;
    OSSL_PARAM *parameters = OSSL_PARAM_BLD_to_param(builder);
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
    if (parameters && context && EVP_PKEY_fromdata_init(context) == 1) {
        EVP_PKEY_fromdata(context, &key, EVP_PKEY_PUBLIC_KEY, parameters);
    }
    EVP_PKEY_CTX_free(context);
    OSSL_PARAM_free(parameters);
    return key;
}

static EVP_PKEY *public_key(
    const char *curve, const unsigned char *material, int count, const unsigned char *exponent, int exponent_count) {
    if (!curve && exponent_count == 0) return EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, material, (size_t)count);
    EVP_PKEY *key = NULL;
    OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
    if (!builder) return NULL;
    if (curve) {
        if (OSSL_PARAM_BLD_push_utf8_string(builder, OSSL_PKEY_PARAM_GROUP_NAME, curve, 0) &&
            OSSL_PARAM_BLD_push_octet_string(builder, OSSL_PKEY_PARAM_PUB_KEY, material, (size_t)count)) {
            key = key_from("EC", builder);
        }
    } else {
        BIGNUM *n = BN_bin2bn(material, count, NULL), *e = BN_bin2bn(exponent, exponent_count, NULL);
        if (n && e && OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_N, n) &&
            OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_E, e)) {
            key = key_from("RSA", builder);
        }
        BN_free(n);
        BN_free(e);
    }
    OSSL_PARAM_BLD_free(builder);
    return key;
}

// Returns the length of the two numbers of an ECDSA signature in DER, or 0.
static int encode_pair(const unsigned char *pair, int half, unsigned char **encoded) {
    int count = 0;
    ECDSA_SIG *signature = ECDSA_SIG_new();
    BIGNUM *r = BN_bin2bn(pair, half, NULL), *s = BN_bin2bn(pair + half, half, NULL);
    if (signature && r && s && ECDSA_SIG_set0(signature, r, s)) {
        count = i2d_ECDSA_SIG(signature, encoded);
    } else {
        BN_free(r);
        BN_free(s);
    }
    ECDSA_SIG_free(signature);
    return count > 0 ? count : 0;
}

int concord_is_signed(
    const char *digest, const char *curve, int is_pss, const unsigned char *material, int material_count,
    const unsigned char *exponent, int exponent_count, const unsigned char *message, int message_count,
    const unsigned char *signature, int signature_count) {
    unsigned char *encoded = NULL;
    if (curve) {
        if (signature_count != material_count - 1) return 0;
        signature_count = encode_pair(signature, signature_count / 2, &encoded);
        signature = encoded;
    }
    EVP_PKEY *key = public_key(curve, material, material_count, exponent, exponent_count);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    EVP_PKEY_CTX *options = NULL;
    int is_signed = key && context && signature_count > 0 &&
        EVP_DigestVerifyInit_ex(context, &options, digest, NULL, NULL, key, NULL) == 1 &&
        (!is_pss ||
         (EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) == 1 &&
          EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_AUTO) == 1)) &&
        EVP_DigestVerify(context, signature, (size_t)signature_count, message, (size_t)message_count) == 1;
    EVP_MD_CTX_free(context);
    EVP_PKEY_free(key);
    OPENSSL_free(encoded);
    ERR_clear_error();
    return is_signed;
}
