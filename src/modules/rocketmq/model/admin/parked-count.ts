import { ReportSlices } from '../../../../broker/admin/reports/report-page.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { SystemTopic } from '../../../../protocol/model/names.ts'
import type { QueueEntry } from '../../../../store/consume-queue/queue-entry.ts'
import { rocketmqModel } from '../rocketmq-model.ts'
import { isMarkerEntry } from '../transaction/resumed-messages.ts'

/** Counts parked transactions (those that reached the check limit) that were not resumed. */
export class ParkedCount {
  readonly #broker: Broker
  /** Cache of the last count. Valid while the queue's range is the same: parking, resuming and expiry change it. */
  #last = { localStart: 0, maxOffset: 0, count: 0 }

  constructor(broker: Broker) {
    this.#broker = broker
  }

  async read(): Promise<number> {
    const { store, topics } = this.#broker
    const queue = store.queues.existing(SystemTopic.TRANS_CHECK_MAX_TIME, 0)
    if (!queue) return 0
    const { maxOffset, localStart } = queue
    const { isCopy } = topics
    if (!isCopy && localStart === this.#last.localStart && maxOffset === this.#last.maxOffset)
      return this.#last.count
    const slices = new ReportSlices(this.#broker)
    let count = 0
    for (let offset = localStart; offset < maxOffset; offset++) {
      if (slices.isDue()) await slices.pause()
      const entry = await store.search.entry(queue, offset)
      if (entry) count += this.#weightOf(entry)
    }
    if (!isCopy) this.#last = { localStart, maxOffset, count }
    return Math.max(count, 0)
  }

  #weightOf(entry: QueueEntry): number {
    const { topics } = this.#broker
    const { transactions } = this.#broker.feature(rocketmqModel)
    // A slave must not load the resume markers: it would cache them, and miss later ones after becoming master.
    if (topics.isCopy) return isMarkerEntry(entry) ? -1 : 1
    return isMarkerEntry(entry) || transactions.resumed.has(entry.physicalOffset) ? 0 : 1
  }
}
