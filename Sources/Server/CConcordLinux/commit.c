#include "CConcordLinux.h"

// docker/stamp fills this section in the linked program, so that a new commit recompiles nothing.
__attribute__((section(".concord_commit"), used)) static char commit[64];

const char *concord_commit(void) { return commit; }
