#include "concord_checksum.h"

// `__builtin_cpu_supports` needs the C compiler's runtime library, which not every platform links.
#if defined(__x86_64__) && defined(__linux__)

#include <string.h>

bool concord_has_crc32c(void) { return __builtin_cpu_supports("sse4.2"); }

// The instruction takes three cycles, but one can start in every cycle. So three stripes are summed side by side.
enum { STRIPE_BYTES = 256 };

// x^(8n - 33) modulo the polynomial, with its bits reversed, where n is the length of one stripe and of two.
static const uint32_t over_one_stripe = 0xB9E02B86, over_two_stripes = 0xDD7E3B0C;

static uint64_t word_at(const unsigned char *bytes) {
    uint64_t word;
    memcpy(&word, bytes, 8);
    return word;
}

// Advances a register over the run of zeros that `factor` stands for.
__attribute__((target("sse4.2,pclmul"))) static uint64_t skip(uint64_t crc, uint32_t factor) {
    typedef long long pair __attribute__((vector_size(16)));
    return __builtin_ia32_crc32di(0, __builtin_ia32_pclmulqdq128((pair){crc, 0}, (pair){factor, 0}, 0)[0]);
}

__attribute__((target("sse4.2,pclmul"))) static uint64_t add_three_stripes(uint64_t first, const unsigned char *bytes) {
    uint64_t second = 0, third = 0;
    for (const unsigned char *next = bytes; next < bytes + STRIPE_BYTES; next += 8) {
        first = __builtin_ia32_crc32di(first, word_at(next));
        second = __builtin_ia32_crc32di(second, word_at(next + STRIPE_BYTES));
        third = __builtin_ia32_crc32di(third, word_at(next + 2 * STRIPE_BYTES));
    }
    return skip(first, over_two_stripes) ^ skip(second, over_one_stripe) ^ third;
}

__attribute__((target("sse4.2"))) uint32_t concord_crc32c(uint32_t crc, const void *bytes, size_t count) {
    const unsigned char *next = bytes;
    uint64_t wide = crc;
    for (; count >= 3 * STRIPE_BYTES && __builtin_cpu_supports("pclmul"); count -= 3 * STRIPE_BYTES) {
        wide = add_three_stripes(wide, next);
        next += 3 * STRIPE_BYTES;
    }
    for (; count >= 8; next += 8, count -= 8) wide = __builtin_ia32_crc32di(wide, word_at(next));
    crc = (uint32_t)wide;
    for (; count > 0; next++, count--) crc = __builtin_ia32_crc32qi(crc, *next);
    return crc;
}

#else

bool concord_has_crc32c(void) { return false; }

uint32_t concord_crc32c(uint32_t crc, const void *bytes, size_t count) { __builtin_trap(); }

#endif
