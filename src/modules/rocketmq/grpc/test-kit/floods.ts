import { encodeFramed } from '../codec/codec.ts'
import { HeartbeatRequest } from '../codec/generated/service.ts'
import {
  callFrames,
  FrameType,
  forStreams,
  frame,
  headersFrame,
  numberFrame,
  opening,
  SETTINGS_ACK,
} from './raw-frames.ts'

const { CONTINUATION, DATA, PING, RST_STREAM, SETTINGS, WINDOW_UPDATE } = FrameType
const COUNT = 20_000
const CANCEL = 8

const flood = (...frames: Buffer[]): Buffer => Buffer.concat([opening(), ...frames])
const repeated = (bytes: Buffer): Buffer => Buffer.alloc(COUNT * bytes.length, bytes)
const heartbeat = (id: number): Buffer => callFrames(id, 'Heartbeat', encodeFramed(HeartbeatRequest, {}))
const streams = (): Buffer => forStreams(COUNT, (id) => headersFrame(id, 'SendMessage'))

/** All bytes of connections that the broker must close, by name. */
export const FLOODS: Readonly<Record<string, () => Buffer>> = {
  'streams before the limit is confirmed': () => flood(streams()),
  'streams beyond the limit': () => flood(SETTINGS_ACK, streams()),
  resets: () =>
    flood(forStreams(COUNT, (id) => Buffer.concat([heartbeat(id), numberFrame(RST_STREAM, id, CANCEL)]))),
  continuations: () => flood(headersFrame(1, 'SendMessage', 0), repeated(frame(CONTINUATION, 0, 1))),
  'a header that is too large': () => flood(halfHeaders(64_000)),
  'empty data': () => flood(headersFrame(1, 'SendMessage'), repeated(frame(DATA, 0, 1))),
  'a frame that is too large': () => flood(frame(DATA, 0, 1, Buffer.alloc(20_000))),
  'headers that cannot be decoded': () => flood(frame(FrameType.HEADERS, 4, 1, Buffer.alloc(20, 0xff))),
  'a call after GOAWAY': () =>
    flood(frame(FrameType.GOAWAY, 0, 0, Buffer.from([0, 0, 0, 0, 0, 0, 0, 1])), heartbeat(1)),
  'a window that is too large': () => flood(numberFrame(WINDOW_UPDATE, 0, 2 ** 31 - 1)),
}

/** These close their connection only if 1,000 of their frames arrive in one chunk. Fewer get their responses. */
export const BURSTS: Readonly<Record<string, () => Buffer>> = {
  pings: () => flood(repeated(frame(PING, 0, 0, Buffer.alloc(8)))),
  settings: () => flood(repeated(frame(SETTINGS, 0, 0))),
}

/**
 * The beginning of a header block: a name, and most of a value, in Huffman's code.
 * @param bytes of each, a multiple of 16,000. The default takes the most memory that the broker allows
 */
export function halfHeaders(bytes = 16_000): Buffer {
  const more = bytes - 127
  const length = Buffer.of(255, 128 | (more & 127), 128 | ((more >> 7) & 127), more >> 14)
  const block = Buffer.concat([Buffer.of(0), length, Buffer.alloc(bytes), length, Buffer.alloc(bytes)])
  const partOf = (_: unknown, index: number): Buffer =>
    frame(
      index > 0 ? CONTINUATION : FrameType.HEADERS,
      0,
      1,
      block.subarray(16_000 * index, 16_000 * (index + 1)),
    )
  return Buffer.concat(Array.from({ length: bytes / 8000 }, partOf))
}
