// The parts of the manual that a member serves. Each text ends with a zero, and lasts as long as the process.

// Returns the text of docs/openapi.yaml.
const char *_Nonnull concord_openapi(void);

struct concord_page {
    const char *_Nonnull path;
    const char *_Nonnull text;
};

int concord_pages_count(void);
struct concord_page concord_page_at(int index);
