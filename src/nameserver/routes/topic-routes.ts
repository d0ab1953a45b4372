import { MqError } from '../../base/errors.ts'
import { copiedString } from '../../base/own-memory.ts'
import { REGISTERED_TOPICS_MAX } from '../../protocol/body/register-broker-body.ts'
import type { QueueData } from '../../protocol/body/topic-route-data.ts'
import { type FastJson, readFastJson } from '../../protocol/json/fastjson.ts'
import { writeFastJson } from '../../protocol/json/fastjson-writer.ts'
import { Permission } from '../../protocol/model/permission.ts'
import { checkName, TOPIC_NAME_LENGTH_MAX } from './name-limits.ts'

/** Limits of a `TopicRoutes` (rule R20). */
export interface TopicLimits {
  readonly topicsMax: number
  /** Number of pairs of a topic and a broker with queues of it. */
  readonly entriesMax: number
  /** Number of characters in the mappings of all static topics. */
  readonly mappingCharsMax: number
}

/**
 * Far above the largest known clusters (some 100,000 topics).
 */
export const TOPIC_LIMITS: TopicLimits = {
  topicsMax: REGISTERED_TOPICS_MAX,
  entriesMax: 1_000_000,
  mappingCharsMax: 32 * 1024 * 1024,
}

/** Number of topics that one step of a list or a sweep looks at. */
const STEP_TOPICS = 2048

/** Names of topics, some at a time, so that the caller can pause. A step may find none. */
export type TopicNames = Iterable<readonly string[]>

/** A broker name until it is removed. What concerns all its topics is noted here, and not in each. */
interface Owner {
  readonly brokerName: string
  topicCount: number
  isGone: boolean
  /** Number of changes of its permissions, and the numbers of the last one of each kind. */
  changeCount: number
  wipedAt: number
  addedAt: number
  /** Entries from before this change are only kept for producers. Those from before `droppedAt` are gone. */
  keptAt: number
  droppedAt: number
}

/** A broker's queues of a topic. */
interface Entry {
  readonly owner: Owner
  readonly queues: QueueData
  /** `changeCount` of the owner when they were stored. Only later changes apply. */
  readonly storedAt: number
}

interface Topic {
  /** Never empty. May have entries of owners that are gone. */
  entries: readonly Entry[]
  /**
   * Mappings of a static topic by broker name, as JSON. They are kept when the broker is removed,
   * because they number its queues.
   */
  mappings: Map<string, string> | undefined
}

/** Queues of each topic by broker. A topic exists as long as one broker has queues of it. */
export class TopicRoutes {
  /** Called for each change of the queues, before it is complete. */
  onChange: () => void = () => undefined
  readonly #limits: TopicLimits
  readonly #topics = new Map<string, Topic>()
  readonly #owners = new Map<string, Owner>()
  /** Topics that may still have entries of owners that are gone. */
  #unswept: Iterator<string> | undefined
  /** Without those of owners that are gone. */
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
    return live?.length ? live.map(queuesNow) : undefined
  }

  /** Returns the queues that `keep` has left of a topic. */
  keptOf(topic: string): QueueData[] {
    return this.#find(topic)?.entries.flatMap((each) => (isLive(each) ? [] : queuesNow(each))) ?? []
  }

  /** The queues of all topics, with the kept ones. The caller can pause between two topics. */
  *all(): Generator<[topic: string, queues: QueueData[]]> {
    for (const name of this.#topics.keys()) yield [name, this.#find(name)?.entries.map(queuesNow) ?? []]
  }

  /** Takes the present topics of a broker out of everything but `keptOf`, until they are put again. */
  keep(brokerName: string): void {
    const owner = this.#owners.get(brokerName)
    if (owner) owner.keptAt = ++owner.changeCount
  }

  /**
   * Removes the kept topics of a broker.
   * @returns whether `sweep` must free their memory
   */
  dropKept(brokerName: string): boolean {
    const owner = this.#owners.get(brokerName)
    if (!owner || owner.droppedAt === owner.keptAt) return false
    owner.droppedAt = owner.keptAt
    this.#unswept = this.#topics.keys()
    return true
  }

  /**
   * Checks the limits for all these topics of a broker, before the first of them is added.
   * @throws MqError busy if a limit is exceeded, invalidParameter for an invalid name
   */
  checkRoom(brokerName: string, topics: readonly string[]): void {
    let [newCount, entryCount] = [0, this.#entryCount]
    for (const topic of topics) {
      if (this.#find(topic)?.entries.some(({ owner }) => owner.brokerName === brokerName)) continue
      checkName('topic', topic, TOPIC_NAME_LENGTH_MAX)
      entryCount++
      if (!this.#topics.has(topic)) newCount++
    }
    const { topicsMax, entriesMax } = this.#limits
    // topics of removed brokers must not count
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

  /** Sets a broker's queues of a topic. The caller must have called `checkRoom`. */
  put(topic: string, queues: QueueData): void {
    const owner = this.#ownerOf(queues.brokerName)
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
  deleteOf(topic: string, brokerNames: Iterable<string>): void {
    const names = new Set(brokerNames)
    this.#removeWhere(topic, ({ owner }) => names.has(owner.brokerName))
  }

  /**
   * Removes all topics of these brokers at once. Their memory is freed by `sweep`.
   * @returns as `sweep`, whose first step it does
   */
  removeBrokers(brokerNames: ReadonlySet<string>): boolean {
    for (const brokerName of brokerNames) {
      const owner = this.#owners.get(brokerName)
      if (!owner) continue
      owner.isGone = true
      this.#owners.delete(brokerName)
      this.#entryCount -= owner.topicCount
      this.#unswept = this.#topics.keys()
    }
    return brokerNames.size === 0 || this.sweep()
  }

  /**
   * Frees some entries of removed brokers.
   * @returns whether none is left
   */
  sweep(): boolean {
    for (let count = 0; this.#unswept && count < STEP_TOPICS; count++) {
      const next = this.#unswept.next()
      if (next.done) this.#unswept = undefined
      else this.#find(next.value)
    }
    return this.#unswept === undefined
  }

  /** Removes all other topics of a broker. It must have each of these. */
  retain(brokerName: string, topics: Pick<ReadonlySet<string>, 'has' | 'size'>): void {
    if (this.#owners.get(brokerName)?.topicCount === topics.size) return
    for (const topic of this.#topics.keys()) if (!topics.has(topic)) this.deleteOf(topic, [brokerName])
  }

  /**
   * Removes the write permission from the present topics of a broker.
   * @returns their number
   */
  wipeWritePerm(brokerName: string): number {
    const owner = this.#owners.get(brokerName)
    this.onChange()
    if (owner) owner.wipedAt = ++owner.changeCount
    return owner?.topicCount ?? 0
  }

  /**
   * Makes the present topics of a broker readable and writable.
   * @returns their number
   */
  addWritePerm(brokerName: string): number {
    const owner = this.#owners.get(brokerName)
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

  /**
   * Returns the topics whose `topicSysFlag` matches. It is the same for all brokers, so only the
   * first one is read.
   */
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
      if (++count % STEP_TOPICS !== 0) continue
      yield names
      names = []
    }
    yield names
  }

  #ownerOf(brokerName: string): Owner {
    const known = this.#owners.get(brokerName)
    if (known) return known
    const changes = { changeCount: 0, wipedAt: 0, addedAt: 0, keptAt: 0, droppedAt: 0 }
    const owner = { brokerName, topicCount: 0, isGone: false, ...changes }
    this.#owners.set(brokerName, owner)
    return owner
  }

  /** Returns a topic after removing the entries of owners that are gone. */
  #find(name: string): Topic | undefined {
    return this.#unswept ? this.#removeWhere(name, () => false) : this.#topics.get(name)
  }

  /**
   * Also removes the entries of owners that are gone.
   * @returns the topic, if it still exists
   */
  #removeWhere(name: string, isRemoved: (entry: Entry) => boolean): Topic | undefined {
    const found = this.#topics.get(name)
    if (!found) return undefined
    const isOver = (entry: Entry): boolean => entry.storedAt < entry.owner.droppedAt || isRemoved(entry)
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

function isLive({ owner, storedAt }: Entry): boolean {
  return storedAt >= owner.keptAt
}

/** Applies the changes of the owner's permissions. */
function queuesNow({ owner: { addedAt, wipedAt }, queues, storedAt }: Entry): QueueData {
  let { perm } = queues
  if (addedAt > storedAt) perm |= Permission.READ | Permission.WRITE
  if (wipedAt > Math.max(storedAt, addedAt)) perm &= ~Permission.WRITE
  return perm === queues.perm ? queues : { ...queues, perm }
}
