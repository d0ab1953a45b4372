import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import { QueueWatches } from '../../../../broker/topics/view/queue-watches.ts'
import { isOrdinaryTopic } from '../../../../protocol/model/names.ts'
import { HeldRecords } from '../records/held-records.ts'
import { ROUTED_EVERYWHERE, routedAt } from '../records/message-origin.ts'
import { RecordReader } from '../records/record-reader.ts'
import { RecordWriter } from '../records/record-writer.ts'
import type { BridgeParts, TopicSpread } from '../types/bridge-parts.ts'
import type { Destination, OtherGroups } from '../types/other-groups.ts'
import { HostTopics } from './host-topics.ts'

/** What streams, feeds and delays share. A broker that uses none of them creates no buffers. */
export class TopicAccess {
  readonly parts: BridgeParts
  readonly hostTopics: HostTopics
  readonly held: HeldRecords
  others: OtherGroups | undefined
  /** Undefined without NameServers. */
  spread: TopicSpread | undefined
  #reader: RecordReader | undefined
  #writer: RecordWriter | undefined
  #watches: QueueWatches | undefined

  constructor(parts: BridgeParts) {
    this.parts = parts
    this.hostTopics = new HostTopics(parts)
    this.held = new HeldRecords(parts, (topic, { bornMs, content, queueId }) =>
      this.writer.append(topic, queueId, content, bornMs),
    )
  }

  /** Finds a topic that messages may cross to and from. Those of the broker, of groups and of streams have other permissions. */
  ordinary(name: string): Topic | undefined {
    const topic = this.parts.topics.get(name)
    return topic && isOrdinaryTopic(topic) ? topic : undefined
  }

  /** Like `ordinary`, for the topics of all groups. */
  destination(name: string): Destination | undefined {
    return this.others?.remote(name) ?? this.ordinary(name)
  }

  /** The value of `ROUTED_MARK` for a message that the audiences of this group get directly. */
  get mark(): string {
    return this.others?.haveAudiences ? routedAt(this.parts.settings.brokerName) : ROUTED_EVERYWHERE
  }

  get reader(): RecordReader {
    this.#reader ??= new RecordReader(this.parts.hosts.formats)
    return this.#reader
  }

  get writer(): RecordWriter {
    this.#writer ??= new RecordWriter(this.parts, this.held)
    return this.#writer
  }

  get watches(): QueueWatches {
    this.#watches ??= new QueueWatches(this.parts)
    return this.#watches
  }
}
