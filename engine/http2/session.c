// The life of a session, and what nghttp2 needs of a system: memory, time and random numbers.
#include <malloc.h>
#include <stdlib.h>

#include "glue.h"

// Replaces nghttp2_time.c.
uint64_t nghttp2_time_now_sec(void) { return host_seconds(); }

// Those of the C library would need files. nghttp2 formats texts only for a callback that is not set.
int vsnprintf(char *text, size_t size, const char *format, va_list values) { __builtin_trap(); }

_Noreturn void __assert_fail(const char *condition, const char *file, int line, const char *function) {
  __builtin_trap();
}

static void fill_random(uint8_t *bytes, size_t length) {
  for (size_t at = 0; at < length; at++) bytes[at] = host_random();
}

// A lack of memory ends the instance, so no caller has to handle it.
static void *counted(void *block, Session *session) {
  if (!block) __builtin_trap();
  session->allocated_bytes += malloc_usable_size(block);
  return block;
}

static void *uncounted(void *block, Session *session) {
  session->allocated_bytes -= malloc_usable_size(block);
  return block;
}

// nghttp2 has no callback for the length of a header. It asks for up to twice that, and for no other block this large.
static void *allocate(size_t size, void *user) {
  Session *session = user;
  if (size > 2 * HEADER_LIST_BYTES_MAX + 64) session->has_oversized_header = true;
  return counted(malloc(size), session);
}

static void *allocate_zeros(size_t count, size_t size, void *session) { return counted(calloc(count, size), session); }

static void *reallocate(void *block, size_t size, void *session) {
  return counted(realloc(uncounted(block, session), size), session);
}

static void release(void *block, void *session) { free(uncounted(block, session)); }

EXPORT(open) Session *open_session(uint32_t streams_max, uint32_t stream_window, int32_t connection_window) {
  Session *session = calloc(1, sizeof *session);
  nghttp2_session_callbacks *callbacks;
  nghttp2_option *option;
  if (!session || nghttp2_session_callbacks_new(&callbacks) || nghttp2_option_new(&option)) __builtin_trap();
  session->preface_left = NGHTTP2_CLIENT_MAGIC_LEN;
  set_input_callbacks(callbacks);
  set_output_callbacks(callbacks);
  nghttp2_session_callbacks_set_rand_callback(callbacks, fill_random);
  nghttp2_option_set_no_auto_window_update(option, 1);
  // gRPC's libraries pass on values with spaces around them
  nghttp2_option_set_no_rfc9113_leading_and_trailing_ws_validation(option, 1);
  // A client may cancel all its calls at once. Each refused call can have eight frames under way, which count as glitches.
  nghttp2_option_set_stream_reset_rate_limit(option, 4 * streams_max, streams_max / 2);
  nghttp2_option_set_glitch_rate_limit(option, 8 * streams_max, streams_max / 2);
  nghttp2_mem memory = {session, allocate, release, allocate_zeros, reallocate};
  nghttp2_session_server_new3(&session->inner, callbacks, session, option, &memory);
  nghttp2_session_callbacks_del(callbacks);
  nghttp2_option_del(option);

  const nghttp2_settings_entry settings[] = {
      {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, streams_max},
      {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, stream_window},
      {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, HEADER_LIST_BYTES_MAX},
      {NGHTTP2_SETTINGS_NO_RFC7540_PRIORITIES, 1},
  };
  nghttp2_submit_settings(session->inner, NGHTTP2_FLAG_NONE, settings, sizeof settings / sizeof *settings);
  nghttp2_session_set_local_window_size(session->inner, NGHTTP2_FLAG_NONE, 0, connection_window);
  return session;
}

EXPORT(close) void close_session(Session *session) {
  for (size_t index = 0; index < NAMES_MAX; index++) nghttp2_rcbuf_decref(session->values[index]);
  nghttp2_session_del(session->inner);
  // a leak would stay for as long as the instance does
  if (session->allocated_bytes != 0) __builtin_trap();
  free(session);
}

EXPORT(allocatedBytes) size_t allocated_bytes(Session *session) { return session->allocated_bytes; }

EXPORT(isOver) bool is_over(Session *session) {
  return !nghttp2_session_want_read(session->inner) && !nghttp2_session_want_write(session->inner);
}
