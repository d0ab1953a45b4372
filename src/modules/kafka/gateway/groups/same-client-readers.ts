import { StackSet } from './stack-set.ts'

/** The placeholder offset of a consumer group that has committed none. */
const NO_OFFSET = -1

/** A consumer group member, with its assigned partitions of one topic. */
export interface Reader {
  readonly group: string
  readonly partitions: ReadonlySet<number>
  /** The fetch connection that is assumed to belong to this member. */
  readonly fetcher: object | undefined
}

/** The members that could be the sender of a fetch for one partition. */
class FetchCandidates<Each> {
  readonly #all = new StackSet<Each>()
  readonly #withoutFetcher = new StackSet<Each>()
  readonly #unboundByOffset = new Map<number, StackSet<Each>>()
  readonly #offsets = new Map<Each, number>()

  /** Adds a member. @param offset its group's committed offset; undefined if it already has a fetch connection */
  add(reader: Each, offset: number | undefined): void {
    this.#all.add(reader)
    if (offset === undefined) return
    const alike = this.#unboundByOffset.get(offset) ?? new StackSet<Each>()
    alike.add(reader)
    this.#unboundByOffset.set(offset, alike)
    this.#withoutFetcher.add(reader)
    this.#offsets.set(reader, offset)
  }

  delete(reader: Each): void {
    this.#all.delete(reader)
    const offset = this.#offsets.get(reader)
    if (offset === undefined) return
    this.#offsets.delete(reader)
    this.#withoutFetcher.delete(reader)
    const alike = this.#unboundByOffset.get(offset)
    alike?.delete(reader)
    if (alike?.newest === undefined) this.#unboundByOffset.delete(offset)
  }

  /** Picks the likeliest member. A member's first fetch is at its group's committed offset, if there is one. */
  bestFor(fetchOffset: number): Each | undefined {
    const fitting = this.#unboundByOffset.get(fetchOffset) ?? this.#unboundByOffset.get(NO_OFFSET)
    return (fitting ?? this.#withoutFetcher).newest ?? this.#all.newest
  }
}

/**
 * The members that read a topic with the same client id and IP address. There can be thousands, because all librdkafka
 * clients have the same id by default. A reader must not change between `add` and `delete`.
 */
export class SameClientReaders<Each extends Reader> {
  readonly #readers = new Set<Each>()
  /** The candidate members by partition. Built lazily, because a fetch connection looks up only one partition. */
  readonly #byPartition = new Map<number, FetchCandidates<Each>>()
  readonly #offsetOf: (group: string, partition: number) => number | undefined

  constructor(offsetOf: (group: string, partition: number) => number | undefined) {
    this.#offsetOf = offsetOf
  }

  get isEmpty(): boolean {
    return this.#readers.size === 0
  }

  add(reader: Each): void {
    this.#readers.add(reader)
    for (const partition of reader.partitions) this.#addCandidate(reader, partition)
  }

  delete(reader: Each): void {
    this.#readers.delete(reader)
    for (const partition of reader.partitions) this.#byPartition.get(partition)?.delete(reader)
  }

  /** The member that most likely sent a fetch. Members without a known fetch connection are preferred. */
  bestFor(partition: number, fetchOffset: number): Each | undefined {
    if (!this.#byPartition.has(partition)) {
      this.#byPartition.set(partition, new FetchCandidates())
      for (const reader of this.#readers)
        if (reader.partitions.has(partition)) this.#addCandidate(reader, partition)
    }
    return this.#byPartition.get(partition)?.bestFor(fetchOffset)
  }

  #addCandidate(reader: Each, partition: number): void {
    const candidates = this.#byPartition.get(partition)
    candidates?.add(
      reader,
      reader.fetcher ? undefined : (this.#offsetOf(reader.group, partition) ?? NO_OFFSET),
    )
  }
}
