import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import { QueueWatches } from '../../../../broker/topics/view/queue-watches.ts'
import { isOrdinaryTopic } from '../../../../protocol/model/names.ts'
import { HeldRecords } from '../records/held-records.ts'
import { ROUTED_EVERYWHERE, routedAt } from '../records/message-origin.ts'
import { RecordReader } from '../records/record-reader.ts'
import { RecordWriter } from '../records/record-writer.ts'
import type { BridgeParts, RemoteQueueLookup } from '../types/bridge-parts.ts'
import type { Destination, OtherGroups } from '../types/other-groups.ts'
import { VhostTopics } from './vhost-topics.ts'

/** Topic access shared by streams, feeds and delayed messages. Its buffers are only created on first use. */
export class TopicAccess {
  readonly parts: BridgeParts
  readonly vhostTopics: VhostTopics
  readonly held: HeldRecords
  others: OtherGroups | undefined
  /** Finds topic queues on other brokers. Undefined without NameServers. */
  spread: RemoteQueueLookup | undefined
  #reader: RecordReader | undefined
  #writer: RecordWriter | undefined
  #watches: QueueWatches | undefined

  constructor(parts: BridgeParts) {
    this.parts = parts
    this.vhostTopics = new VhostTopics(parts)
    this.held = new HeldRecords(parts, (topic, { bornMs, content, queueId }) =>
      this.writer.append(topic, queueId, content, bornMs),
    )
  }

  /** Finds a local topic that the bridge may use: no system, group or stream topic, whose permissions differ. */
  ordinaryTopic(name: string): Topic | undefined {
    const topic = this.parts.topics.get(name)
    return topic && isOrdinaryTopic(topic) ? topic : undefined
  }

  /** Like `ordinaryTopic`, but also finds topics on other broker groups. */
  destination(name: string): Destination | undefined {
    return this.others?.remoteTopic(name) ?? this.ordinaryTopic(name)
  }

  settingsOf(name: string): ReadonlyMap<string, string> {
    const { definitions, policies } = this.parts
    return (this.ordinaryTopic(name) ? policies.of(name) : definitions.topic(name)).configs
  }

  /** Counts a name that has no exact form in another protocol. @param effect what happens to the message */
  reportUnmapped(name: string, effect: string): undefined {
    this.parts.sessions.totals.unmappedNames++
    this.parts.log.warn({ name: name.slice(0, 200) }, `a name has no form in another protocol: ${effect}`)
  }

  /** The `ROUTED_MARK` that keeps feeds from repeating a message that this group has already routed directly. */
  get mark(): string {
    return this.others?.mayHaveSubscribers ? routedAt(this.parts.settings.brokerName) : ROUTED_EVERYWHERE
  }

  get reader(): RecordReader {
    this.#reader ??= new RecordReader(this.parts.vhosts.formats)
    return this.#reader
  }

  get writer(): RecordWriter {
    this.#writer ??= new RecordWriter(this.parts, this.held, (key) =>
      this.reportUnmapped(key, 'its record has no tag'),
    )
    return this.#writer
  }

  get watches(): QueueWatches {
    this.#watches ??= new QueueWatches(this.parts)
    return this.#watches
  }
}
