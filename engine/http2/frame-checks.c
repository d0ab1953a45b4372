// Errors that RFC 7540 names and h2spec expects. nghttp2 drops these frames without a callback, as RFC 9113 allows
// for most of them. The checks only add errors: nghttp2 still gets each byte.
#include "glue.h"

static int32_t number_at(const uint8_t *bytes) {
  return (bytes[0] & 0x7f) << 24 | bytes[1] << 16 | bytes[2] << 8 | bytes[3];
}

static size_t least(size_t one, size_t other) { return one < other ? one : other; }

// Until the head is complete, this is its own size.
static size_t frame_bytes(const Session *session) {
  const uint8_t *head = session->start;
  return HEAD_BYTES + (session->frame_at < HEAD_BYTES ? 0 : head[0] << 16 | head[1] << 8 | head[2]);
}

// Frames can still be under way for a stream that this side has reset.
static bool client_knows_it_closed(const Session *session, int32_t id) {
  return id > session->reset_id && id <= nghttp2_session_get_last_proc_stream_id(session->inner) &&
         !nghttp2_session_find_stream(session->inner, id);
}

static void check_start(Session *session) {
  nghttp2_session *inner = session->inner;
  int32_t id = number_at(session->start + 5);
  int32_t word = session->frame_at == sizeof session->start ? number_at(session->start + HEAD_BYTES) : 0;
  switch (session->start[3]) {
  case NGHTTP2_DATA:
    if (!client_knows_it_closed(session, id)) break;
    session->reset_id = id;
    host_rejected(id, NGHTTP2_STREAM_CLOSED);
    break;
  case NGHTTP2_HEADERS:
    if (client_knows_it_closed(session, id)) nghttp2_session_terminate_session(inner, NGHTTP2_STREAM_CLOSED);
    break;
  case NGHTTP2_PRIORITY:
    if (id == 0 || word == id) nghttp2_session_terminate_session(inner, NGHTTP2_PROTOCOL_ERROR);
    break;
  case NGHTTP2_WINDOW_UPDATE:
    // nghttp2 then ends the connection, without naming the stream
    if (id != 0 && nghttp2_session_get_stream_remote_window_size(inner, id) > NGHTTP2_MAX_WINDOW_SIZE - word)
      host_rejected(id, NGHTTP2_FLOW_CONTROL_ERROR);
    break;
  }
}

EXPORT(readsHeaders) bool reads_headers(const Session *session) { return session->is_in_headers; }

size_t check_frame(Session *session, const uint8_t *bytes, size_t length) {
  size_t used = least(session->preface_left, length);
  session->preface_left -= used;
  if (used > 0) return used;
  while (used < length && session->frame_at < least(frame_bytes(session), sizeof session->start))
    session->start[session->frame_at++] = bytes[used++];
  size_t size = frame_bytes(session);
  if (used > 0 && session->frame_at == least(size, sizeof session->start)) check_start(session);
  size_t rest = least(size - session->frame_at, length - used);
  session->frame_at += rest;
  if (session->frame_at >= HEAD_BYTES) {
    uint8_t type = session->start[3];
    bool is_last = session->frame_at == size && session->start[4] & NGHTTP2_FLAG_END_HEADERS;
    session->is_in_headers = (type == NGHTTP2_HEADERS || type == NGHTTP2_CONTINUATION) && !is_last;
  }
  if (session->frame_at == size) session->frame_at = 0;
  return used + rest;
}
