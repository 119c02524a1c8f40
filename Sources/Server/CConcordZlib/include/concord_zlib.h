#include <stddef.h>

// Compresses bytes into gzip's format, as fast as zlib can. Returns the size of the result, or 0 if it does not fit.
size_t concord_gzip(const void *bytes, size_t count, void *result, size_t capacity);
