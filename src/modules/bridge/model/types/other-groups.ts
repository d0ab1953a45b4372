import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'

/** Where a record for another broker group is buffered: its outbox, and the copy mark to store with it. */
export interface OutboxPlacement {
  readonly outbox: Topic
  /** The property that identifies the outbox record, so that it is stored only once. Encoded as in the log. */
  readonly systemProperties: string
}

/** A topic that has writable queues only on other broker groups. */
export interface RemoteTopic {
  readonly name: string
  readonly isWritable: boolean
  /** Whether the topic's data must stay on local disks, and is never uploaded by tiering. */
  readonly isLocal: boolean
  readonly bodyBytesMax: number | undefined
  /**
   * Chooses the next record's outbox, creating it if needed. Valid for one record.
   * @param hash chooses the queue
   */
  placementFor(hash: number): OutboxPlacement
}

export type Destination = Topic | RemoteTopic

/** Extends the bridge to the other broker groups of a catalogue. Only a broker in a catalogue loads its code. */
export interface OtherGroups {
  /** Whether other broker groups may have bindings or MQTT sessions too. */
  readonly mayHaveSubscribers: boolean
  /** The other broker groups that have queues of a topic. */
  groupsOf(topic: string): readonly string[]
  /** Returns the topic if publishes to it need an outbox, or else undefined. */
  remoteTopic(topic: string): RemoteTopic | undefined
  /** Waits, if needed, so that a binding added afterwards gets none of the topic's earlier messages. */
  beforeBinding(topic: string): Promise<void> | undefined
  /** Call before a topic gets a subscriber, so that only new messages are copied from other groups. */
  prepare(topic: string): void
  update(topic: string): void
}

/** How far a topic's feed has read the queues on other broker groups. */
export interface RemotePosition {
  /** The time (`QueueEngine.nowMs`) from which a queue without a saved offset is read. */
  readonly sinceMs: number
  /** For each source group: the topic's id there, and the next offsets by queue id. */
  readonly sources: readonly {
    readonly group: string
    readonly id: string
    readonly offsets: readonly number[]
  }[]
}

/** An inbox's record of how much of an outbox it has stored in a topic. */
export interface OutboxReceipt {
  readonly topic: string
  /** The outbox offset after the last stored record. `bornMs` is the latest creation time of the stored records. */
  readonly next: number
  readonly bornMs: number
  /** The offset ranges reserved for a batch that is being written. After a crash, only a part may be stored. */
  readonly planned: readonly { readonly queueId: number; readonly from: number; readonly end: number }[]
}
