import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../../base/work-slices.ts'
import { type GroupReport, ReportsWriter, type TopicReport } from '../../../protocol/body/reports.ts'
import type { Broker } from '../../broker.ts'
import { shuttingDown } from '../../shutting-down.ts'

/** A report page ends after this many characters, because its caller parses it in one turn. */
const PAGE_LENGTH = 128 * 1024

/** A page also ends after this time, so that the response is not late when many queues must be opened. */
const PAGE_MS = 300

/** Queues to read before yielding to the event loop. Many, because their state is usually in memory. */
const QUEUES_PER_SLICE = 4096

export interface ReportPage {
  readonly body: Buffer
  /** Index at which the next page begins. Undefined after the last one. */
  readonly nextSeq: number | undefined
}

/** Splits the work of one report request into time slices. */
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
    // A Raft member that has lost its leadership has reopened the files in a new store, so stop using this one.
    if (!this.#broker.store.isOpen) throw shuttingDown()
  }
}

/**
 * Builds one page of reports, starting at item index `seq`.
 * @param reportOf returns undefined to leave the item out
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
    while (steps && !steps.next().done) if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
    if (writer.length >= PAGE_LENGTH || clock.monoMs() >= endMs) break
  }
  return { body: writer.body, nextSeq: next < items.length ? next : undefined }
}

/** Rounds a rate to hundredths. */
export function roundedRate(perSecond: number): number {
  return Math.round(perSecond * 100) / 100
}
