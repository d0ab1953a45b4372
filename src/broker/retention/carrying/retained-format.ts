// The messages of the topic `rmq_sys_kept`.
//
// Queue 0 has blocks: records of one queue in the format of the log, by rising offset. A large block is split
// into pieces. Each piece is a message whose body begins with the head of its block:
//
//     end:f64  firstIndex:f64  storedMs:f64  piece:u32  pieceCount:u32  bytes
//
// Queue 1 has seals, as JSON. A seal follows the blocks of a part. From then on, that part replaces all
// earlier ones with which it shares offsets. Blocks without a seal mean nothing.
import { writeFastJson } from '../../../protocol/json/fastjson-writer.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'

export const RetainedQueue = { BLOCKS: 0, SEALS: 1 } as const

const HEAD_BYTES = 32

/** What searches compare. Each value rises from block to block within a part. */
export interface Reach {
  /** Offset after the last record. */
  readonly end: number
  /** Store time of the last record. */
  readonly storedMs: number
}

export interface BlockHead extends Reach {
  /** Number of records of the part before this block. */
  readonly firstIndex: number
}

export interface Piece extends BlockHead {
  readonly piece: number
  readonly pieceCount: number
  readonly bytes: Buffer
}

/** The records that are kept of the offsets from `from` to `end`. */
export interface Seal extends TopicQueue, Reach {
  readonly from: number
  readonly count: number
  /** Offsets of its pieces in the queue of the blocks. */
  readonly firstPiece: number
  readonly endPiece: number
  /** Where its first message is in the log, or a little before; and the size of its pieces there. */
  readonly logAt: number
  readonly logBytes: number
  /** At the store time `aloneSinceMs`, no reader could get an older record of a key below this offset any more. */
  readonly aloneEnd: number
  readonly aloneSinceMs: number
}

/** A seal that was found in the log. */
export interface Part extends Seal {
  readonly sealAt: number
  readonly sealedMs: number
}

export function encodePiece(piece: Piece): Buffer {
  const head = Buffer.allocUnsafe(HEAD_BYTES)
  head.writeDoubleBE(piece.end, 0)
  head.writeDoubleBE(piece.firstIndex, 8)
  head.writeDoubleBE(piece.storedMs, 16)
  head.writeUInt32BE(piece.piece, 24)
  head.writeUInt32BE(piece.pieceCount, 28)
  return Buffer.concat([head, piece.bytes])
}

export function decodePiece({ bodyAt, bodyEnd, buffer }: RecordScan): Piece {
  return {
    end: buffer.readDoubleBE(bodyAt),
    firstIndex: buffer.readDoubleBE(bodyAt + 8),
    storedMs: buffer.readDoubleBE(bodyAt + 16),
    piece: buffer.readUInt32BE(bodyAt + 24),
    pieceCount: buffer.readUInt32BE(bodyAt + 28),
    bytes: buffer.subarray(bodyAt + HEAD_BYTES, bodyEnd),
  }
}

export function encodeSeal(seal: Seal): Buffer {
  return Buffer.from(writeFastJson({ ...seal }))
}

/** @throws MqError badBody */
export function decodeSeal(record: RecordScan): Part {
  const fields = JsonFields.ofBody(record.buffer.subarray(record.bodyAt, record.bodyEnd), 'a seal')
  return {
    topic: fields.text('topic'),
    queueId: fields.integer('queueId'),
    from: fields.integer('from'),
    end: fields.integer('end'),
    count: fields.integer('count'),
    storedMs: fields.integer('storedMs'),
    firstPiece: fields.integer('firstPiece'),
    endPiece: fields.integer('endPiece'),
    logAt: fields.integer('logAt'),
    logBytes: fields.integer('logBytes'),
    aloneEnd: fields.integer('aloneEnd'),
    aloneSinceMs: fields.integer('aloneSinceMs'),
    sealAt: record.physicalOffset,
    sealedMs: record.storeTimestampMs,
  }
}
