#include "CConcordOpenAPI.h"

#pragma clang diagnostic ignored "-Wc23-extensions"

static const unsigned char text[] = {
#embed "../../../docs/openapi.yaml"
    , 0};

const char *concord_openapi(void) { return (const char *)text; }
