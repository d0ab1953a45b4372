// Frames of HTTP/2 (RFC 9113), for test clients that break its rules or must be deterministic.
import type { Connection } from '../../../../base/host.ts'
import { SERVICE } from '../codec/generated/service.ts'
import type { MethodName } from '../methods.ts'

export const FrameType = {
  DATA: 0,
  HEADERS: 1,
  RST_STREAM: 3,
  SETTINGS: 4,
  PING: 6,
  GOAWAY: 7,
  WINDOW_UPDATE: 8,
  CONTINUATION: 9,
} as const

export const FrameFlag = { END_STREAM: 1, ACK: 1, END_HEADERS: 4, PADDED: 8 } as const

const { ACK, END_HEADERS, END_STREAM } = FrameFlag
export const PAYLOAD_BYTES_MAX = 16_384
export const INITIAL_WINDOW_SIZE = 4

export function frame(
  type: number,
  flags: number,
  streamId: number,
  payload: Buffer = Buffer.alloc(0),
): Buffer {
  const head = Buffer.from([0, 0, 0, type, flags, 0, 0, 0, 0])
  head.writeUIntBE(payload.length, 0, 3)
  head.writeUInt32BE(streamId, 5)
  return Buffer.concat([head, payload])
}

/** A frame whose payload is one number: RST_STREAM or WINDOW_UPDATE. */
export function numberFrame(type: number, streamId: number, value: number): Buffer {
  const payload = Buffer.alloc(4)
  payload.writeUInt32BE(value)
  return frame(type, 0, streamId, payload)
}

/** The first bytes of a client. @param windowBytes what it accepts on each stream */
export function preface(windowBytes: number): Buffer {
  const setting = Buffer.from([0, INITIAL_WINDOW_SIZE, 0, 0, 0, 0])
  setting.writeUInt32BE(windowBytes, 2)
  return Buffer.concat([
    Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'),
    frame(FrameType.SETTINGS, 0, 0, setting),
  ])
}

/** Like `preface`, with a large window for the connection. */
export function opening(windowBytes = 2 ** 30): Buffer {
  return Buffer.concat([preface(windowBytes), numberFrame(FrameType.WINDOW_UPDATE, 0, 2 ** 30)])
}

/** Confirms the limits of the server. */
export const SETTINGS_ACK = frame(FrameType.SETTINGS, ACK, 0)

/** Begins a call. */
export function headersFrame(streamId: number, method: MethodName, flags: number = END_HEADERS): Buffer {
  const headers = {
    ...{ ':method': 'POST', ':scheme': 'http', ':authority': 'broker', ':path': `/${SERVICE}/${method}` },
    ...{ 'content-type': 'application/grpc', 'x-mq-client-id': 'raw', 'grpc-timeout': '30S' },
  }
  return frame(FrameType.HEADERS, flags, streamId, headerBlock(headers))
}

/** Encodes headers as HPACK's literals (RFC 7541, section 6.2.2), of up to 16 KiB each. */
export function headerBlock(headers: Readonly<Record<string, string>>): Buffer {
  const sized = (text: string): string => {
    const more = text.length - 127
    return String.fromCharCode(...(more < 0 ? [text.length] : [127, 128 | (more & 127), more >> 7])) + text
  }
  const fields = Object.entries(headers).map(([name, value]) => `\0${sized(name)}${sized(value)}`)
  return Buffer.from(fields.join(''), 'latin1')
}

/** A whole call. @param request with gRPC's prefix */
export function callFrames(streamId: number, method: MethodName, request: Buffer): Buffer {
  const frames = [headersFrame(streamId, method)]
  for (let at = 0; at < request.length; at += PAYLOAD_BYTES_MAX) {
    const end = at + PAYLOAD_BYTES_MAX
    frames.push(
      frame(FrameType.DATA, end < request.length ? 0 : END_STREAM, streamId, request.subarray(at, end)),
    )
  }
  return Buffer.concat(frames)
}

/** Joins the frames of the first streams of a connection. */
export function forStreams(count: number, framesOf: (streamId: number) => Buffer): Buffer {
  return Buffer.concat(Array.from({ length: count }, (_, index) => framesOf(2 * index + 1)))
}

/** Returns gRPC's prefix for a message of this size. */
export function prefixOf(bytes: number): Buffer {
  const prefix = Buffer.alloc(5)
  prefix.writeUInt32BE(bytes, 1)
  return prefix
}

export interface RawFrame {
  readonly type: number
  readonly flags: number
  readonly streamId: number
  readonly payload: Buffer
}

export function splitFrames(bytes: Buffer): { frames: RawFrame[]; rest: Buffer } {
  const frames: RawFrame[] = []
  let rest = bytes
  while (rest.length >= 9 && rest.length >= 9 + rest.readUIntBE(0, 3)) {
    const end = 9 + rest.readUIntBE(0, 3)
    const [type, flags, streamId] = [rest.readUInt8(3), rest.readUInt8(4), rest.readUInt32BE(5)]
    frames.push({ type, flags, streamId, payload: rest.subarray(9, end) })
    rest = rest.subarray(end)
  }
  return { frames, rest }
}

/** Sends any bytes, and collects the frames that arrive. */
export class RawClient {
  readonly connection: Connection
  readonly frames: RawFrame[] = []
  isClosed = false
  #rest: Buffer = Buffer.alloc(0)

  constructor(connection: Connection) {
    this.connection = connection
    connection.start({
      data: (chunk) => this.#read(chunk),
      drained: () => undefined,
      closed: () => {
        this.isClosed = true
      },
    })
  }

  send(...parts: Buffer[]): this {
    this.connection.write(Buffer.concat(parts))
    return this
  }

  has(type: number, streamId: number): boolean {
    return this.frames.some((each) => each.type === type && each.streamId === streamId)
  }

  #read(chunk: Buffer): void {
    const { frames, rest } = splitFrames(Buffer.concat([this.#rest, chunk]))
    for (const each of frames) this.frames.push(each)
    this.#rest = rest
  }
}
