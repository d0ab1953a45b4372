import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { ConsumerOffsets, GroupTopicState } from '../../../../broker/topics/offsets/consumer-offsets.ts'
import { type Reader, SameClientReaders } from './same-client-readers.ts'

/** The fields of a fetching client's connection that `FetchingGroups` needs. */
interface FetchConnection {
  readonly remote: { readonly host: string }
  readonly isClosed: boolean
}

/** One of the partitions that a client fetches, identified by its local queue id. */
interface FetchPosition {
  readonly partition: number
  readonly fetchOffset: number
}

interface Assignment {
  readonly group: string
  readonly clientId: string
  readonly ip: string
  /** The member's queue ids, keyed by stored topic name. */
  readonly partitions: ReadonlyMap<string, ReadonlySet<number>>
}

interface TopicReader extends Reader {
  /** The IP address and client id, joined by `clientKeyOf`. */
  readonly client: string
  readonly topic: string
  fetcher: FetchConnection | undefined
}

/**
 * Infers the consumer group of a fetch, for statistics and quotas. A fetch does not name its group, and uses another
 * connection than heartbeats do. So this picks the group that assigned the partition to a member with the same client
 * id and IP address. The cost does not depend on the number of groups.
 */
export class FetchingGroups {
  readonly #offsets: Pick<ConsumerOffsets, 'find'>
  /** The group members by client key (IP address and client id), then by the topic that they read. */
  readonly #byClient = new Map<string, Map<string, SameClientReaders<TopicReader>>>()
  readonly #byMember = new WeakMap<object, Map<string, TopicReader>>()
  readonly #byFetcher = new WeakMap<FetchConnection, Map<string, TopicReader>>()

  constructor(offsets: Pick<ConsumerOffsets, 'find'>) {
    this.#offsets = offsets
  }

  /** Returns the offsets of the group for which a client fetches; undefined if no group fits. */
  find(
    { clientId, connection }: { readonly clientId: string; readonly connection: FetchConnection },
    topic: Topic,
    { fetchOffset, partition }: FetchPosition,
  ): GroupTopicState | undefined {
    const { name } = topic
    const bound = this.#byFetcher.get(connection)?.get(name)
    if (bound?.partitions.has(partition)) return this.#offsets.find(bound.group, name)
    const alike = this.#byClient.get(clientKeyOf(connection.remote.host, clientId))?.get(name)
    const exists = partition >= 0 && partition < Math.max(topic.readQueueNums, topic.config.writeQueueNums)
    const best = exists ? alike?.bestFor(partition, fetchOffset) : undefined
    if (best && !best.fetcher && !connection.isClosed) {
      if (bound) this.#bindFetchConnection(bound, undefined)
      this.#bindFetchConnection(best, connection)
      return this.#offsets.find(best.group, name)
    }
    // Prefer the member already matched to this connection, because it can still fetch a partition that it has lost.
    const reader = bound ?? best
    return reader && this.#offsets.find(reader.group, name)
  }

  /** Whether a connection is matched to the member that is assigned a queue. If not, `find` has only guessed. */
  isMatched(connection: FetchConnection, topic: string, queueId: number): boolean {
    return this.#byFetcher.get(connection)?.get(topic)?.partitions.has(queueId) === true
  }

  /** Replaces a member's partitions. Its known fetch connections are kept for the topics that it still reads. */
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

  connectionClosed(connection: FetchConnection): void {
    for (const reader of this.#byFetcher.get(connection)?.values() ?? [])
      this.#bindFetchConnection(reader, undefined)
  }

  #bindFetchConnection(reader: TopicReader, fetcher: FetchConnection | undefined): void {
    this.#delete(reader)
    reader.fetcher = fetcher
    this.#add(reader)
  }

  #add(reader: TopicReader): void {
    const { client, fetcher, topic } = reader
    const byTopic = this.#byClient.get(client) ?? new Map<string, SameClientReaders<TopicReader>>()
    const alike =
      byTopic.get(topic) ??
      new SameClientReaders<TopicReader>((group, partition) =>
        this.#offsets.find(group, topic)?.get(partition),
      )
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
