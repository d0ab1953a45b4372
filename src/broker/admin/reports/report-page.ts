import { STEPS_PER_READING, WorkSlices } from '../../../base/work-slices.ts'
import { type GroupReport, ReportsWriter, type TopicReport } from '../../../protocol/body/reports.ts'
import type { Broker } from '../../broker.ts'
import { shuttingDown } from '../../shutting-down.ts'

/** Characters after which a page ends. Its caller reads it in one turn. */
const PAGE_LENGTH = 128 * 1024

/** A page also ends after this time, so that it comes in time while queues must be opened. */
const PAGE_MS = 300

/** The state of a queue is usually in memory, so a slice can read many. */
const QUEUES_PER_SLICE = 4096

export interface ReportPage {
  readonly body: Buffer
  /** Index at which the next page begins. Undefined after the last one. */
  readonly nextSeq: number | undefined
}

/** The slices of one request for reports. */
export class ReportSlices {
  readonly #broker: Broker
  readonly #slices: WorkSlices

  constructor(broker: Broker) {
    this.#broker = broker
    this.#slices = new WorkSlices(broker.host.clock, QUEUES_PER_SLICE)
  }

  isDue(weight = 1): boolean {
    return this.#slices.isDue(weight)
  }

  /** @throws MqError busy if the broker has stopped meanwhile */
  async pause(): Promise<void> {
    await this.#slices.pause()
    // a member of a Raft group that is no longer the leader has opened these files again
    if (!this.#broker.store.isOpen) throw shuttingDown()
  }
}

/**
 * Reports on items from an index on, as far as a page reaches.
 * @param reportOf undefined leaves the item out
 */
export async function reportPage<Item>(
  broker: Broker,
  { items, seq }: { readonly items: readonly Item[]; readonly seq: number },
  reportOf: (item: Item, slices: ReportSlices) => Promise<TopicReport | GroupReport | undefined>,
): Promise<ReportPage> {
  const { clock } = broker.host
  const [writer, slices, endMs] = [new ReportsWriter(), new ReportSlices(broker), clock.monoMs() + PAGE_MS]
  let next = Math.max(seq, 0)
  while (next < items.length) {
    if (slices.isDue()) await slices.pause()
    const report = await reportOf(items[next++] as Item, slices)
    const steps = report && writer.add(report)
    while (steps && !steps.next().done) if (slices.isDue(STEPS_PER_READING)) await slices.pause()
    if (writer.length >= PAGE_LENGTH || clock.monoMs() >= endMs) break
  }
  return { body: writer.body, nextSeq: next < items.length ? next : undefined }
}

/** Rounds a rate to hundredths. */
export function rateOf(perSecond: number): number {
  return Math.round(perSecond * 100) / 100
}
