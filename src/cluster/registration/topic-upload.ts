import { WorkSlices } from '../../base/work-slices.ts'
import type { Broker } from '../../broker/broker.ts'
import type { FastJson } from '../../protocol/json/fastjson.ts'
import { DATA_VERSION_ZERO, type DataVersion } from '../../protocol/model/data-version.ts'
import { SystemTopic } from '../../protocol/model/names.ts'
import { queueMappingInfoJson } from '../../protocol/model/queue-mapping.ts'
import type { TopicConfig, TopicConfigTable } from '../../protocol/model/topic-config.ts'

/** Approximate size of one registration. A NameServer reads that much within a few milliseconds. */
export const PART_BYTES = 64 * 1024

/** Approximate sizes in JSON: of a topic without its name, and of each queue in a mapping. */
const TOPIC_BYTES = 150
const MAPPED_QUEUE_BYTES = 12

/** Most deleted topics in a part. The first part of all topics rarely has any. */
const DELETED_MAX = 200

/** Most changed topics that are remembered while a NameServer is down. They are only sent earlier. */
const WAITING_MAX = 1000

/**
 * With deleteTopicWithBrokerRegistration, NameServers delete the topics that a registration does not
 * have, unless it has a mapping. So each part has one under this name, which no topic can have.
 */
const PART_MARK = '(part)'

export interface UploadPort {
  /**
   * Sends one registration.
   * @param deleted topics that the broker no longer has
   * @returns false if another broker has the name
   */
  register(topics: TopicConfigTable, deleted: readonly string[]): Promise<boolean>
  /** The present version of the topics. */
  dataVersion(): DataVersion
}

/** A registration of all topics that has begun. */
interface Whole {
  /** Topics that are not sent yet. The next one is the last. */
  readonly rest: { readonly name: string }[]
  readonly dataVersion: DataVersion
  isBegun: boolean
}

/**
 * Sends the topics of a broker to one NameServer, in parts and one part at a time. Changed topics go
 * first. A part has its topics as they are when it is sent, so it never undoes a change.
 *
 * NameServers skip topics if the version is that of the previous request, and have all topics in their
 * own view if it is that of the broker. So only the request that completes the topics has the true
 * version. Each other one has a new version with a negative counter.
 */
export class TopicUpload {
  /** How many registrations of all topics have begun. */
  wholeCount = 0
  readonly #broker: Broker
  readonly #port: UploadPort
  readonly #changed = new Set<string>()
  #whole: Whole | undefined
  #sending: Promise<boolean> | undefined
  /** Whether the NameServer has all topics, except for `#changed`. */
  #hasAll = false
  /** Setting brokerPermission, and the closure, when all topics were sent. */
  #permission = 0
  #closure: Broker['topics']['closure']
  #partCount = 0

  constructor(broker: Broker, port: UploadPort) {
    this.#broker = broker
    this.#port = port
  }

  /** Whether the NameServer has accepted all topics, and is assumed to have them still. */
  get hasAll(): boolean {
    return this.#hasAll
  }

  /** Whether all topics must be sent, whatever version the NameServer has. */
  get isOutdated(): boolean {
    const { settings, topics } = this.#broker
    return !this.#hasAll || this.#permission !== settings.brokerPermission || this.#closure !== topics.closure
  }

  /** Whether topics are on their way, so that the NameServer has another version for now. */
  get isBusy(): boolean {
    return this.#sending !== undefined || this.#changed.size > 0
  }

  /** Called when the NameServer may have lost topics. Sends nothing more until `sendAll`. */
  reset(): void {
    this.#whole = undefined
    this.#hasAll = false
  }

  noteChanged(topic: string): void {
    if (this.#hasAll || this.#whole || this.#changed.size < WAITING_MAX) this.#changed.add(topic)
  }

  /**
   * Sends the changed topics, unless they must wait for `sendAll`.
   * @returns false if another broker has the name, or after a `reset`
   * @throws as `UploadPort.register`
   */
  sendChanged(): Promise<boolean> {
    this.#sending ??= this.#sendParts()
    return this.#sending
  }

  /**
   * Sends all topics, or waits for those that are being sent. Otherwise like `sendChanged`.
   * @param areNeeded false if the NameServer would not use the topics; it gets only their version
   */
  sendAll(areNeeded: boolean): Promise<boolean> {
    if (!this.#whole) {
      const { settings, topics } = this.#broker
      const rest = areNeeded ? topics.all().reverse() : []
      this.#whole = { rest, dataVersion: this.#port.dataVersion(), isBegun: !areNeeded }
      this.wholeCount++
      this.#closure = topics.closure
      this.#permission = settings.brokerPermission
    }
    return this.sendChanged()
  }

  async #sendParts(): Promise<boolean> {
    const slices = new WorkSlices(this.#broker.host.clock)
    // lets the caller note the promise first
    await undefined
    try {
      while (this.#whole || (this.#hasAll && this.#changed.size > 0)) {
        if (!(await this.#sendPart())) this.reset()
        // the parts for several NameServers must not add up in one turn
        else if (this.#whole) await slices.pause()
      }
      return this.#hasAll
    } catch (error) {
      this.reset()
      throw error
    } finally {
      this.#sending = undefined
    }
  }

  async #sendPart(): Promise<boolean> {
    const whole = this.#whole
    const part = new Part(this.#broker)
    const isFirst = whole?.isBegun === false
    // brokers find each other by the route of this topic
    if (isFirst) part.add(this.#broker.settings.brokerName)
    for (const topic of this.#changed) {
      if (part.isFull) break
      this.#changed.delete(topic)
      part.addChanged(topic)
    }
    if (whole) this.#fill(part, whole)
    const isLast = whole?.rest.length === 0
    // a slave does not follow the changes of its topics
    const version = whole && this.#broker.role.isSlave ? whole.dataVersion : this.#port.dataVersion()
    const isComplete = this.#changed.size === 0 && (whole ? isLast : !this.isOutdated)
    const table = part.table(isComplete ? version : this.#partVersion(version), isFirst && isComplete)
    if (!(await this.#port.register(table, part.deleted))) return false
    if (isLast && this.#whole === whole) {
      this.#whole = undefined
      this.#hasAll = true
    }
    return true
  }

  #fill(part: Part, whole: Whole): void {
    const { rest } = whole
    const hasTopics = !whole.isBegun || rest.length > 0
    whole.isBegun = true
    while (!part.isFull && rest.length > 0) {
      const name = rest.pop()?.name
      if (name !== undefined && name !== SystemTopic.AUTO_CREATE) part.add(name)
    }
    // the template comes last: producers would use its queues for topics that have no route yet
    if (hasTopics && rest.length === 0) part.add(SystemTopic.AUTO_CREATE)
  }

  #partVersion({ stateVersion }: DataVersion): DataVersion {
    return { counter: -++this.#partCount, stateVersion, timestamp: this.#broker.host.clock.nowMs() }
  }
}

/** A registration that leaves the topics at the NameServer as they are. */
export function emptyPart(broker: Broker, dataVersion: DataVersion): TopicConfigTable {
  return new Part(broker).table(dataVersion, false)
}

/** A registration by which brokers and tools find a broker, but clients do not. NameServers require two topics. */
export function namePart(broker: Broker, dataVersion: DataVersion): TopicConfigTable {
  const part = new Part(broker)
  part.add(broker.settings.brokerName)
  part.add(SystemTopic.SELF_TEST)
  return part.table(dataVersion, false)
}

/** The topics of one registration, with their mappings. */
class Part {
  /** A tool removes the routes only at the NameServers that it knows, and none of a deleted group. */
  readonly deleted: string[] = []
  readonly #broker: Broker
  readonly #configs = new Map<string, TopicConfig>()
  readonly #mappings = new Map<string, FastJson>()
  #bytes = 0

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /** NameServers refuse a new broker with one topic. */
  get isFull(): boolean {
    return this.#bytes >= PART_BYTES && (this.#configs.size > 1 || this.deleted.length >= DELETED_MAX)
  }

  /** Adds a topic that was created, changed or deleted. */
  addChanged(name: string): void {
    if (this.#broker.topics.get(name)) this.add(name)
    else {
      this.deleted.push(name)
      this.#bytes += TOPIC_BYTES + name.length
    }
  }

  /**
   * Adds a topic as clients must see it: with no more permissions than the broker has, and with closed
   * queues that still have unread messages.
   */
  add(name: string): void {
    const { mappings, topics } = this.#broker
    const topic = topics.get(name)
    if (!topic) return
    const { config, readQueueNums } = topic
    const perm = topics.routedPermOf(topic)
    const isSame = perm === config.perm && readQueueNums === config.readQueueNums
    this.#configs.set(name, isSame ? config : { ...config, perm, readQueueNums })
    this.#bytes += TOPIC_BYTES + 2 * name.length
    for (const [key, value] of config.attributes) this.#bytes += key.length + value.length
    const mapping = mappings.get(name)?.mapping
    if (!mapping) return
    this.#mappings.set(name, queueMappingInfoJson(mapping))
    this.#bytes += TOPIC_BYTES + 2 * name.length + MAPPED_QUEUE_BYTES * mapping.hostedQueues.size
  }

  /** @param isWhole whether the broker has no other topics */
  table(dataVersion: DataVersion, isWhole: boolean): TopicConfigTable {
    if (!isWhole) this.#mappings.set(PART_MARK, { bname: this.#broker.settings.brokerName, topic: PART_MARK })
    return {
      topicConfigTable: this.#configs,
      dataVersion,
      mappingDataVersion: DATA_VERSION_ZERO,
      topicQueueMappingInfoMap: this.#mappings,
      topicQueueMappingDetailMap: new Map(),
    }
  }
}
