// Returns the text of docs/openapi.yaml, which lasts as long as the process.
const char *_Nonnull concord_openapi(void);
