// The format of carried records in the topic `rmq_sys_kept`. A part is a range of carried records of one queue.
//
// Queue 0 has blocks: records of one queue in the format of the log, by rising offset. A large block is split into
// pieces. Each piece is a message whose body begins with the head of its block:
//
//     end:f64  firstIndex:f64  storedMs:f64  piece:u32  pieceCount:u32  bytes
//
// Queue 1 has seals: JSON records that follow the blocks of a part and commit it. From then on, that part replaces all
// earlier ones with which it shares offsets. Blocks without a seal are ignored.
import { writeFastJson } from '../../../protocol/json/fastjson-writer.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'

export const RetainedQueue = { BLOCKS: 0, SEALS: 1 } as const

const HEAD_BYTES = 32

/** Where a block ends, by offset and time. Both rise from block to block within a part, for binary searches. */
export interface BlockEnd {
  /** Offset after the last record. */
  readonly end: number
  /** Store time of the last record. */
  readonly storedMs: number
}

export interface BlockHead extends BlockEnd {
  /** Number of records in the carried part before this block. */
  readonly firstIndex: number
}

export interface BlockPiece extends BlockHead {
  readonly piece: number
  readonly pieceCount: number
  readonly bytes: Buffer
}

/** The commit record of a carried part: the records that are kept from the queue offsets `from` to `end`. */
export interface PartSeal extends TopicQueue, BlockEnd {
  readonly from: number
  readonly count: number
  /** Queue offset of the first record that stores this carried part's blocks. The next field is their end. */
  readonly firstPiece: number
  readonly endPiece: number
  /** The log offset of the part's first message, or slightly less; and the size of its pieces in the log. */
  readonly logAt: number
  readonly logBytes: number
  /** Tombstones below this offset expire counting from `aloneSinceMs`, the time when their older values were gone. */
  readonly aloneEnd: number
  readonly aloneSinceMs: number
}

/** A carried part: its seal, with the seal's log offset and store time. */
export interface CarriedPart extends PartSeal {
  readonly sealAt: number
  readonly sealedMs: number
}

export function encodePiece(piece: BlockPiece): Buffer {
  const head = Buffer.allocUnsafe(HEAD_BYTES)
  head.writeDoubleBE(piece.end, 0)
  head.writeDoubleBE(piece.firstIndex, 8)
  head.writeDoubleBE(piece.storedMs, 16)
  head.writeUInt32BE(piece.piece, 24)
  head.writeUInt32BE(piece.pieceCount, 28)
  return Buffer.concat([head, piece.bytes])
}

export function decodePiece({ bodyAt, bodyEnd, buffer }: RecordScan): BlockPiece {
  return {
    end: buffer.readDoubleBE(bodyAt),
    firstIndex: buffer.readDoubleBE(bodyAt + 8),
    storedMs: buffer.readDoubleBE(bodyAt + 16),
    piece: buffer.readUInt32BE(bodyAt + 24),
    pieceCount: buffer.readUInt32BE(bodyAt + 28),
    bytes: buffer.subarray(bodyAt + HEAD_BYTES, bodyEnd),
  }
}

export function encodeSeal(seal: PartSeal): Buffer {
  return Buffer.from(writeFastJson({ ...seal }))
}

/** @throws MqError badBody */
export function decodeSeal(record: RecordScan): CarriedPart {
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
