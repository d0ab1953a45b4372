import { MqError } from '../../../../base/errors.ts'
import { highestOf } from '../../../../base/lists.ts'
import { forEachInSteps, runToEnd, type Steps } from '../../../../base/steps.ts'
import { fastJsonBytes } from '../../../../protocol/json/fastjson-writer.ts'
import { JsonFields } from '../../../../protocol/json/json-fields.ts'

/** Acknowledgement of messages that one pop received from one queue: an entry in the body of BATCH_ACK_MESSAGE. */
export interface BatchAck {
  readonly consumerGroup: string
  /** The original topic, without a retry topic's prefix. */
  readonly topic: string
  /** Whether the messages came from the topic itself or from a retry topic (`PopOrigin`). */
  readonly origin: string
  readonly startOffset: number
  readonly queueId: number
  readonly reviveQueueId: number
  readonly popTimeMs: number
  readonly invisibleMs: number
  /** Queue offsets of the messages relative to `startOffset`, ascending. */
  readonly offsetDiffs: readonly number[]
}

/** The messages of one pop from a queue lie within this many offsets of the pop's start offset. */
export const POP_SPAN_MAX = 65_536
const BIT_SET_BYTES_MAX = POP_SPAN_MAX / 8

/** Encodes the body of BATCH_ACK_MESSAGE. */
export function encodeBatchAcks(brokerName: string, acks: readonly BatchAck[]): Buffer {
  return fastJsonBytes({
    acks: acks.map((ack) => ({
      b: bitSetOf(ack.offsetDiffs).toString('base64'),
      c: ack.consumerGroup,
      it: ack.invisibleMs,
      pt: ack.popTimeMs,
      q: ack.queueId,
      r: ack.origin,
      rq: ack.reviveQueueId,
      so: ack.startOffset,
      t: ack.topic,
    })),
    brokerName,
  })
}

/**
 * Decodes the body of BATCH_ACK_MESSAGE, whose entries have short or long field names.
 * @throws MqError badBody if a field is missing or has the wrong type
 */
export function decodeBatchAcks(body: Buffer): BatchAck[] {
  return runToEnd(readingBatchAcks(body))
}

/** Like `decodeBatchAcks`, but yields between steps so that other work can run. */
export function* readingBatchAcks(body: Buffer): Steps<BatchAck[]> {
  const fields = yield* JsonFields.ofBodyInSteps(body, 'batch ack')
  return yield* fields.largeObjectsInSteps('acks', readingAck)
}

function* readingAck(fields: JsonFields): Steps<BatchAck> {
  return {
    consumerGroup: fields.optionalText('c') ?? fields.text('consumerGroup'),
    topic: fields.optionalText('t') ?? fields.text('topic'),
    origin: fields.optionalText('r') ?? fields.text('retry'),
    startOffset: fields.optionalInteger('so') ?? fields.integer('startOffset'),
    queueId: fields.optionalInteger('q') ?? fields.integer('queueId'),
    reviveQueueId: fields.optionalInteger('rq') ?? fields.integer('reviveQueueId'),
    popTimeMs: fields.optionalInteger('pt') ?? fields.integer('popTime'),
    invisibleMs: fields.optionalInteger('it') ?? fields.integer('invisibleTime'),
    offsetDiffs: yield* decodingBitSet(fields.optionalText('b') ?? fields.text('bitSet')),
  }
}

/** Encodes bits like Java's BitSet.toByteArray: bit i is bit i % 8 of byte i / 8. */
function bitSetOf(bits: readonly number[]): Buffer {
  const bytes = Buffer.alloc(Math.floor(highestOf(bits, -1) / 8) + 1)
  for (const bit of bits) bytes[bit >> 3] = (bytes[bit >> 3] ?? 0) | (1 << (bit & 7))
  return bytes
}

function* decodingBitSet(base64: string): Steps<number[]> {
  const bytes = Buffer.from(base64, 'base64')
  if (bytes.length > BIT_SET_BYTES_MAX)
    throw new MqError(
      'badBody',
      `batch ack: the bit set has ${bytes.length} bytes, the maximum is ${BIT_SET_BYTES_MAX}`,
    )
  const bits: number[] = []
  yield* forEachInSteps(bytes.entries(), ([index, byte]) => {
    for (let bit = 0; bit < 8; bit++) if ((byte & (1 << bit)) !== 0) bits.push(index * 8 + bit)
  })
  return bits
}
