import { MqError } from '../../base/errors.ts'
import type { PartitionLocation } from '../../protocol/catalogue/partition-map.ts'
import type { Dialect, StoredMessage } from '../../protocol/model/dialect.ts'
import { type Option, text } from '../option.ts'
import type { Dialects } from './dialects.ts'

export const partitionerOption: Option<string | undefined> = text(
  'protocol',
  'choose queues as the producers of this protocol do (default: by message group as rocketmq, else by key as kafka if a broker has its port)',
)

/** The queues that a message can go to. */
export interface QueueRange {
  readonly count: number
  /** Whether all messages with one key choose among the same queues of one broker. */
  readonly keepsKeysTogether: boolean
  /** The topic's Kafka partition layout. Set only if its partitions are spread over several brokers. */
  readonly partitions?: PartitionRange | undefined
}

interface PartitionRange {
  readonly places: readonly PartitionLocation[]
  /** Returns the index of a partition's queue in this range. Undefined if the message cannot go there. */
  indexOf(place: PartitionLocation): number | undefined
}

/** Chooses the queue that a producer would choose, so that a tool does not spread a key over several queues. */
export class Partitioning {
  readonly isProtocolChosen: boolean
  readonly #dialects: Dialects
  readonly #candidates: readonly Dialect[]

  /**
   * @param protocol whose partitioner to use. Default: the first enabled protocol that finds a key in the message
   * @throws MqError invalidParameter
   */
  constructor(dialects: Dialects, protocol: string | undefined) {
    const all = dialects.all.filter(({ partitioner }) => partitioner)
    this.isProtocolChosen = protocol !== undefined
    this.#dialects = dialects
    this.#candidates = all.filter(({ name }) => name === (protocol ?? name))
    if (protocol !== undefined && this.#candidates.length === 0)
      throw new MqError(
        'invalidParameter',
        `--partitioner must be one of ${all.map(({ name }) => name).join(', ')}, got "${protocol.slice(0, 100)}"`,
      )
  }

  /**
   * Returns the index of the queue. Undefined if any will do.
   * @param rangeOf called only for a message with a key
   */
  async indexOf(
    message: StoredMessage,
    rangeOf: () => QueueRange | Promise<QueueRange>,
  ): Promise<number | undefined> {
    for (const dialect of this.#candidates) {
      const hash = dialect.partitioner?.hashOf(message)
      if (hash === undefined || !(await this.#isServed(dialect))) continue
      const index = this.#indexIn(await rangeOf(), dialect, hash)
      if (index !== undefined) return index
    }
    return undefined
  }

  #indexIn(
    { count, keepsKeysTogether, partitions }: QueueRange,
    { numbersPartitions, partitioner }: Dialect,
    hash: number,
  ): number | undefined {
    if (numbersPartitions && partitions) {
      const place = partitions.places[partitioner?.queueOf(hash, partitions.places.length) ?? -1]
      return place && partitions.indexOf(place)
    }
    return count > 0 && (keepsKeysTogether || this.isProtocolChosen || !numbersPartitions)
      ? partitioner?.queueOf(hash, count)
      : undefined
  }

  /** Whether the cluster serves a protocol. Assumed if no broker responds, because partitioning by key is harmless. */
  async #isServed(dialect: Dialect): Promise<boolean> {
    return (
      this.isProtocolChosen ||
      dialect.isAlwaysServed ||
      ((await this.#dialects.served())?.includes(dialect) ?? true)
    )
  }
}
