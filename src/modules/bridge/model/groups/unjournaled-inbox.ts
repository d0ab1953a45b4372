import { MqError } from '../../../../base/errors.ts'
import { waitUntil } from '../../../../base/wait-until.ts'
import { RecordSender } from '../../../../broker/send/record-sender.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import { RecordScan, recordsIn } from '../../../../protocol/message/record-scan.ts'
import type { AppendOutcome } from '../../../../store/append/pending-appends.ts'
import { contentIn } from '../records/stored-records.ts'
import type { OutboxReceipt } from '../types/other-groups.ts'
import { LONG_POLL_MS, makeDurable } from './copying.ts'
import type { GroupParts } from './group-parts.ts'
import { completeReceipt, newCopies } from './receipts.ts'

/** How far the sending group's clock may be ahead of this broker's. */
const CLOCK_SKEW_MS_MAX = 60_000

/**
 * The `Inbox` for a group that cannot have a journal because of a RocketMQ slave. It keeps receipts in memory, and
 * rebuilds them from the topic's copy marks after a start or a failure.
 */
export class UnjournaledInbox {
  readonly receipts = new Map<string, OutboxReceipt>()
  /** The ids of the outboxes whose batch is being stored. */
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
        known ?? (await this.#recoverReceipt(topic, outbox, records)),
        records,
      )
      await makeDurable(this.#parts, confirmations.copiesFor(policies.of(topic.name).copiesMin ?? 1))
      this.receipts.set(outbox, receipt)
    } finally {
      this.busy.delete(outbox)
    }
  }

  async #recoverReceipt(topic: Topic, outbox: string, records: Buffer): Promise<OutboxReceipt> {
    const { clock, store, views } = this.#parts
    const [{ end }, [first]] = [store.log, recordsIn(records)]
    const sinceMs = (first?.bornTimestampMs ?? 0) - CLOCK_SKEW_MS_MAX
    await waitUntil(clock, () => store.confirmedEnd >= end, LONG_POLL_MS)
    if (store.confirmedEnd < end) throw new MqError('busy', 'earlier messages are not confirmed yet')
    const places = store.queues.allOf(topic.name).map(async (queue) => ({
      queueId: queue.queueId,
      end: queue.nextOffset,
      from: await views.of(queue, 'all').offsetAt(sinceMs),
    }))
    const receipt = { topic: topic.name, next: 0, bornMs: 0, planned: await Promise.all(places) }
    return completeReceipt(this.#parts, topic, outbox, receipt)
  }

  async #append(topic: Topic, receipt: OutboxReceipt, records: Buffer): Promise<OutboxReceipt> {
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
