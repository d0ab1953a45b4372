import { MqError } from '../../base/errors.ts'
import { copiedString } from '../../base/own-memory.ts'
import { REGISTERED_TOPICS_MAX } from '../../protocol/body/register-broker-body.ts'
import type { QueueData } from '../../protocol/body/topic-route-data.ts'
import { type FastJson, readFastJson } from '../../protocol/json/fastjson.ts'
import { writeFastJson } from '../../protocol/json/fastjson-writer.ts'
import { Permission } from '../../protocol/model/permission.ts'
import { checkName, TOPIC_NAME_LENGTH_MAX } from './name-limits.ts'

/** Limits on the topic data that a NameServer accepts from brokers. */
export interface TopicLimits {
  readonly topicsMax: number
  /** Number of pairs of a topic and a broker with queues of it. */
  readonly entriesMax: number
  /** Number of characters in the mappings of all static topics. */
  readonly mappingCharsMax: number
}

/** Default limits, far above the largest known clusters (about 100,000 topics). */
export const TOPIC_LIMITS: TopicLimits = {
  topicsMax: REGISTERED_TOPICS_MAX,
  entriesMax: 1_000_000,
  mappingCharsMax: 32 * 1024 * 1024,
}

/** Number of topics that a listing or a sweep visits before it can pause. */
const TOPICS_PER_STEP = 2048

/** Topic names in batches, so that the caller can pause between them. A batch may be empty. */
export type TopicNames = Iterable<readonly string[]>

/** State shared by all topic entries of one broker name, so that a change to all of them is a single update. */
interface BrokerState {
  readonly brokerName: string
  topicCount: number
  isGone: boolean
  /** Counts changes to all of a broker's topics. The `...At` fields hold the number of the last change of each kind. */
  changeCount: number
  wipedAt: number
  addedAt: number
  /** Change number at which the broker went down. Older entries are shown only to producers. */
  keptAt: number
  droppedAt: number
}

/** A broker's queues of a topic. */
interface QueuesEntry {
  readonly owner: BrokerState
  readonly queues: QueueData
  /** The broker's `changeCount` when this entry was stored. Only later changes apply to the entry. */
  readonly storedAt: number
}

interface Topic {
  /** Never empty. May include entries of removed brokers. */
  entries: readonly QueuesEntry[]
  /**
   * Mappings of a static topic by broker name, as JSON. They are kept when the broker is removed,
   * because they number its queues.
   */
  mappings: Map<string, string> | undefined
}

/** Queues of each topic by broker. A topic exists as long as one broker has queues of it. */
export class TopicRoutes {
  /** Called for each change of a topic's queues, possibly before the change is complete. */
  onChange: () => void = () => undefined
  readonly #limits: TopicLimits
  readonly #topics = new Map<string, Topic>()
  readonly #brokerStates = new Map<string, BrokerState>()
  /** The topics that `sweep` must still check for entries of removed brokers. */
  #unswept: Iterator<string> | undefined
  /** Number of topic entries, not counting those of removed brokers. */
  #entryCount = 0
  #mappingChars = 0

  constructor(limits: TopicLimits = TOPIC_LIMITS) {
    this.#limits = limits
  }

  has(topic: string, brokerName: string): boolean {
    return (
      this.#find(topic)?.entries.some((each) => each.owner.brokerName === brokerName && isLive(each)) === true
    )
  }

  /** Returns the topic's queues, one entry per broker; undefined for an unknown topic. */
  queuesOf(topic: string): QueueData[] | undefined {
    const live = this.#find(topic)?.entries.filter(isLive)
    return live?.length ? live.map(effectiveQueuesOf) : undefined
  }

  /** Returns a topic's queues at broker groups that are down, which stay in producers' routes. */
  keptQueuesOf(topic: string): QueueData[] {
    return this.#find(topic)?.entries.flatMap((each) => (isLive(each) ? [] : effectiveQueuesOf(each))) ?? []
  }

  /** Iterates over the queues of all topics, including groups that are down. The caller can pause in between. */
  *all(): Generator<[topic: string, queues: QueueData[]]> {
    for (const name of this.#topics.keys())
      yield [name, this.#find(name)?.entries.map(effectiveQueuesOf) ?? []]
  }

  /** Marks a broker's topics as down: routes and lists omit them until the next `put`, but `keptQueuesOf` has them. */
  markKept(brokerName: string): void {
    const owner = this.#brokerStates.get(brokerName)
    if (owner) owner.keptAt = ++owner.changeCount
  }

  /**
   * Removes the topics that were kept for a broker that is down.
   * @returns whether `sweep` must free their memory
   */
  dropKept(brokerName: string): boolean {
    const owner = this.#brokerStates.get(brokerName)
    if (!owner || owner.droppedAt === owner.keptAt) return false
    owner.droppedAt = owner.keptAt
    this.#unswept = this.#topics.keys()
    return true
  }

  /**
   * Checks the limits for all these topics of a broker, before the first of them is added.
   * @throws MqError busy if a limit is exceeded, invalidParameter for an invalid name
   */
  checkLimits(brokerName: string, topics: readonly string[]): void {
    let [newCount, entryCount] = [0, this.#entryCount]
    for (const topic of topics) {
      if (this.#find(topic)?.entries.some(({ owner }) => owner.brokerName === brokerName)) continue
      checkName('topic', topic, TOPIC_NAME_LENGTH_MAX)
      entryCount++
      if (!this.#topics.has(topic)) newCount++
    }
    const { topicsMax, entriesMax } = this.#limits
    // Sweep first, so that topics of removed brokers do not count against the limit.
    while (this.#unswept && this.#topics.size + newCount > topicsMax) this.sweep()
    const topicCount = this.#topics.size + newCount
    if (topicCount > Math.max(topicsMax, this.#topics.size)) {
      throw new MqError(
        'busy',
        `cannot register the topics of broker ${brokerName}: there would be ${topicCount}, more than ${topicsMax}`,
      )
    }
    if (entryCount > Math.max(entriesMax, this.#entryCount)) {
      throw new MqError(
        'busy',
        `cannot register the topics of broker ${brokerName}: there would be ${entryCount} routes, more than ${entriesMax}`,
      )
    }
  }

  /** Sets a broker's queues of a topic. The caller must have called `checkLimits`. */
  put(topic: string, queues: QueueData): void {
    const owner = this.#brokerStateOf(queues.brokerName)
    this.onChange()
    const entry = { owner, queues, storedAt: owner.changeCount }
    const found = this.#find(topic)
    const index = found?.entries.findIndex((other) => other.owner === owner) ?? -1
    if (found)
      found.entries =
        index < 0 ? found.entries.concat(entry) : found.entries.map((old, i) => (i === index ? entry : old))
    else this.#topics.set(copiedString(topic), { entries: [entry], mappings: undefined })
    if (index >= 0) return
    owner.topicCount++
    this.#entryCount++
  }

  /**
   * Sets a broker's part of a static topic's mapping. Ignored for an unknown topic.
   * @throws MqError busy if all mappings together are too long
   */
  putMapping(topic: string, brokerName: string, mapping: FastJson): void {
    const found = this.#find(topic)
    if (!found) return
    const text = writeFastJson(mapping)
    const chars = this.#mappingChars - (found.mappings?.get(brokerName)?.length ?? 0) + text.length
    if (chars > this.#limits.mappingCharsMax) {
      throw new MqError(
        'busy',
        `cannot store the mapping of topic ${topic}: all mappings would have ${chars} characters`,
      )
    }
    this.#mappingChars = chars
    found.mappings ??= new Map()
    found.mappings.set(brokerName, text)
  }

  /** Returns the mappings of a static topic by broker name; undefined for all other topics. */
  mappingsOf(topic: string): ReadonlyMap<string, FastJson> | undefined {
    const mappings = this.#find(topic)?.mappings
    if (!mappings) return undefined
    return new Map(Array.from(mappings, ([brokerName, text]) => [brokerName, readFastJson(text)]))
  }

  /** Removes a topic from all brokers. */
  delete(topic: string): void {
    this.#removeWhere(topic, () => true)
  }

  /** Removes a topic from some brokers. */
  deleteFromBrokers(topic: string, brokerNames: Iterable<string>): void {
    const names = new Set(brokerNames)
    this.#removeWhere(topic, ({ owner }) => names.has(owner.brokerName))
  }

  /**
   * Removes all topics of these brokers at once, and runs a first `sweep` to free their memory.
   * @returns whether nothing is left to sweep
   */
  removeBrokers(brokerNames: ReadonlySet<string>): boolean {
    for (const brokerName of brokerNames) {
      const owner = this.#brokerStates.get(brokerName)
      if (!owner) continue
      owner.isGone = true
      this.#brokerStates.delete(brokerName)
      this.#entryCount -= owner.topicCount
      this.#unswept = this.#topics.keys()
    }
    return brokerNames.size === 0 || this.sweep()
  }

  /**
   * Frees some of the topic entries of removed brokers.
   * @returns whether none is left
   */
  sweep(): boolean {
    for (let count = 0; this.#unswept && count < TOPICS_PER_STEP; count++) {
      const next = this.#unswept.next()
      if (next.done) this.#unswept = undefined
      else this.#find(next.value)
    }
    return this.#unswept === undefined
  }

  /** Removes a broker's topics except `topics`, all of which must already be stored for the broker. */
  retain(brokerName: string, topics: Pick<ReadonlySet<string>, 'has' | 'size'>): void {
    if (this.#brokerStates.get(brokerName)?.topicCount === topics.size) return
    for (const topic of this.#topics.keys())
      if (!topics.has(topic)) this.deleteFromBrokers(topic, [brokerName])
  }

  /**
   * Removes the write permission from the present topics of a broker.
   * @returns their number
   */
  wipeWritePerm(brokerName: string): number {
    const owner = this.#brokerStates.get(brokerName)
    this.onChange()
    if (owner) owner.wipedAt = ++owner.changeCount
    return owner?.topicCount ?? 0
  }

  /**
   * Makes the present topics of a broker readable and writable.
   * @returns their number
   */
  addWritePerm(brokerName: string): number {
    const owner = this.#brokerStates.get(brokerName)
    this.onChange()
    if (owner) owner.addedAt = ++owner.changeCount
    return owner?.topicCount ?? 0
  }

  /** Names of all topics, in the order in which they were added. */
  names(): TopicNames {
    return this.#namesWhere(() => true)
  }

  /** Returns the topics of these brokers. */
  namesOf(brokerNames: ReadonlySet<string>): TopicNames {
    return this.#namesWhere(({ entries }) => entries.some(({ owner }) => brokerNames.has(owner.brokerName)))
  }

  /** Returns the topics whose `topicSysFlag` matches. It is the same for all brokers, so only the first one is read. */
  namesByFlag(passes: (topicSysFlag: number) => boolean): TopicNames {
    return this.#namesWhere(
      ({ entries: [first] }) => first !== undefined && passes(first.queues.topicSysFlag),
    )
  }

  *#namesWhere(passes: (live: Pick<Topic, 'entries'>) => boolean): Generator<string[]> {
    let names: string[] = []
    let count = 0
    for (const name of this.#topics.keys()) {
      const entries = this.#find(name)?.entries.filter(isLive)
      if (entries?.length && passes({ entries })) names.push(name)
      if (++count % TOPICS_PER_STEP !== 0) continue
      yield names
      names = []
    }
    yield names
  }

  #brokerStateOf(brokerName: string): BrokerState {
    const known = this.#brokerStates.get(brokerName)
    if (known) return known
    const changes = { changeCount: 0, wipedAt: 0, addedAt: 0, keptAt: 0, droppedAt: 0 }
    const owner = { brokerName, topicCount: 0, isGone: false, ...changes }
    this.#brokerStates.set(brokerName, owner)
    return owner
  }

  /** Returns a topic, after dropping its entries of removed brokers. */
  #find(name: string): Topic | undefined {
    return this.#unswept ? this.#removeWhere(name, () => false) : this.#topics.get(name)
  }

  /**
   * Removes a topic's matching entries, and those of removed brokers.
   * @returns the topic, if it still exists
   */
  #removeWhere(name: string, isRemoved: (entry: QueuesEntry) => boolean): Topic | undefined {
    const found = this.#topics.get(name)
    if (!found) return undefined
    const isOver = (entry: QueuesEntry): boolean => entry.storedAt < entry.owner.droppedAt || isRemoved(entry)
    const kept = found.entries.filter((entry) => !entry.owner.isGone && !isOver(entry))
    if (kept.length === found.entries.length) return found
    for (const entry of found.entries) {
      if (entry.owner.isGone || !isOver(entry)) continue
      entry.owner.topicCount--
      this.#entryCount--
    }
    this.onChange()
    found.entries = kept
    if (kept.length > 0) return found
    for (const text of found.mappings?.values() ?? []) this.#mappingChars -= text.length
    this.#topics.delete(name)
    return undefined
  }
}

function isLive({ owner, storedAt }: QueuesEntry): boolean {
  return storedAt >= owner.keptAt
}

/** Returns an entry's queues with the broker's later permission changes applied. */
function effectiveQueuesOf({ owner: { addedAt, wipedAt }, queues, storedAt }: QueuesEntry): QueueData {
  let { perm } = queues
  if (addedAt > storedAt) perm |= Permission.READ | Permission.WRITE
  if (wipedAt > Math.max(storedAt, addedAt)) perm &= ~Permission.WRITE
  return perm === queues.perm ? queues : { ...queues, perm }
}
