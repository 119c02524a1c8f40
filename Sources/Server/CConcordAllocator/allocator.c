#include <mimalloc.h>

#if MI_MALLOC_VERSION >= 212
#define mi_option_decommit_delay mi_option_purge_delay
#endif

// By default, free pages go back to the kernel after 25 ms or less. A busy member would then fault in the buffers of
// its log and its connections again for many a batch.
__attribute__((constructor)) static void keep_free_pages_briefly(void) {
    mi_option_set_default(mi_option_decommit_delay, 250);
}
