// What the files around nghttp2 share. src/transport/http2/http2-engine.ts describes the exports and imports.
#pragma once

#include <nghttp2/nghttp2.h>
#include <stdbool.h>

#define EXPORT(name) __attribute__((export_name(#name)))
#define IMPORT(name) __attribute__((import_module("host"), import_name(#name)))

enum { HEAD_BYTES = 9, NAMES_MAX = 16, HEADER_LIST_BYTES_MAX = 16 * 1024, INPUT_BYTES = 32 * 1024 };

typedef struct {
  nghttp2_session *inner;
  size_t allocated_bytes;
  // The wanted headers of the last request. The host gets only those that change.
  nghttp2_rcbuf *values[NAMES_MAX];
  // Of the header block that is being read: a bit for each wanted name, and the size of all.
  uint32_t seen_names;
  size_t header_bytes;
  // Of the frame that is being read: its head with the first word after it, and how many bytes have arrived.
  uint8_t start[HEAD_BYTES + 4];
  size_t frame_at;
  size_t preface_left;
  bool is_in_headers;
  // Whether the client has announced a name or value that no valid list of headers can have.
  bool has_oversized_header;
  // The highest stream that this side has reset.
  int32_t reset_id;
} Session;

extern uint8_t input[INPUT_BYTES];

IMPORT(seconds) uint32_t host_seconds(void);
IMPORT(random) uint32_t host_random(void);
IMPORT(header) void host_header(size_t index, const uint8_t *value, size_t length);
IMPORT(opened) void host_opened(int32_t id);
IMPORT(data) void host_data(int32_t id, size_t from, size_t end);
IMPORT(ended) void host_ended(int32_t id);
IMPORT(closed) void host_closed(int32_t id, uint32_t code);
IMPORT(rejected) void host_rejected(int32_t id, uint32_t code);
IMPORT(ponged) void host_ponged(void);
IMPORT(abandoned) void host_abandoned(uint32_t code);
IMPORT(fill) void host_fill(int32_t id, uint8_t *to, size_t length);
IMPORT(failed) void host_failed(uint32_t code, const uint8_t *reason, size_t length);

void set_input_callbacks(nghttp2_session_callbacks *callbacks);
void set_output_callbacks(nghttp2_session_callbacks *callbacks);

// Returns how many of these bytes belong to the present frame. nghttp2 must get them before the next call.
size_t check_frame(Session *session, const uint8_t *bytes, size_t length);
