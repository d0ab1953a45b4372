// Queues frames in nghttp2, and collects those that may be sent. Bodies stay with the host until then.
#include <string.h>

#include "glue.h"

enum { FRAME_BYTES_MAX = HEAD_BYTES + 16 * 1024, OUTPUT_BYTES = 64 * 1024, FIELDS_MAX = 8 };

// What follows a list of headers.
enum { MORE, END, RESET };

static uint8_t output[OUTPUT_BYTES];
static size_t output_at;

EXPORT(output) uint8_t *output_address(void) { return output; }

static bool has_room(void) { return output_at + FRAME_BYTES_MAX <= OUTPUT_BYTES; }

static void append(const uint8_t *bytes, size_t length) {
  memcpy(output + output_at, bytes, length);
  output_at += length;
}

EXPORT(headers) int submit_headers(Session *session, int32_t id, int then) {
  nghttp2_nv fields[FIELDS_MAX];
  size_t count = 0;
  for (uint8_t *name = input; *name; count++) {
    if (count == FIELDS_MAX) return NGHTTP2_ERR_INVALID_ARGUMENT;
    size_t name_length = strlen((char *)name);
    uint8_t *value = name + name_length + 1;
    size_t value_length = strlen((char *)value);
    fields[count] = (nghttp2_nv){name, value, name_length, value_length, NGHTTP2_NV_FLAG_NONE};
    name = value + value_length + 1;
  }
  // any pointer marks the stream for `on_sent`
  if (then == RESET) nghttp2_session_set_stream_user_data(session->inner, id, session);
  uint8_t flags = then == MORE ? NGHTTP2_FLAG_NONE : NGHTTP2_FLAG_END_STREAM;
  return nghttp2_submit_headers(session->inner, flags, id, NULL, fields, count, NULL);
}

// The source holds the number of bytes that are left.
static nghttp2_ssize measure_data(nghttp2_session *inner, int32_t id, uint8_t *unused, size_t room, uint32_t *flags,
                                  nghttp2_data_source *source, void *user) {
  int length = source->fd < (int)room ? source->fd : (int)room;
  source->fd -= length;
  *flags = NGHTTP2_DATA_FLAG_NO_COPY | (source->fd == 0 ? NGHTTP2_DATA_FLAG_EOF : 0);
  return length;
}

static int write_data(nghttp2_session *inner, nghttp2_frame *frame, const uint8_t *head, size_t length,
                      nghttp2_data_source *source, void *user) {
  append(head, HEAD_BYTES);
  host_fill(frame->hd.stream_id, output + output_at, length);
  output_at += length;
  return has_room() ? 0 : NGHTTP2_ERR_PAUSE;
}

EXPORT(data) int submit_data(Session *session, int32_t id, int length) {
  // without this, younger streams would wait for its end
  const nghttp2_extpri in_turns = {.urgency = NGHTTP2_EXTPRI_DEFAULT_URGENCY, .inc = 1};
  if (length > FRAME_BYTES_MAX) nghttp2_session_change_extpri_stream_priority(session->inner, id, &in_turns, 1);
  nghttp2_data_provider2 provider = {{.fd = length}, measure_data};
  return nghttp2_submit_data2(session->inner, NGHTTP2_FLAG_NONE, id, &provider);
}

EXPORT(reset) int submit_reset(Session *session, int32_t id, uint32_t code) {
  return nghttp2_submit_rst_stream(session->inner, NGHTTP2_FLAG_NONE, id, code);
}

EXPORT(ping) int submit_ping(Session *session) { return nghttp2_submit_ping(session->inner, NGHTTP2_FLAG_NONE, NULL); }

EXPORT(goaway) int submit_goaway(Session *session) {
  int32_t last_id = nghttp2_session_get_last_proc_stream_id(session->inner);
  return nghttp2_submit_goaway(session->inner, NGHTTP2_FLAG_NONE, last_id, NGHTTP2_NO_ERROR, NULL, 0);
}

static int on_sent(nghttp2_session *inner, const nghttp2_frame *frame, void *user) {
  Session *session = user;
  int32_t id = frame->hd.stream_id;
  switch (frame->hd.type) {
  case NGHTTP2_HEADERS:
    if (nghttp2_session_get_stream_user_data(inner, id) && !nghttp2_session_get_stream_remote_close(inner, id))
      return submit_reset(session, id, NGHTTP2_NO_ERROR);
    break;
  case NGHTTP2_RST_STREAM:
    if (id > session->reset_id) session->reset_id = id;
    break;
  case NGHTTP2_GOAWAY:
    if (frame->goaway.error_code != NGHTTP2_NO_ERROR)
      host_failed(frame->goaway.error_code, frame->goaway.opaque_data, frame->goaway.opaque_data_len);
    break;
  }
  return 0;
}

void set_output_callbacks(nghttp2_session_callbacks *callbacks) {
  nghttp2_session_callbacks_set_send_data_callback(callbacks, write_data);
  nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_sent);
}

EXPORT(send) int send_frames(Session *session) {
  output_at = 0;
  while (has_room()) {
    const uint8_t *frame;
    nghttp2_ssize length = nghttp2_session_mem_send2(session->inner, &frame);
    if (length < 0) return length;
    if (length == 0) break;
    append(frame, length);
  }
  return output_at;
}
