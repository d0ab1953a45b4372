import { parseSequence, SEQUENCE } from '../../protocol/message/sequence-mark.ts'

/** The part of a message that an audit reads. */
export interface AuditedMessage {
  readonly queueOffset: number
  readonly properties: ReadonlyMap<string, string>
}

/** Consecutive whole numbers. Both ends are included. */
export interface NumberRange {
  readonly first: number
  readonly last: number
}

/** Audit result for one producer and one queue. */
export interface SequenceReport {
  readonly producer: string
  /** Number of stored messages, without duplicates. */
  readonly stored: number
  /** The highest sequence number that the producer is known to have used. */
  readonly last: number
  /** Messages that were acknowledged, but are not stored. */
  readonly lost: readonly NumberRange[]
  /** Messages that are not stored, and were not acknowledged as far as is known. */
  readonly missing: readonly NumberRange[]
  /** Numbers that are stored more than once. */
  readonly duplicated: readonly number[]
  /** Number of stored messages before the consumer group's offset. */
  readonly consumed: number
}

/**
 * Checks one queue for lost and duplicated messages of `SequencedProducer`. Add all messages of the
 * queue in order, then call `report`.
 */
export class LossAudit {
  readonly #sequences = new Map<string, SequenceAudit>()
  readonly #isWhole: boolean
  readonly #consumedTo: number

  /**
   * @param isWhole whether the queue still has its first messages. If retention has deleted some,
   *   each sequence starts at the first stored number.
   * @param consumedTo offset of the group for `consumed`. Default: 0.
   */
  constructor({ isWhole, consumedTo = 0 }: { isWhole: boolean; consumedTo?: number }) {
    this.#isWhole = isWhole
    this.#consumedTo = consumedTo
  }

  add({ properties, queueOffset }: AuditedMessage): void {
    const mark = parseSequence(properties.get(SEQUENCE) ?? '')
    if (!mark) return
    const { producer } = mark
    const sequence = this.#sequences.get(producer) ?? new SequenceAudit(this.#isWhole ? 1 : mark.number)
    this.#sequences.set(producer, sequence)
    sequence.add(mark, queueOffset < this.#consumedTo)
  }

  report(): SequenceReport[] {
    return [...this.#sequences].map(([producer, sequence]) => ({ producer, ...sequence.report() }))
  }
}

/** Checks one producer's sequence numbers in one queue. They arrive almost in order, so few gaps are open at a time. */
class SequenceAudit {
  readonly #firstNumber: number
  /** One more than the highest stored sequence number. */
  #next: number
  #settledUpTo: number
  #stored = 0
  #consumed = 0
  /** Sequence numbers below `#next` that are not stored. */
  readonly #absentNumbers = new Set<number>()
  readonly #failedNumbers = new Set<number>()
  readonly #duplicated = new Set<number>()

  constructor(first: number) {
    this.#firstNumber = first
    this.#next = first
    this.#settledUpTo = first - 1
  }

  add(mark: { number: number; settled: number; unsure: readonly number[] }, isConsumed: boolean): void {
    const { number, settled, unsure } = mark
    this.#settledUpTo = Math.max(this.#settledUpTo, settled)
    for (const each of unsure) this.#failedNumbers.add(each)
    if (number < this.#firstNumber) return
    if (number < this.#next && !this.#absentNumbers.delete(number)) {
      this.#duplicated.add(number)
      return
    }
    for (; this.#next < number; this.#next++) this.#absentNumbers.add(this.#next)
    this.#next = Math.max(this.#next, number + 1)
    this.#stored++
    if (isConsumed) this.#consumed++
  }

  report(): Omit<SequenceReport, 'producer'> {
    const last = Math.max(this.#next - 1, this.#settledUpTo)
    const absent = [...this.#absentNumbers]
    for (let number = this.#next; number <= last; number++) absent.push(number)
    const isLost = (number: number): boolean =>
      number <= this.#settledUpTo && !this.#failedNumbers.has(number)
    return {
      stored: this.#stored,
      last,
      lost: rangesOf(absent.filter(isLost)),
      missing: rangesOf(absent.filter((number) => !isLost(number))),
      duplicated: [...this.#duplicated].sort((one, other) => one - other),
      consumed: this.#consumed,
    }
  }
}

function rangesOf(numbers: readonly number[]): NumberRange[] {
  const ranges: { first: number; last: number }[] = []
  for (const number of [...numbers].sort((one, other) => one - other)) {
    const current = ranges.at(-1)
    if (current && current.last === number - 1) current.last = number
    else ranges.push({ first: number, last: number })
  }
  return ranges
}
