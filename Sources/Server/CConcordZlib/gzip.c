#include "concord_zlib.h"

#include <limits.h>
#define ZLIB_CONST
#include <zlib.h>

size_t concord_gzip(const void *bytes, size_t count, void *result, size_t capacity) {
    if (count > UINT_MAX || capacity > UINT_MAX) return 0;
    z_stream stream = {.next_in = bytes, .avail_in = (uInt)count, .next_out = result, .avail_out = (uInt)capacity};
    // Adding 16 to the bits of the window chooses gzip's header.
    if (deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, MAX_WBITS + 16, 8, Z_DEFAULT_STRATEGY) != Z_OK) return 0;
    size_t size = deflate(&stream, Z_FINISH) == Z_STREAM_END ? stream.total_out : 0;
    deflateEnd(&stream);
    return size;
}
