#include "CConcordManual.h"

#pragma clang diagnostic ignored "-Wc23-extensions"

static const unsigned char openapi[] = {
#embed "../../../docs/openapi.yaml"
    , 0};

const char *concord_openapi(void) { return (const char *)openapi; }

// The pages that the doctor's advice names.
static const struct concord_page pages[] = {
    {"/docs/guides/runbooks/full-disk.md", (const char *)(const unsigned char[]){
#embed "../../../docs/guides/runbooks/full-disk.md"
        , 0}},
    {"/docs/guides/runbooks/replace-a-member.md", (const char *)(const unsigned char[]){
#embed "../../../docs/guides/runbooks/replace-a-member.md"
        , 0}},
    {"/docs/guides/runbooks/resize.md", (const char *)(const unsigned char[]){
#embed "../../../docs/guides/runbooks/resize.md"
        , 0}},
    {"/docs/guides/runbooks/restore.md", (const char *)(const unsigned char[]){
#embed "../../../docs/guides/runbooks/restore.md"
        , 0}},
    {"/docs/guides/runbooks/upgrade.md", (const char *)(const unsigned char[]){
#embed "../../../docs/guides/runbooks/upgrade.md"
        , 0}},
    {"/docs/reference/operations.md", (const char *)(const unsigned char[]){
#embed "../../../docs/reference/operations.md"
        , 0}},
    {"/docs/reference/security.md", (const char *)(const unsigned char[]){
#embed "../../../docs/reference/security.md"
        , 0}},
};

int concord_pages_count(void) { return sizeof pages / sizeof *pages; }

struct concord_page concord_page_at(int index) { return pages[index]; }
