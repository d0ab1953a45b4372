import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'

/** The place of a record that waits for another group. */
export interface OutboxSlot {
  readonly outbox: Topic
  /** In the format of the log. */
  readonly systemProperties: string
}

/** A topic that has writable queues only on other groups. */
export interface RemoteTopic {
  readonly name: string
  readonly isWritable: boolean
  /** See `TopicPolicy`. */
  readonly isLocal: boolean
  readonly bodyBytesMax: number | undefined
  /**
   * Creates the outbox if necessary. The result is valid until the next record.
   * @param hash chooses the queue
   */
  slotFor(hash: number): OutboxSlot
}

export type Destination = Topic | RemoteTopic

/** Extends the bridge to the other groups of a catalogue. Only a joined broker loads its code. */
export interface OtherGroups {
  /** Whether other groups may have bindings or sessions too. */
  readonly haveAudiences: boolean
  /** The other groups with queues of a topic. */
  groupsOf(topic: string): readonly string[]
  /** Undefined unless publishes need an outbox. */
  remote(topic: string): RemoteTopic | undefined
  /** A binding that follows this gets no message that precedes it. */
  beforeBinding(topic: string): Promise<void> | undefined
  /** As in `TopicFeeds`. */
  prepare(topic: string): void
  update(topic: string): void
}

/** How far the feed of a topic has read other groups. */
export interface RemotePosition {
  /** `QueueEngine.nowMs` from which a queue without an offset is read. */
  readonly sinceMs: number
  /** With the id of the topic at that group, and the offsets by queue id. */
  readonly sources: readonly {
    readonly group: string
    readonly id: string
    readonly offsets: readonly number[]
  }[]
}

/** What a topic has got from an outbox. */
export interface Receipt {
  readonly topic: string
  /** The offset in the outbox after the last record, and the latest born time. */
  readonly next: number
  readonly bornMs: number
  /** The places of further records, of which a crash may have left a part. */
  readonly planned: readonly { readonly queueId: number; readonly from: number; readonly end: number }[]
}
