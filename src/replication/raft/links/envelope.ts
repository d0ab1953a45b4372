import { MqError } from '../../../base/errors.ts'
import { int32At, int64At, putInt32, putInt64 } from '../../../protocol/bytes/big-endian.ts'
import type { EngineMessage } from '../engine/engine.ts'

/** A received Raft engine message with its attached data. The buffers are views of the frame. */
export interface Envelope extends Pick<EngineMessage, 'kind' | 'term' | 'position' | 'bytes'> {
  /** In an append message, the commit log offset of the attached log bytes. */
  readonly logFrom: number
  /** The data sent with the message: the commit log bytes of an append's entries, or a snapshot. */
  readonly beside: Buffer
}

const KINDS = ['other', 'append', 'snapshot', 'vote', 'timeoutNow'] as const
const HEAD_BYTES = 37

/**
 * Encodes a Raft message and its attached data (`beside`) as the parts of a frame. Big-endian:
 *
 *     kind:uint8  term:int64  index:int64  logTerm:int64  logFrom:int64  size:int32  message  beside
 */
export function encodeEnvelope(message: EngineMessage, logFrom: number, beside: readonly Buffer[]): Buffer[] {
  const head = Buffer.allocUnsafe(HEAD_BYTES)
  head[0] = KINDS.indexOf(message.kind)
  putInt64(head, 1, message.term)
  putInt64(head, 9, message.position.index)
  putInt64(head, 17, message.position.term)
  putInt64(head, 25, logFrom)
  putInt32(head, 33, message.bytes.length)
  return [head, message.bytes, ...beside]
}

/** @throws MqError badFrame if the frame is malformed */
export function decodeEnvelope(content: Buffer): Envelope {
  const kind = KINDS[content[0] as number]
  const end = HEAD_BYTES + (int32At(content, 33) >>> 0)
  if (kind === undefined || end > content.length) throw new MqError('badFrame', 'invalid message of a member')
  return {
    kind,
    term: int64At(content, 1),
    position: { index: int64At(content, 9), term: int64At(content, 17) },
    logFrom: int64At(content, 25),
    bytes: content.subarray(HEAD_BYTES, end),
    beside: content.subarray(end),
  }
}

/** Encodes the two int64 values, usually log offsets, that begin frames such as FETCH and LOG. */
export function encodeOffsets(first: number, second: number): Buffer {
  const bytes = Buffer.allocUnsafe(16)
  putInt64(bytes, 0, first)
  putInt64(bytes, 8, second)
  return bytes
}

/** @throws MqError badFrame if the frame is too short */
export function decodeOffsets(content: Buffer): readonly [first: number, second: number, rest: Buffer] {
  if (content.length < 16) throw new MqError('badFrame', 'invalid message of a member')
  return [int64At(content, 0), int64At(content, 8), content.subarray(16)]
}
