import { LossAudit, type NumberRange, type SequenceReport } from '../../client/index.ts'
import type { Cluster } from '../cluster/cluster.ts'
import {
  findBlockedQueues,
  hasReachedTransaction,
  MESSAGES_OMITTED_TEXT,
  warnOfBlockedQueues,
} from '../groups/blocked-queues.ts'
import { assertGroupExists } from '../groups/group-progress.ts'
import { type QueueReader, readersOf } from '../groups/queue-reader.ts'
import { required, text } from '../option.ts'
import { type Row, table, type Verb, verb } from '../verb.ts'

/** How many messages the audit pulls per request. */
const COUNT_MAX = 32

const auditVerb = verb('', 'audit', {
  about: 'check numbered messages for loss',
  empty: ({ topic }) => `Topic ${topic} has no numbered messages.`,
  options: {
    topic: required('topic', 'name of the topic'),
    group: text('group', 'add what this group has consumed'),
  },
  positional: ['topic'],
  async run({ cluster, progress, signal, warn }, { topic, group }) {
    if (group !== undefined) await assertGroupExists(cluster, group, {})
    const readers = await readersOf(cluster, topic, { from: 'begin' })
    const rows: Row[] = []
    for (const [done, reader] of readers.entries()) {
      for (const report of await auditQueue(cluster, reader, { group, signal }))
        rows.push(rowOf(reader, report))
      progress(done + 1, readers.length, 'queues')
    }
    warnOfBlockedQueues(
      { warn },
      (await findBlockedQueues({ cluster, warn }, readers)).filter(hasReachedTransaction),
      MESSAGES_OMITTED_TEXT,
    )
    const columns = ['broker', 'queue', 'producer', 'last', 'stored', 'lost', 'missing', 'duplicated']
    const lost = rows.filter((row) => row.lost !== '').length
    if (rows.length === 0)
      return {
        ...table(rows),
        failure: 'messages without numbers cannot be checked. Send them with client.sequencedProducer()',
      }
    return {
      ...table(rows, group === undefined ? columns : [...columns, 'consumed']),
      failure:
        lost > 0 ? `acknowledged messages are lost in ${lost} of these rows: see the column lost` : undefined,
    }
  },
})

export const auditVerbs: readonly Verb[] = [auditVerb]

/** Reads a queue up to its end at the start of the audit. */
async function auditQueue(
  cluster: Cluster,
  reader: QueueReader,
  { group, signal }: { group: string | undefined; signal: AbortSignal },
): Promise<SequenceReport[]> {
  const { admin } = cluster.client
  const end = await admin.maxOffset(reader.queue)
  const consumedTo = group === undefined ? 0 : ((await admin.committedOffset(group, reader.queue)) ?? 0)
  const sequences = new LossAudit({ isWhole: reader.offset === 0, consumedTo })
  while (reader.offset < end) {
    signal.throwIfAborted()
    const messages = await reader.next(COUNT_MAX)
    if (messages.length === 0) break
    for (const message of messages) sequences.add(message)
  }
  return sequences.report()
}

function rowOf({ queue }: QueueReader, report: SequenceReport): Row {
  const { consumed, duplicated, last, lost, missing, producer, stored } = report
  return {
    broker: queue.brokerName,
    queue: queue.queueId,
    producer,
    last,
    stored,
    lost: rangesText(lost),
    missing: rangesText(missing),
    duplicated: duplicated.join(),
    consumed,
  }
}

/** Formats number ranges, such as `3,7-9`. */
function rangesText(ranges: readonly NumberRange[]): string {
  return ranges.map(({ first, last }) => (first === last ? String(first) : `${first}-${last}`)).join()
}
