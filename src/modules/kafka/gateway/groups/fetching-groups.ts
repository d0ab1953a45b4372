import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { ConsumerOffsets, GroupTopicState } from '../../../../broker/topics/offsets/consumer-offsets.ts'
import { AlikeReaders, type Reader } from './alike-readers.ts'

/** What this class needs of a connection. */
interface Fetcher {
  readonly remote: { readonly host: string }
  readonly isClosed: boolean
}

/** One of the partitions that a client fetches. In this file, partitions have the ids of their local queues. */
interface Position {
  readonly partition: number
  readonly fetchOffset: number
}

interface Assignment {
  readonly group: string
  readonly clientId: string
  readonly ip: string
  /** By the stored name of their topic. */
  readonly partitions: ReadonlyMap<string, ReadonlySet<number>>
}

interface TopicReader extends Reader {
  /** See `clientKeyOf`. */
  readonly client: string
  readonly topic: string
  fetcher: Fetcher | undefined
}

/**
 * Finds the group for which a client fetches, for statistics and quotas. A fetch does not name it, and comes on
 * another connection than the member's heartbeats. So it is the group that has assigned the partition to a member
 * with the same client id and IP address. The cost of a fetch does not depend on the number of groups.
 */
export class FetchingGroups {
  readonly #offsets: Pick<ConsumerOffsets, 'find'>
  /** The inner maps are by topic. */
  readonly #byClient = new Map<string, Map<string, AlikeReaders<TopicReader>>>()
  readonly #byMember = new WeakMap<object, Map<string, TopicReader>>()
  readonly #byFetcher = new WeakMap<Fetcher, Map<string, TopicReader>>()

  constructor(offsets: Pick<ConsumerOffsets, 'find'>) {
    this.#offsets = offsets
  }

  /** @returns undefined if no group fits */
  find(
    { clientId, connection }: { readonly clientId: string; readonly connection: Fetcher },
    topic: Topic,
    { fetchOffset, partition }: Position,
  ): GroupTopicState | undefined {
    const { name } = topic
    const bound = this.#byFetcher.get(connection)?.get(name)
    if (bound?.partitions.has(partition)) return this.#offsets.find(bound.group, name)
    const alike = this.#byClient.get(clientKeyOf(connection.remote.host, clientId))?.get(name)
    const exists = partition >= 0 && partition < Math.max(topic.readQueueNums, topic.config.writeQueueNums)
    const best = exists ? alike?.bestFor(partition, fetchOffset) : undefined
    if (best && !best.fetcher && !connection.isClosed) {
      if (bound) this.#bind(bound, undefined)
      this.#bind(best, connection)
      return this.#offsets.find(best.group, name)
    }
    // a member can fetch a partition that it has just lost
    const reader = bound ?? best
    return reader && this.#offsets.find(reader.group, name)
  }

  /** Replaces the partitions of a member. It keeps its connection for the topics that it still reads. */
  assigned(member: object, { clientId, group, ip, partitions: byTopic }: Assignment): void {
    const client = clientKeyOf(ip, clientId)
    const before = this.#byMember.get(member)
    this.left(member)
    const readers = new Map<string, TopicReader>()
    for (const [topic, partitions] of byTopic) {
      const former = before?.get(topic)
      const fetcher = former?.client === client ? former.fetcher : undefined
      const reader = { client, group, topic, partitions, fetcher }
      readers.set(topic, reader)
      this.#add(reader)
    }
    this.#byMember.set(member, readers)
  }

  left(member: object): void {
    for (const reader of this.#byMember.get(member)?.values() ?? []) this.#delete(reader)
    this.#byMember.delete(member)
  }

  connectionClosed(connection: Fetcher): void {
    for (const reader of this.#byFetcher.get(connection)?.values() ?? []) this.#bind(reader, undefined)
  }

  #bind(reader: TopicReader, fetcher: Fetcher | undefined): void {
    this.#delete(reader)
    reader.fetcher = fetcher
    this.#add(reader)
  }

  #add(reader: TopicReader): void {
    const { client, fetcher, topic } = reader
    const byTopic = this.#byClient.get(client) ?? new Map<string, AlikeReaders<TopicReader>>()
    const alike =
      byTopic.get(topic) ??
      new AlikeReaders<TopicReader>((group, partition) => this.#offsets.find(group, topic)?.get(partition))
    alike.add(reader)
    this.#byClient.set(client, byTopic.set(topic, alike))
    if (!fetcher) return
    const bound = this.#byFetcher.get(fetcher) ?? new Map<string, TopicReader>()
    this.#byFetcher.set(fetcher, bound.set(topic, reader))
  }

  #delete(reader: TopicReader): void {
    const { client, fetcher, topic } = reader
    const byTopic = this.#byClient.get(client)
    const alike = byTopic?.get(topic)
    alike?.delete(reader)
    if (alike?.isEmpty) byTopic?.delete(topic)
    if (byTopic?.size === 0) this.#byClient.delete(client)
    if (fetcher) this.#byFetcher.get(fetcher)?.delete(topic)
  }
}

function clientKeyOf(ip: string, clientId: string): string {
  return `${ip} ${clientId}`
}
