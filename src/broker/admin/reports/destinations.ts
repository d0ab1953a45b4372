import { TopItems } from '../../../base/top-items.ts'
import {
  type Destination,
  type DestinationName,
  type DestinationReport,
  RANKED_FIGURES,
  ranksFor,
  TROUBLE_KINDS,
  type Trouble,
} from '../../../protocol/model/destinations.ts'
import { storedNameSearch } from '../../../protocol/model/written-names.ts'
import type { Broker } from '../../broker.ts'
import type { Queue } from '../../queues/model/queue.ts'
import type { QueueStatus } from '../../queues/model/queue-counts.ts'
import type { MessageCounts } from '../../topics/stats/broker-counters.ts'
import { ReportSlices } from './report-page.ts'
import { topicDestinations } from './topic-destinations.ts'

/** The most problems of one kind that a broker reports. */
export const TROUBLES_MAX = 100

/** What a module reports, with the facts that stay in the broker. */
export type WithQueue<Item> = Item & {
  /** The broker adds the age of this queue's oldest message, which can need a disk read. */
  readonly queue?: Queue | undefined
  /** With it, the queue gets its own history. */
  readonly status?: QueueStatus
  /** The system topic that stores its messages. The broker reports that topic's size for it. */
  readonly topic?: string | undefined
}

/**
 * Is offered the figures of a destination without rates, dead letters and history. If it returns true, it has counted them, and
 * the source may leave the destination out. That is several times cheaper for a long list of small destinations.
 */
export type Tally = (backlog: number, bytes: number) => boolean

/**
 * Shows a module's destinations to all tools: the overview, search, history, problems and alerts. Its lists are read
 * over many turns, and may yield undefined to allow a pause.
 */
export interface DestinationSource {
  /** The messages that have come in and gone out since the broker opened. It must take constant time. */
  counts(): MessageCounts
  all(tally?: Tally): Iterable<WithQueue<Destination> | undefined>
  /** @param stuckMs the time without progress after which a consumer counts as stuck */
  troubles(stuckMs: number): Iterable<WithQueue<Trouble> | undefined>
}

export interface DestinationQuery {
  /** The number of destinations for each figure, or of a search. */
  readonly countMax: number
  /** Searches the names for this text, in upper or lower case. */
  readonly contains: string | undefined
  readonly sees: (name: DestinationName) => boolean
  /** Whether the totals also cover the destinations that the caller may not see. */
  readonly seesTotals: boolean
}

/** The destinations of a broker: its topics, and what the modules add. */
export class Destinations {
  static readonly #byBroker = new WeakMap<Broker, Destinations>()
  /** Returns the exchanges whose delayed messages wait for a private topic, by that topic. The bridge sets it. */
  delayers: () => ReadonlyMap<string, DestinationName> = () => new Map()
  readonly #broker: Broker
  readonly #sources: DestinationSource[] = []

  static of(broker: Broker): Destinations {
    const destinations = Destinations.#byBroker.get(broker) ?? new Destinations(broker)
    Destinations.#byBroker.set(broker, destinations)
    return destinations
  }

  private constructor(broker: Broker) {
    this.#broker = broker
  }

  add(source: DestinationSource): void {
    this.#sources.push(source)
    this.#broker.counters.addSource(() => source.counts())
  }

  /** The destinations of each module. A broker that does not serve queues has none. */
  ofModules(tally?: Tally): Iterable<WithQueue<Destination> | undefined>[] {
    return this.#servingSources.map((source) => source.all(tally))
  }

  /** Sums up all destinations, and selects the largest and busiest. @throws MqError busy if the broker stops */
  async report({ contains, countMax, sees, seesTotals }: DestinationQuery): Promise<DestinationReport> {
    const slices = new ReportSlices(this.#broker)
    const totals = { backlog: 0, deadLetters: 0, bytes: 0 }
    const tops = ranksFor(contains).map((rank) => new TopItems<WithQueue<Destination>>(countMax, rank))
    const sought = contains?.toLowerCase() ?? ''
    const isSoughtTopic = storedNameSearch('topic', contains ?? '')
    const isSought = ({ kind, name }: DestinationName): boolean =>
      kind === 'topic' ? isSoughtTopic(name) : name.toLowerCase().includes(sought)
    // A search needs no sizes, whose first measurement opens all topic queues.
    const sizes = sought ? undefined : await this.#broker.retention.sizes.recent()
    const add = (each: WithQueue<Destination>): void => {
      if ((sought && !isSought(each)) || !(seesTotals || sees(each))) return
      addAmounts(totals, each)
      // Check the rights last, because that costs more than all the rest.
      for (const top of tops) if (top.wants(each) && sees(each)) top.add(each)
    }
    const withSize = (each: WithQueue<Destination>): WithQueue<Destination> =>
      each.topic === undefined ? each : { ...each, bytes: sizes?.topics.get(each.topic)?.liveBytes }
    const tally = seesTotals && !sought ? tallyOfSmall(totals, tops) : undefined
    for (const list of [topicDestinations(this.#broker, sizes?.topics), ...this.ofModules(tally)])
      for (const each of list) {
        if (each) add(withSize(each))
        if (slices.isDue()) await slices.pause()
      }
    return { totals, top: await this.#withAges<Destination>(new Set(tops.flatMap(({ items }) => items))) }
  }

  /** Returns the largest problems of each kind. @throws MqError busy if the broker stops */
  async troubles(stuckMs: number, sees: DestinationQuery['sees']): Promise<Trouble[]> {
    const slices = new ReportSlices(this.#broker)
    const tops = new Map(
      TROUBLE_KINDS.map((kind) => [
        kind,
        new TopItems<WithQueue<Trouble>>(TROUBLES_MAX, ({ count }) => count),
      ]),
    )
    for (const source of this.#servingSources)
      for (const each of source.troubles(stuckMs)) {
        if (each && sees(each.at)) tops.get(each.kind)?.add(each)
        if (slices.isDue()) await slices.pause()
      }
    return this.#withAges<Trouble>([...tops.values()].flatMap(({ items }) => items))
  }

  get #servingSources(): readonly DestinationSource[] {
    return this.#broker.queues.isServing ? this.#sources : []
  }

  async #withAges<Item>(items: Iterable<WithQueue<Item>>): Promise<Item[]> {
    const slices = new ReportSlices(this.#broker)
    const found: Item[] = []
    for (const item of items) {
      const ageMs = item.queue && (await this.#broker.queues.oldestAgeMs(item.queue))
      found.push({ ...item, ageMs, queue: undefined, status: undefined, topic: undefined })
      if (slices.isDue()) await slices.pause()
    }
    return found
  }
}

/** Adds up the destinations that are too small for the tops, which are in the order of `RANKED_FIGURES`. */
function tallyOfSmall(
  totals: DestinationReport['totals'],
  tops: readonly { readonly rankMin: number }[],
): Tally {
  const [byBacklog, byBytes] = [
    tops[RANKED_FIGURES.indexOf('backlog')],
    tops[RANKED_FIGURES.indexOf('bytes')],
  ]
  return (backlog, bytes) => {
    if (backlog > (byBacklog?.rankMin ?? 0) || bytes > (byBytes?.rankMin ?? 0)) return false
    totals.backlog += backlog
    totals.bytes += bytes
    return true
  }
}

function addAmounts(
  totals: DestinationReport['totals'],
  { backlog = 0, bytes = 0, deadLetters = 0 }: Destination,
): void {
  totals.backlog += backlog
  totals.deadLetters += deadLetters
  totals.bytes += bytes
}
