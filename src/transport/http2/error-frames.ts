// Builds the frames that nghttp2 does not send: after it has failed, or for a stream that it has forgotten.

/** The size of a frame header: length, type, flags and stream id (RFC 9113, section 4.1). */
const HEAD_BYTES = 9
const [RST_STREAM, GOAWAY] = [3, 7]

/** The names of HTTP/2 errors, indexed by error code (RFC 9113, section 7). */
export const ERROR_NAMES: readonly string[] = [
  ...['NO_ERROR', 'PROTOCOL_ERROR', 'INTERNAL_ERROR', 'FLOW_CONTROL_ERROR', 'SETTINGS_TIMEOUT'],
  ...['STREAM_CLOSED', 'FRAME_SIZE_ERROR', 'REFUSED_STREAM', 'CANCEL', 'COMPRESSION_ERROR'],
  ...['CONNECT_ERROR', 'ENHANCE_YOUR_CALM'],
]

export const Http2Error = { NONE: 0, PROTOCOL: 1, INTERNAL: 2, CANCEL: 8, ENHANCE_YOUR_CALM: 11 } as const

/** Returns a GOAWAY with the highest possible stream id, which tells the client that any call may have been served. */
export function goawayFrame(code: number, text = ''): Buffer {
  return frameOf(GOAWAY, 0, [2 ** 31 - 1, code], text)
}

export function resetFrame(streamId: number, code: number): Buffer {
  return frameOf(RST_STREAM, streamId, [code], '')
}

function frameOf(type: number, streamId: number, words: readonly number[], text: string): Buffer {
  const frame = Buffer.concat([Buffer.alloc(HEAD_BYTES + 4 * words.length), Buffer.from(text)])
  frame.writeUIntBE(frame.length - HEAD_BYTES, 0, 3)
  frame[3] = type
  frame.writeUInt32BE(streamId, 5)
  for (const [index, word] of words.entries()) frame.writeUInt32BE(word, HEAD_BYTES + 4 * index)
  return frame
}
