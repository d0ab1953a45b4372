import { MqError } from '../../../../base/errors.ts'
import { waitUntil } from '../../../../base/wait-until.ts'
import { RecordSender } from '../../../../broker/send/record-sender.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import { RecordScan, recordsIn } from '../../../../protocol/message/record-scan.ts'
import type { AppendOutcome } from '../../../../store/append/pending-appends.ts'
import { contentIn } from '../records/stored-records.ts'
import type { Receipt } from '../types/other-groups.ts'
import { HOLD_MS, makeDurable } from './copying.ts'
import type { GroupParts } from './group-parts.ts'
import { completed, newCopies } from './receipts.ts'

/** How far the clock of an outbox may be ahead of this broker's. */
const AHEAD_MS_MAX = 60_000

/**
 * The `Inbox` of a group that cannot have a journal, because of a RocketMQ slave. It keeps its receipts in memory.
 * After a start or a failure, it searches the topic for marks.
 */
export class PlainInbox {
  readonly receipts = new Map<string, Receipt>()
  /** The outboxes with a batch under way. */
  readonly busy = new Set<string>()
  readonly #parts: GroupParts
  readonly #sender: RecordSender

  constructor(parts: GroupParts) {
    this.#parts = parts
    this.#sender = new RecordSender(parts)
  }

  async store(topic: Topic, outbox: string, records: Buffer): Promise<void> {
    const { confirmations, policies } = this.#parts
    const known = this.receipts.get(outbox)
    this.receipts.delete(outbox)
    this.busy.add(outbox)
    try {
      const receipt = await this.#append(
        topic,
        known ?? (await this.#search(topic, outbox, records)),
        records,
      )
      await makeDurable(this.#parts, confirmations.copiesFor(policies.of(topic.name).copiesMin ?? 1))
      this.receipts.set(outbox, receipt)
    } finally {
      this.busy.delete(outbox)
    }
  }

  async #search(topic: Topic, outbox: string, records: Buffer): Promise<Receipt> {
    const { clock, store, views } = this.#parts
    const [{ end }, [first]] = [store.log, recordsIn(records)]
    const sinceMs = (first?.bornTimestampMs ?? 0) - AHEAD_MS_MAX
    await waitUntil(clock, () => store.confirmedEnd >= end, HOLD_MS)
    if (store.confirmedEnd < end) throw new MqError('busy', 'earlier messages are not confirmed yet')
    const places = store.queues.allOf(topic.name).map(async (queue) => ({
      queueId: queue.queueId,
      end: queue.nextOffset,
      from: await views.of(queue, 'all').offsetAt(sinceMs),
    }))
    const receipt = { topic: topic.name, next: 0, bornMs: 0, planned: await Promise.all(places) }
    return completed(this.#parts, topic, outbox, receipt)
  }

  async #append(topic: Topic, receipt: Receipt, records: Buffer): Promise<Receipt> {
    const [sender, record] = [this.#sender, new RecordScan()]
    const copies = newCopies(this.#parts, records, receipt, topic)
    if (copies.length === 0) return receipt
    let [{ bornMs, next }, left] = [receipt, copies.length]
    await new Promise<void>((resolve, reject) => {
      const waiter = {
        appended(outcome: AppendOutcome): void {
          if (outcome !== 'stored') reject(new MqError('notWritable', `a copy is not stored: ${outcome}`))
          else if (--left === 0) resolve()
        },
      }
      for (const { at, queueId } of copies) {
        record.readChecked(records, at)
        sender.begin(topic, queueId, this.#parts.sender.storeHost)
        sender.reserve(1, sender.overheadBytes + record.bytes, waiter)
        sender.add(contentIn(record), record.bornTimestampMs)
        sender.commit()
        next = record.queueOffset + 1
        bornMs = Math.max(bornMs, record.bornTimestampMs)
      }
    })
    return { ...receipt, next, bornMs }
  }
}
