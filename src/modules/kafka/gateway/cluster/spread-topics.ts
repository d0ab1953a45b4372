import { messageOf } from '../../../../base/errors.ts'
import type { Host } from '../../../../base/host.ts'
import { inTime } from '../../../../base/in-time.ts'
import type { PlacedTopic, Placements } from '../../../../cluster/placements.ts'

/** How often the brokers are listed, and the routes of the topics in use are loaded again. */
const ROUND_MS = 10_000

/** A client that asks for a topic gets an answer from a list of brokers that is at most this old. */
const LIST_MS_MAX = 1000

/** How long a client waits for the NameServers. */
const WAIT_MS_MAX = 1000

const TOPICS_MAX = 20_000
const REQUESTS_AT_ONCE = 16

interface Parts {
  readonly host: Pick<Host, 'clock' | 'log'>
  readonly brokerName: string
  readonly placements: Placements
  /** Whether a broker name belongs to this Kafka cluster. */
  readonly isPeer: (brokerName: string) => boolean
  /** Whether the catalogue numbers the queues that the peers have of such a topic. */
  readonly isShared: (topic: string) => boolean
  /** Whether this broker knows a topic. */
  readonly has: (topic: string) => boolean
}

interface Known {
  /** Its entry in the cache. Undefined until a NameServer has listed the topic. */
  placed: PlacedTopic | undefined
  /** Whether a client has asked for it in this round. Other topics are forgotten. */
  isUsed: boolean
}

/**
 * Refreshes the placements of the topics that Kafka clients use, to know which have queues that are no partitions.
 * While the NameServers list no broker that could have some, no placement is requested. While they do not respond, the last result
 * holds, and an unknown topic counts as one of this broker.
 */
export class SpreadTopics {
  readonly #parts: Parts
  readonly #known = new Map<string, Known>()
  #hasOthers = false
  #hasOutsiders = false
  #listed: Promise<void> = Promise.resolve()
  #listedMs = Number.NEGATIVE_INFINITY
  #roundMs = Number.NEGATIVE_INFINITY
  /** Whether the last request has failed or is late. Clients do not wait for the next one. */
  #isSilent = false
  #isInRound = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Returns the last result. A topic without one gets it in the next round. */
  isElsewhere(topic: string): boolean {
    if (!this.#mayBeElsewhere(topic)) return false
    const known = this.#known.get(topic)
    if (known) known.isUsed = true
    else if (this.#parts.has(topic)) this.#note(topic, undefined)
    const { brokerName: own, isPeer, isShared } = this.#parts
    const queues = known?.placed?.placement?.queues ?? []
    return queues.some(({ brokerName }) => brokerName !== own && !(isPeer(brokerName) && isShared(topic)))
  }

  #mayBeElsewhere(topic: string): boolean {
    return this.#hasOutsiders || (this.#hasOthers && !this.#parts.isShared(topic))
  }

  /** Resolves when `isElsewhere` has a result for these topics, or the NameServers do not respond. */
  async lookUp(topics: Iterable<string>): Promise<void> {
    if (this.#isSilent) return
    await inTime(this.#parts.host.clock, this.#loadUnknown(topics), WAIT_MS_MAX).catch(this.#failed)
  }

  /** Called once per second. Without clients, rounds continue until no result is left that could get old. */
  tick(hasClients: boolean): void {
    if (!hasClients && this.#known.size === 0 && !this.#isSilent) return
    const nowMs = this.#parts.host.clock.monoMs()
    if (this.#isInRound || nowMs - this.#roundMs < ROUND_MS) return
    this.#roundMs = nowMs
    this.#isInRound = true
    void this.#round()
      .catch(this.#failed)
      .then(() => {
        this.#isInRound = false
      })
  }

  async #round(): Promise<void> {
    await this.#list()
    for (const [topic, known] of this.#known) {
      if (!known.isUsed) this.#known.delete(topic)
      known.isUsed = false
    }
    await this.#load([...this.#known.keys()])
    this.#isSilent = false
  }

  /** A topic that this broker lacks is about to be created, so an old result is not good enough. */
  async #loadUnknown(topics: Iterable<string>): Promise<void> {
    await this.#list()
    if (!this.#hasOthers) return
    const unknown: string[] = []
    let count = 0
    for (const topic of topics) {
      if (!this.#mayBeElsewhere(topic)) continue
      if (++count > TOPICS_MAX) break
      if (!this.#known.has(topic) || !this.#parts.has(topic)) unknown.push(topic)
    }
    await this.#load(unknown)
  }

  #list(): Promise<void> {
    const { brokerName, host, isPeer, placements } = this.#parts
    const nowMs = host.clock.monoMs()
    if (nowMs - this.#listedMs < LIST_MS_MAX) return this.#listed
    this.#listedMs = nowMs
    this.#listed = placements.brokerNames().then((names) => {
      this.#hasOthers = names.some((name) => name !== brokerName)
      this.#hasOutsiders = names.some((name) => !isPeer(name))
      if (!this.#hasOthers) this.#known.clear()
    })
    return this.#listed
  }

  async #load(topics: readonly string[]): Promise<void> {
    const { placements } = this.#parts
    const loadOne = async (topic: string): Promise<void> => {
      await placements.load(topic)
      this.#note(topic, placements.find(topic))
    }
    for (let at = 0; at < topics.length; at += REQUESTS_AT_ONCE)
      await Promise.all(topics.slice(at, at + REQUESTS_AT_ONCE).map(loadOne))
  }

  #note(topic: string, placed: PlacedTopic | undefined): void {
    const known = this.#known.get(topic)
    if (known) known.placed = placed
    else if (this.#known.size < TOPICS_MAX) this.#known.set(topic, { placed, isUsed: true })
  }

  readonly #failed = (error: unknown): void => {
    this.#isSilent = true
    this.#parts.host.log.debug({ error: messageOf(error) }, 'no NameServer says which brokers have a topic')
  }
}
