#include "concord_http2.h"

#include <nghttp2/nghttp2.h>
#include <stdlib.h>

struct concord_http2 {
    nghttp2_session *session;
    concord_http2_handler handler;
    concord_http2_source source;
    void *context;
};

static int report(concord_http2 *owner, concord_http2_event event) {
    return owner->handler(owner->context, &event) ? NGHTTP2_ERR_CALLBACK_FAILURE : 0;
}

static int on_header(
    nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name, size_t name_count, const uint8_t *value,
    size_t value_count, uint8_t flags, void *owner) {
    // The only other frame with headers is PUSH_PROMISE, which the settings forbid.
    if (frame->hd.type != NGHTTP2_HEADERS) return NGHTTP2_ERR_CALLBACK_FAILURE;
    return report(
        owner, (concord_http2_event){CONCORD_HTTP2_HEADER, frame->hd.stream_id, 0, name, value, name_count, value_count});
}

static int on_data(
    nghttp2_session *session, uint8_t flags, int32_t stream, const uint8_t *bytes, size_t count, void *owner) {
    return report(owner, (concord_http2_event){CONCORD_HTTP2_DATA, stream, .value = bytes, .value_count = count});
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *owner) {
    int is_of_message = frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA;
    if (!is_of_message || !(frame->hd.flags & NGHTTP2_FLAG_END_STREAM)) return 0;
    return report(owner, (concord_http2_event){CONCORD_HTTP2_END, frame->hd.stream_id});
}

static int on_close(nghttp2_session *session, int32_t stream, uint32_t error_code, void *owner) {
    return report(owner, (concord_http2_event){CONCORD_HTTP2_CLOSED, stream, error_code});
}

static ssize_t read_body(
    nghttp2_session *session, int32_t stream, uint8_t *bytes, size_t capacity, uint32_t *flags,
    nghttp2_data_source *unused, void *argument) {
    concord_http2 *owner = argument;
    int is_last = 0;
    size_t count = owner->source(owner->context, stream, bytes, capacity, &is_last);
    if (is_last) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return (ssize_t)count;
}

concord_http2 *concord_http2_client_new(concord_http2_handler handler, concord_http2_source source, void *context) {
    nghttp2_session_callbacks *callbacks;
    concord_http2 *owner = malloc(sizeof *owner);
    if (!owner || nghttp2_session_callbacks_new(&callbacks)) {
        free(owner);
        return NULL;
    }
    *owner = (concord_http2){NULL, handler, source, context};
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    int error = nghttp2_session_client_new(&owner->session, callbacks, owner);
    nghttp2_session_callbacks_del(callbacks);
    if (error) {
        free(owner);
        return NULL;
    }
    nghttp2_settings_entry no_push = {NGHTTP2_SETTINGS_ENABLE_PUSH, 0};
    if (nghttp2_submit_settings(owner->session, NGHTTP2_FLAG_NONE, &no_push, 1) == 0) return owner;
    concord_http2_free(owner);
    return NULL;
}

void concord_http2_free(concord_http2 *owner) {
    if (owner) nghttp2_session_del(owner->session);
    free(owner);
}

int32_t concord_http2_request(concord_http2 *owner, const uint8_t *text, const size_t *lengths, size_t headers_count) {
    nghttp2_nv *headers = calloc(headers_count, sizeof *headers);
    if (!headers) return NGHTTP2_ERR_NOMEM;
    for (size_t index = 0; index < headers_count; index++) {
        size_t name_count = lengths[2 * index], value_count = lengths[2 * index + 1];
        headers[index] = (nghttp2_nv){(uint8_t *)text, (uint8_t *)text + name_count, name_count, value_count};
        text += name_count + value_count;
    }
    nghttp2_data_provider body = {.read_callback = read_body};
    int32_t stream = nghttp2_submit_request(owner->session, NULL, headers, headers_count, &body, NULL);
    free(headers);
    return stream;
}

int concord_http2_receive(concord_http2 *owner, const uint8_t *bytes, size_t count) {
    return nghttp2_session_mem_recv(owner->session, bytes, count) < 0 ? -1 : 0;
}

int64_t concord_http2_output(concord_http2 *owner, const uint8_t **bytes) {
    return nghttp2_session_mem_send(owner->session, bytes);
}

int concord_http2_is_finished(concord_http2 *owner) {
    return !nghttp2_session_want_read(owner->session) && !nghttp2_session_want_write(owner->session);
}
