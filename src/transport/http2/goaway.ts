/** The head of a frame: length, type, flags and stream (RFC 9113, section 4.1). */
const HEAD_BYTES = 9
const GOAWAY = 7

/** A GOAWAY has the last stream and a code, and then perhaps a text. */
const TEXT_AT = 8

/** By their codes (RFC 9113, section 7). */
const ERRORS = [
  ...['NO_ERROR', 'PROTOCOL_ERROR', 'INTERNAL_ERROR', 'FLOW_CONTROL_ERROR', 'SETTINGS_TIMEOUT'],
  ...['STREAM_CLOSED', 'FRAME_SIZE_ERROR', 'REFUSED_STREAM', 'CANCEL', 'COMPRESSION_ERROR'],
  ...['CONNECT_ERROR', 'ENHANCE_YOUR_CALM'],
]

/** Returns a GOAWAY with the highest id of a stream, so that each call may have been served. */
export function goawayFrame(error: 'NO_ERROR' | 'PROTOCOL_ERROR', text = ''): Buffer {
  const frame = Buffer.concat([Buffer.alloc(HEAD_BYTES + TEXT_AT), Buffer.from(text)])
  frame.writeUIntBE(frame.length - HEAD_BYTES, 0, 3)
  frame[3] = GOAWAY
  frame.writeUInt32BE(2 ** 31 - 1, HEAD_BYTES)
  frame.writeUInt32BE(ERRORS.indexOf(error), HEAD_BYTES + 4)
  return frame
}

/** Watches the output of a session. After some errors it only sends GOAWAY, reports nothing and stays open. */
export class GoawayWatch {
  /** Of the first GOAWAY that had one. */
  error: string | undefined
  /** Of the last frame. */
  #missingBytes = 0

  /** Takes the next bytes. A session splits only frames with data, and only after their head. */
  sent(bytes: Buffer): void {
    let at = this.#missingBytes
    while (at + HEAD_BYTES <= bytes.length) {
      const end = at + HEAD_BYTES + bytes.readUIntBE(at, 3)
      if (bytes[at + 3] === GOAWAY) this.error ??= errorOf(bytes.subarray(at + HEAD_BYTES, end))
      at = end
    }
    this.#missingBytes = Math.max(at - bytes.length, 0)
  }
}

function errorOf(payload: Buffer): string | undefined {
  const code = payload.length < TEXT_AT ? 0 : payload.readUInt32BE(4)
  if (code === 0) return undefined
  return `${ERRORS[code] ?? code} ${payload.toString('latin1', TEXT_AT)}`.trim()
}
