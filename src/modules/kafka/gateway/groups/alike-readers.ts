import { StackSet } from './stack-set.ts'

/** Stands for the offset of a group that has committed none. */
const NO_OFFSET = -1

/** A member, with its partitions of one topic. */
export interface Reader {
  readonly group: string
  readonly partitions: ReadonlySet<number>
  /** The connection that is taken for that of the member. */
  readonly fetcher: object | undefined
}

/** The readers of one partition. */
class Candidates<Each> {
  readonly #all = new StackSet<Each>()
  readonly #unbound = new StackSet<Each>()
  readonly #unboundByOffset = new Map<number, StackSet<Each>>()
  readonly #offsets = new Map<Each, number>()

  /** @param offset undefined if the reader has a connection */
  add(reader: Each, offset: number | undefined): void {
    this.#all.add(reader)
    if (offset === undefined) return
    const alike = this.#unboundByOffset.get(offset) ?? new StackSet<Each>()
    alike.add(reader)
    this.#unboundByOffset.set(offset, alike)
    this.#unbound.add(reader)
    this.#offsets.set(reader, offset)
  }

  delete(reader: Each): void {
    this.#all.delete(reader)
    const offset = this.#offsets.get(reader)
    if (offset === undefined) return
    this.#offsets.delete(reader)
    this.#unbound.delete(reader)
    const alike = this.#unboundByOffset.get(offset)
    alike?.delete(reader)
    if (alike?.newest === undefined) this.#unboundByOffset.delete(offset)
  }

  /** A member begins at the offset of its group, if there is one. */
  bestFor(fetchOffset: number): Each | undefined {
    const fitting = this.#unboundByOffset.get(fetchOffset) ?? this.#unboundByOffset.get(NO_OFFSET)
    return (fitting ?? this.#unbound).newest ?? this.#all.newest
  }
}

/**
 * The readers of a topic that have one client id and IP address. There can be thousands, because all clients of
 * librdkafka have the same id by default. A reader must not change between `add` and `delete`.
 */
export class AlikeReaders<Each extends Reader> {
  readonly #readers = new Set<Each>()
  /** Only for partitions that were asked for. A connection asks for one, however many it reads. */
  readonly #byPartition = new Map<number, Candidates<Each>>()
  readonly #offsetOf: (group: string, partition: number) => number | undefined

  constructor(offsetOf: (group: string, partition: number) => number | undefined) {
    this.#offsetOf = offsetOf
  }

  get isEmpty(): boolean {
    return this.#readers.size === 0
  }

  add(reader: Each): void {
    this.#readers.add(reader)
    for (const partition of reader.partitions) this.#offer(reader, partition)
  }

  delete(reader: Each): void {
    this.#readers.delete(reader)
    for (const partition of reader.partitions) this.#byPartition.get(partition)?.delete(reader)
  }

  /** The reader that has most likely sent a fetch. It has a connection already only if all others have one. */
  bestFor(partition: number, fetchOffset: number): Each | undefined {
    if (!this.#byPartition.has(partition)) {
      this.#byPartition.set(partition, new Candidates())
      for (const reader of this.#readers) if (reader.partitions.has(partition)) this.#offer(reader, partition)
    }
    return this.#byPartition.get(partition)?.bestFor(fetchOffset)
  }

  #offer(reader: Each, partition: number): void {
    const candidates = this.#byPartition.get(partition)
    candidates?.add(
      reader,
      reader.fetcher ? undefined : (this.#offsetOf(reader.group, partition) ?? NO_OFFSET),
    )
  }
}
