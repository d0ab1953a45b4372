import { SHARE_GROUPS } from '../../../base/release.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { IdRanges } from '../../../broker/queues/model/id-ranges.ts'
import { KeyedTable } from '../../../broker/tables/metadata/keyed-table.ts'
import { jsonEntries } from '../../../broker/tables/metadata/table-codec.ts'
import { readInteger } from '../../../protocol/json/json-fields.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'

/** A share group's finished offsets and delivery counts beyond its stored offset. Losing this only repeats records. */
export interface ShareProgress {
  /** The finished offsets, which are never delivered again. */
  readonly done: IdRanges
  /** Failed delivery counts per offset range, as a flat ascending list: `from, end, count, from, ...`. */
  readonly returns: readonly number[]
}

interface Row extends ShareProgress, TopicQueue {
  readonly group: string
}

/** The share group state that `ConsumerOffsets` cannot hold. A group that acknowledges in order needs none. */
export class ShareStates {
  readonly table = new KeyedTable<Row>({
    fileName: 'shareStates.json',
    about: 'acknowledgements and delivery counts of Kafka share groups',
    journalKind: 'H',
    syncsAtOnce: false,
    requires: SHARE_GROUPS,
    topicOf: (_, { topic }) => topic,
    groupOf: (_, { group }) => group,
    codec: jsonEntries<Row>({
      read: (fields) => ({
        group: fields.text('group'),
        topic: fields.text('topic'),
        queueId: fields.integer('queueId'),
        done: fields.list('done', readInteger),
        returns: fields.list('returns', readInteger),
      }),
      write: (row) => ({ ...row }),
    }),
  })

  get(group: string, queue: TopicQueue): ShareProgress | undefined {
    return this.table.get(keyOf(group, queue))
  }

  set(group: string, queue: TopicQueue, { done, returns }: ShareProgress): void {
    const { queueId, topic } = queue
    if (done.length + returns.length === 0) this.forget(group, queue)
    else this.table.set(keyOf(group, queue), { group, topic, queueId, done, returns })
  }

  forget(group: string, queue: TopicQueue): void {
    if (this.table.all.size > 0) this.table.delete(keyOf(group, queue))
  }

  /** Deletes rows with offsets that the log has lost. New records get those offsets, and would be skipped. */
  start(broker: Broker): void {
    const { size } = this.table.all
    for (const [key, { done, queueId, returns, topic }] of this.table.all)
      if (!broker.store.queues.reaches(topic, queueId, Math.max(done.at(-1) ?? 0, returns.at(-2) ?? 0)))
        this.table.delete(key)
    if (this.table.all.size < size) void broker.lifecycle.syncAllTables(0)
  }
}

function keyOf(group: string, { queueId, topic }: TopicQueue): string {
  return `${topic}@${group} ${queueId}`
}
