// Passes the bytes of a client to nghttp2, and what it finds in them to the host.
#include <string.h>

#include "glue.h"

// What a header counts beside its name and value (RFC 9113, section 6.5.2).
enum { HEADER_OVERHEAD_BYTES = 32 };

uint8_t input[INPUT_BYTES];

static nghttp2_vec names[NAMES_MAX];
static size_t name_count;

EXPORT(input) uint8_t *input_address(void) { return input; }

EXPORT(want) void want_header(size_t length) {
  if (name_count == NAMES_MAX) __builtin_trap();
  names[name_count++] = (nghttp2_vec){(uint8_t *)strndup((char *)input, length), length};
}

static bool is_same(nghttp2_vec one, nghttp2_vec other) {
  return one.len == other.len && (one.base == other.base || memcmp(one.base, other.base, one.len) == 0);
}

static nghttp2_vec bytes_of(nghttp2_rcbuf *text) { return text ? nghttp2_rcbuf_get_buf(text) : (nghttp2_vec){0}; }

static void set_header(Session *session, size_t index, nghttp2_rcbuf *value) {
  nghttp2_rcbuf *before = session->values[index];
  if (value == before) return;
  nghttp2_vec bytes = bytes_of(value);
  if (!is_same(bytes, bytes_of(before))) host_header(index, bytes.base, bytes.len);
  if (value) nghttp2_rcbuf_incref(value);
  nghttp2_rcbuf_decref(before);
  session->values[index] = value;
}

static int on_begin_headers(nghttp2_session *inner, const nghttp2_frame *frame, void *user) {
  Session *session = user;
  session->seen_names = 0;
  session->header_bytes = 0;
  return 0;
}

static int on_header(nghttp2_session *inner, const nghttp2_frame *frame, nghttp2_rcbuf *name, nghttp2_rcbuf *value,
                     uint8_t flags, void *user) {
  Session *session = user;
  nghttp2_vec key = bytes_of(name);
  session->header_bytes += key.len + bytes_of(value).len + HEADER_OVERHEAD_BYTES;
  if (session->header_bytes > HEADER_LIST_BYTES_MAX) {
    nghttp2_submit_rst_stream(inner, NGHTTP2_FLAG_NONE, frame->hd.stream_id, NGHTTP2_ENHANCE_YOUR_CALM);
    return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;
  }
  for (size_t index = 0; index < name_count; index++) {
    // of several headers with one name, the first counts
    if (session->seen_names & 1u << index || !is_same(key, names[index])) continue;
    session->seen_names |= 1u << index;
    set_header(session, index, value);
    break;
  }
  return 0;
}

static int on_frame(nghttp2_session *inner, const nghttp2_frame *frame, void *user) {
  Session *session = user;
  nghttp2_frame_hd head = frame->hd;
  if (head.type == NGHTTP2_PING && head.flags & NGHTTP2_FLAG_ACK) host_ponged();
  if (head.type == NGHTTP2_GOAWAY && frame->goaway.error_code) host_abandoned(frame->goaway.error_code);
  if (head.type != NGHTTP2_HEADERS && head.type != NGHTTP2_DATA) return 0;
  if (head.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST) {
    for (size_t index = 0; index < name_count; index++)
      if (!(session->seen_names & 1u << index)) set_header(session, index, NULL);
    host_opened(head.stream_id);
  }
  if (head.flags & NGHTTP2_FLAG_END_STREAM) host_ended(head.stream_id);
  return 0;
}

// Only the windows of streams hold a client back, so that one waiting request does not block the others.
static int on_data(nghttp2_session *inner, uint8_t flags, int32_t id, const uint8_t *data, size_t length, void *user) {
  host_data(id, data - input, data - input + length);
  return nghttp2_session_consume_connection(inner, length);
}

static int on_close(nghttp2_session *inner, int32_t id, uint32_t code, void *user) {
  host_closed(id, code);
  return 0;
}

void set_input_callbacks(nghttp2_session_callbacks *callbacks) {
  nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin_headers);
  nghttp2_session_callbacks_set_on_header_callback2(callbacks, on_header);
  nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
  nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
}

EXPORT(receive) int receive(Session *session, size_t length) {
  for (size_t at = 0, step; at < length; at += step) {
    step = check_frame(session, input + at, length - at);
    nghttp2_ssize result = nghttp2_session_mem_recv2(session->inner, input + at, step);
    if (result < 0) return result;
    if (session->has_oversized_header) return NGHTTP2_ERR_FRAME_SIZE_ERROR;
  }
  return 0;
}

EXPORT(consume) int consume(Session *session, int32_t id, size_t length) {
  return nghttp2_session_consume_stream(session->inner, id, length);
}

EXPORT(errorText) const char *error_text(int error) { return nghttp2_strerror(error); }
