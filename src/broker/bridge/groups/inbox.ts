import { MqError } from '../../../base/errors.ts'
import { crcPropertyAt } from '../../../protocol/message/record-draft.ts'
import { RecordScan, recordsIn } from '../../../protocol/message/record-scan.ts'
import type { OutboxBatch } from '../../../protocol/peer/copy-calls.ts'
import type { Topic } from '../../metadata/topic-table.ts'
import type { Receipt } from '../model/other-groups.ts'
import { readCopyMark } from './copy-mark.ts'
import { readFrom } from './copying.ts'
import type { GroupParts } from './group-parts.ts'

interface Copy {
  /** In the batch. */
  readonly at: number
  readonly queueId: number
}

/**
 * Stores each record of an outbox once. The log gets a receipt with the planned places, the records, and a final
 * receipt. If a crash cuts the log between the two, the marks at those places tell how many records are stored.
 */
export class Inbox {
  readonly #parts: GroupParts

  constructor(parts: GroupParts) {
    this.#parts = parts
  }

  async store({ id, outbox, records, topic: name }: OutboxBatch): Promise<void> {
    const { access, directory, engine, receipts, settings } = this.#parts
    const topic = directory.local(name, id)
    if (!topic) throw new MqError('topicNotExist', `topic ${name} has no queues on ${settings.brokerName}`)
    engine.checkServing(true)
    const known = receipts.all.get(outbox)
    let receipt = known ?? { topic: name, next: 0, bornMs: 0, planned: [] }
    if (receipt.planned.length > 0) receipt = await this.#recover(topic, outbox, receipt)
    if (receipts.all.get(outbox) !== known)
      throw new MqError('busy', 'another batch of this outbox came first')
    this.#append(topic, outbox, receipt, records)
    await engine.stored(access.writer.demandAgain(topic))
  }

  /** Drops the receipts of deleted topics. */
  tidy(): void {
    const { receipts, topics } = this.#parts
    for (const [outbox, { topic }] of receipts.all) if (!topics.get(topic)) receipts.delete(outbox)
  }

  #append(topic: Topic, outbox: string, receipt: Receipt, records: Buffer): void {
    const { access, engine, receipts } = this.#parts
    const copies = this.#newIn(records, receipt, topic)
    const record = new RecordScan()
    let { bornMs, next } = receipt
    engine.checkPublish(0)
    receipts.set(outbox, { ...receipt, planned: this.#placesFor(copies, topic) })
    engine.seal()
    // this throws if the log has not taken the receipt
    engine.checkPublish(0)
    try {
      for (const { at, queueId } of copies) {
        record.readChecked(records, at)
        const { bodyAt, bodyEnd, bornTimestampMs, propertiesAt, propertiesEnd } = record
        const properties = records.subarray(propertiesAt, crcPropertyAt(records, propertiesAt, propertiesEnd))
        const content = {
          body: records,
          bodyAt,
          bodyEnd,
          properties,
          propertiesEnd: properties.length,
          mayHaveKeys: true,
        }
        access.writer.append(topic, queueId, content, bornTimestampMs)
        next = record.queueOffset + 1
        bornMs = Math.max(bornMs, bornTimestampMs)
      }
    } finally {
      receipts.set(outbox, { ...receipt, next, bornMs, planned: [] })
    }
  }

  #newIn(records: Buffer, { bornMs, next }: Receipt, { config }: Topic): Copy[] {
    const copies: Copy[] = []
    for (const record of recordsIn(records)) {
      const mark = readCopyMark(this.#parts.access.reader, record)
      if (!mark) throw new MqError('badBody', 'a record of the batch is not from an outbox')
      // a promoted slave can lack the end of the outbox, and then gives its offsets to later messages
      if (mark.offset >= next || record.bornTimestampMs > bornMs)
        copies.push({ at: record.at, queueId: mark.queueId % Math.max(config.writeQueueNums, 1) })
    }
    return copies
  }

  #placesFor(copies: readonly Copy[], { queues }: Topic): Receipt['planned'] {
    const counts = new Map<number, number>()
    for (const { queueId } of copies) counts.set(queueId, (counts.get(queueId) ?? 0) + 1)
    return Array.from(counts, ([queueId, count]) => {
      const from = this.#parts.store.queues.queue(queues, queueId).nextOffset
      return { queueId, from, end: from + count }
    })
  }

  async #recover({ queues }: Topic, outbox: string, receipt: Receipt): Promise<Receipt> {
    const { access, engine, store, views } = this.#parts
    // all earlier records are readable once a new entry is stored
    engine.checkPublish(0)
    await engine.stored()
    let [last, bornMs] = [-1, receipt.bornMs]
    for (const { end, from, queueId } of receipt.planned) {
      const view = views.of(store.queues.queue(queues, queueId), 'all', 'uncommitted')
      for (let offset = from; offset < Math.min(end, view.end); ) {
        const { next, records } = await readFrom(this.#parts, view, offset)
        if (next === offset) throw new MqError('busy', `topic ${receipt.topic} is not readable at present`)
        for (const record of recordsIn(records)) {
          const mark = readCopyMark(access.reader, record)
          if (mark?.outbox === outbox)
            [last, bornMs] = [Math.max(last, mark.offset), Math.max(bornMs, record.bornTimestampMs)]
        }
        offset = next
      }
    }
    return { ...receipt, next: last + 1 || receipt.next, bornMs }
  }
}
