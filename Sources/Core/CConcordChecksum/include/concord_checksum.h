#ifndef CONCORD_CHECKSUM_H
#define CONCORD_CHECKSUM_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

// Whether the processor has instructions for CRC-32C.
bool concord_has_crc32c(void);

// Advances a CRC-32C register over `count` bytes. Call it only if `concord_has_crc32c` is true.
uint32_t concord_crc32c(uint32_t crc, const void *bytes, size_t count);

#endif
