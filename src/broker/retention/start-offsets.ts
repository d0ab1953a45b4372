import { readInteger } from '../../protocol/json/json-fields.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { KeyedTable } from '../tables/metadata/keyed-table.ts'
import { jsonEntries } from '../tables/metadata/table-codec.ts'

/** The offsets before which records count as deleted, although the store may still have them. */
export class StartOffsets {
  /** The start offsets, by topic and queue id. */
  readonly table = new KeyedTable<ReadonlyMap<number, number>>({
    fileName: 'startOffsets.json',
    about: 'offsets at which queues begin after a deletion of records',
    journalKind: 'S',
    syncsAtOnce: false,
    topicOf: 'key',
    codec: jsonEntries({
      read: (fields) => fields.numberedTable('offsets', readInteger),
      write: (offsets) => ({ offsets: new Map([...offsets].map(([id, offset]) => [String(id), offset])) }),
    }),
  })

  of({ queueId, topic }: TopicQueue): number {
    return this.table.get(topic)?.get(queueId) ?? 0
  }

  /** Replaces the offsets of some queues. */
  set(topic: string, offsets: ReadonlyMap<number, number>): void {
    if (offsets.size > 0) this.table.set(topic, new Map([...(this.table.get(topic) ?? []), ...offsets]))
  }

  /** Like `set`, but never lowers an offset. */
  raise(topic: string, offsets: ReadonlyMap<number, number>): void {
    this.set(topic, new Map([...offsets].filter(([queueId, offset]) => offset > this.of({ topic, queueId }))))
  }
}
