// Loads libcurl at the first call of one of its functions. With the 27 libraries that it needs, loading takes longer
// than a whole command, and only `https` without TLS options uses it.

#include <dlfcn.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

// The functions that Foundation calls. Handles are opaque pointers, and enumerations are `int`.
#define FIXED(F) \
    F(int, global_init, (long flags), (flags)) \
    F(char *, version, (void), ()) \
    F(void *, version_info, (int age), (age)) \
    F(void *, easy_init, (void), ()) \
    F(int, easy_pause, (void *easy, int mask), (easy, mask)) \
    F(const char *, easy_strerror, (int code), (code)) \
    F(void *, multi_init, (void), ()) \
    F(int, multi_cleanup, (void *multi), (multi)) \
    F(int, multi_add_handle, (void *multi, void *easy), (multi, easy)) \
    F(int, multi_remove_handle, (void *multi, void *easy), (multi, easy)) \
    F(int, multi_assign, (void *multi, int socket, void *context), (multi, socket, context)) \
    F(void *, multi_info_read, (void *multi, int *left), (multi, left)) \
    F(int, multi_socket_action, (void *multi, int socket, int mask, int *running), (multi, socket, mask, running)) \
    F(void *, slist_append, (void *list, const char *text), (list, text)) \
    F(void *, url, (void), ()) \
    F(int, url_get, (void *url, int part, char **text, unsigned flags), (url, part, text, flags)) \
    F(int, url_set, (void *url, int part, const char *text, unsigned flags), (url, part, text, flags))
#define RELEASING(F) F(easy_cleanup) F(slist_free_all) F(free)
#define VARIADIC(F) F(easy_setopt) F(easy_getinfo) F(multi_setopt)

static void *library;

static void load(void) { library = dlopen("libcurl.so.4", RTLD_NOW | RTLD_LOCAL); }

// Foundation expects no failure here, so a missing library ends the process, as it would at the start.
static void *find(const char *name) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, load);
    void *function = library ? dlsym(library, name) : NULL;
    if (function) return function;
    fputs("concord: https needs the package libcurl4, or else --ca-file\n", stderr);
    _exit(127);
}

// A debug build links Foundation's shared library, which must keep calling libcurl itself.
#pragma GCC visibility push(hidden)

#define FORWARD_FIXED(result, name, parameters, arguments) \
    result curl_##name parameters { return ((result(*) parameters)find("curl_" #name))arguments; }
FIXED(FORWARD_FIXED)

#define FORWARD_RELEASING(name) \
    void curl_##name(void *object) { ((void (*)(void *))find("curl_" #name))(object); }
RELEASING(FORWARD_RELEASING)

// The one further argument is an integer or a pointer, which 64-bit Linux passes alike.
_Static_assert(sizeof(void *) == 8, "an offset of libcurl must fit a pointer");
#define FORWARD_VARIADIC(name) \
    int curl_##name(void *handle, int option, ...) { \
        va_list rest; \
        va_start(rest, option); \
        void *value = va_arg(rest, void *); \
        va_end(rest); \
        return ((int (*)(void *, int, ...))find("curl_" #name))(handle, option, value); \
    }
VARIADIC(FORWARD_VARIADIC)
