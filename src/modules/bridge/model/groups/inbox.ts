import { MqError } from '../../../../base/errors.ts'
import { QUEUES_FORMAT_FEATURE } from '../../../../broker/queues/journal/queue-topic.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import { RecordScan } from '../../../../protocol/message/record-scan.ts'
import type { OutboxBatch } from '../../../../protocol/peer/copy-calls.ts'
import { contentIn } from '../records/stored-records.ts'
import type { OutboxReceipt } from '../types/other-groups.ts'
import type { GroupParts } from './group-parts.ts'
import { completeReceipt, newCopies, type RecordCopy } from './receipts.ts'
import { UnjournaledInbox } from './unjournaled-inbox.ts'

/**
 * Stores each record from another group's outbox exactly once. It writes a receipt with the planned offsets, the
 * records, and a final receipt. After a crash in between, the copy marks at those offsets show how many are stored.
 */
export class Inbox {
  readonly #parts: GroupParts
  readonly #unjournaled: UnjournaledInbox

  constructor(parts: GroupParts) {
    this.#parts = parts
    this.#unjournaled = new UnjournaledInbox(parts)
  }

  async store({ id, outbox, records, topic: name }: OutboxBatch): Promise<void> {
    const { access, directory, engine, receipts, settings, store } = this.#parts
    const topic = directory.local(name, id)
    if (!topic) throw new MqError('topicNotExist', `topic ${name} has no queues on ${settings.brokerName}`)
    const hasJournal = store.features.allows(QUEUES_FORMAT_FEATURE)
    engine.checkServing(hasJournal)
    if (this.#unjournaled.busy.has(outbox))
      throw new MqError('busy', 'another batch of this outbox is under way')
    if (!hasJournal) return this.#unjournaled.store(topic, outbox, records)
    const known = receipts.all.get(outbox)
    let receipt = known ??
      this.#unjournaled.receipts.get(outbox) ?? { topic: name, next: 0, bornMs: 0, planned: [] }
    if (receipt.planned.length > 0) {
      // Commit a new journal entry first, because that makes all earlier records readable.
      engine.checkPublish(0)
      await engine.stored()
      receipt = await completeReceipt(this.#parts, topic, outbox, receipt)
    }
    if (receipts.all.get(outbox) !== known)
      throw new MqError('busy', 'another batch of this outbox came first')
    this.#append(topic, outbox, receipt, records)
    await engine.stored(access.writer.demandForDuplicate(topic))
  }

  /** Drops the receipts of deleted topics. */
  dropStaleReceipts(): void {
    const { receipts, topics } = this.#parts
    for (const [outbox, { topic }] of receipts.all) if (!topics.get(topic)) receipts.delete(outbox)
    for (const [outbox, { topic }] of this.#unjournaled.receipts)
      if (!topics.get(topic)) this.#unjournaled.receipts.delete(outbox)
  }

  #append(topic: Topic, outbox: string, receipt: OutboxReceipt, records: Buffer): void {
    const { access, engine, receipts } = this.#parts
    const copies = newCopies(this.#parts, records, receipt, topic)
    const record = new RecordScan()
    let { bornMs, next } = receipt
    access.held.check(topic)
    engine.checkPublish(0)
    receipts.set(outbox, { ...receipt, planned: this.#plannedRangesFor(copies, topic) })
    engine.seal()
    try {
      for (const { at, queueId } of copies) {
        record.readChecked(records, at)
        access.writer.append(topic, queueId, contentIn(record), record.bornTimestampMs)
        next = record.queueOffset + 1
        bornMs = Math.max(bornMs, record.bornTimestampMs)
      }
    } finally {
      receipts.set(outbox, { ...receipt, next, bornMs, planned: [] })
    }
  }

  #plannedRangesFor(copies: readonly RecordCopy[], { queues }: Topic): OutboxReceipt['planned'] {
    const { access, store } = this.#parts
    const counts = new Map<number, number>()
    for (const { queueId } of copies) counts.set(queueId, (counts.get(queueId) ?? 0) + 1)
    return Array.from(counts, ([queueId, count]) => {
      const from = access.held.nextOffsetOf(store.queues.queue(queues, queueId))
      return { queueId, from, end: from + count }
    })
  }
}
