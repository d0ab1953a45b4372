import { ByteView, copyBytes } from '../bytes/byte-view.ts'
import type { PropertyScan } from './property-scan.ts'

/**
 * Property of a record of an idempotent Kafka producer, and of the marker that ends a transaction:
 * `kind producerId epoch sequence restCount`, for example `t 7 0 120 14`. Only the broker sets it.
 */
export const PRODUCER_MARK = 'TERN_PID'

/** Maximum size of the property, with its name and both separators. */
export const PRODUCER_MARK_BYTES_MAX = 64

/** Kafka producer sequence numbers wrap to 0 after the largest signed 32-bit integer. */
const SEQUENCE_MODULUS = 2 ** 31

/** The kind of a Kafka producer's record. `commit` and `abort` are empty markers that end its transaction. */
export type MarkKind = 'plain' | 'transactional' | 'commit' | 'abort'

/** Mark kinds by their first letter, with which the property's value begins. */
const KINDS_BY_LETTER: ReadonlyMap<number, MarkKind> = new Map(
  (['plain', 'transactional', 'commit', 'abort'] as const).map((kind) => [kind.charCodeAt(0), kind]),
)

const [VALUE_END, SPACE, DIGIT_0] = [2, 32, 48]

/** A Kafka producer's batch, with its id, epoch and sequence. None is negative, and the id is a safe integer. */
export interface ProducerBatch {
  readonly producerId: number
  readonly epoch: number
  readonly firstSequence: number
  readonly count: number
  readonly isTransactional: boolean
}

/** The end of a transaction. */
export interface TransactionMarker {
  readonly producerId: number
  readonly epoch: number
  readonly isCommit: boolean
}

/** Returns the sequence that comes `count` records after another. */
export function sequenceAfter(sequence: number, count: number): number {
  return (sequence + count) % SEQUENCE_MODULUS
}

/** Returns the properties of a marker. */
export function markerProperties({ epoch, isCommit, producerId }: TransactionMarker): Buffer {
  return Buffer.from(`${PRODUCER_MARK}\u0001${isCommit ? 'c' : 'a'} ${producerId} ${epoch} 0 0\u0002`)
}

/** Writes the producer property (id, epoch, sequence) for each record of a batch. One instance is reused. */
export class ProducerMarkWriter {
  readonly #prefix = new ByteView()
  readonly #target = new ByteView()
  #prefixBytes = 0
  /** The producer id for which the cached `#prefix` was written. */
  #producerId = -1
  #epoch = -1
  #isTransactional = false
  #firstSequence = 0
  #count = 0

  constructor() {
    this.#prefix.of(Buffer.alloc(PRODUCER_MARK_BYTES_MAX))
  }

  begin({ count, epoch, firstSequence, isTransactional, producerId }: ProducerBatch): void {
    this.#firstSequence = firstSequence
    this.#count = count
    if (producerId === this.#producerId && epoch === this.#epoch && isTransactional === this.#isTransactional)
      return
    const text = `${PRODUCER_MARK}\u0001${isTransactional ? 't' : 'p'} ${producerId} ${epoch} `
    this.#prefixBytes = this.#prefix.buffer.write(text, 'latin1')
    this.#producerId = producerId
    this.#epoch = epoch
    this.#isTransactional = isTransactional
  }

  /**
   * Writes the whole property, with the separator after it.
   * @param index of the record in its batch
   * @returns the end of the written bytes
   */
  put(target: Buffer, at: number, index: number): number {
    this.#target.of(target)
    let to = copyBytes(this.#target, at, this.#prefix, 0, this.#prefixBytes)
    to = putDigits(target, to, sequenceAfter(this.#firstSequence, index))
    target[to++] = SPACE
    to = putDigits(target, to, this.#count - index - 1)
    target[to++] = VALUE_END
    return to
  }
}

/** Reads the Kafka producer property (id, epoch, sequence) of one record. One instance is reused. */
export class ProducerMark {
  kind: MarkKind = 'plain'
  producerId = 0
  epoch = 0
  /** The record's own sequence; 0 for a marker. */
  sequence = 0
  /** Number of records after this one in its producer batch. After a crash, the log may lack them. */
  restCount = 0
  #at = 0

  get isMarker(): boolean {
    return this.kind === 'commit' || this.kind === 'abort'
  }

  /** Parses a record's producer mark. Returns false if there is no valid one; this object's fields are then invalid. */
  read(properties: PropertyScan): boolean {
    const index = properties.find(PRODUCER_MARK)
    if (index < 0) return false
    const { buffer } = properties
    const end = properties.valueEnd(index)
    this.#at = properties.valueAt(index)
    const kind = KINDS_BY_LETTER.get(buffer[this.#at++] as number)
    if (kind === undefined) return false
    this.kind = kind
    this.producerId = this.#number(buffer, end)
    this.epoch = this.#number(buffer, end)
    this.sequence = this.#number(buffer, end)
    this.restCount = this.#number(buffer, end)
    return this.#at === end && Math.min(this.producerId, this.epoch, this.sequence, this.restCount) >= 0
  }

  /** Reads a space and digits; -1 if there is something else. */
  #number(buffer: Buffer, end: number): number {
    if (this.#at >= end || buffer[this.#at] !== SPACE) return -1
    const first = this.#at + 1
    let value = 0
    let at = first
    for (; at < end; at++) {
      const digit = (buffer[at] as number) - DIGIT_0
      if (digit < 0 || digit > 9) break
      value = value * 10 + digit
    }
    this.#at = at
    return at > first && value <= Number.MAX_SAFE_INTEGER ? value : -1
  }
}

/** Writes a number from 0 to 2^31 - 1 as decimal digits, and returns the position after them. */
function putDigits(target: Buffer, at: number, value: number): number {
  let end = at + 1
  for (let rest = value | 0; rest >= 10; rest = (rest / 10) | 0) end++
  for (let to = end - 1, rest = value | 0; to >= at; to--, rest = (rest / 10) | 0)
    target[to] = DIGIT_0 + (rest % 10)
  return end
}
