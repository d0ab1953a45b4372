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

/** Maximum number of deleted topics per registration part. The first part of a full upload rarely has any. */
const DELETED_MAX = 200

/** Maximum number of changed topics to remember while a NameServer is down. The rest go with the next full upload. */
const PENDING_CHANGES_MAX = 1000

/**
 * Dummy mapping name that marks a partial registration. With deleteTopicWithBrokerRegistration, NameServers delete the
 * topics missing from a registration that has no mapping. No topic can have this name.
 */
const PART_MARK = '(part)'

export interface UploadPort {
  /**
   * Sends one registration.
   * @param deleted topics that the broker no longer has
   * @returns false if another broker has the name
   */
  register(topics: TopicConfigTable, deleted: readonly string[]): Promise<boolean>
  /** Returns the current data version of the broker's topic table. */
  dataVersion(): DataVersion
}

/** The state of a running upload of all topics. */
interface FullUpload {
  /** Topics that are not sent yet, in reverse order. */
  readonly rest: { readonly name: string }[]
  readonly dataVersion: DataVersion
  isBegun: boolean
}

/**
 * Sends a broker's topics to one NameServer, one part at a time, changed topics first. A part has its topics as they
 * are when it is sent, so it never undoes a change.
 *
 * NameServers skip a request with the previous request's version, and assume that they have all topics if the version
 * is the broker's. So only the last part has the true version, and each other part a new one with a negative counter.
 */
export class TopicUpload {
  /** How many registrations of all topics have begun. */
  fullUploadCount = 0
  readonly #broker: Broker
  readonly #port: UploadPort
  readonly #changedTopics = new Set<string>()
  #fullUpload: FullUpload | undefined
  #sending: Promise<boolean> | undefined
  /** Whether the NameServer has all topics, except for `#changedTopics`. */
  #hasAll = false
  /** The brokerPermission at the last full upload. `#closure` is the same for a drain's closing of topics. */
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

  /** Whether topics are being sent, so that the NameServer temporarily has a different version. */
  get isBusy(): boolean {
    return this.#sending !== undefined || this.#changedTopics.size > 0
  }

  /** Called when the NameServer may have lost topics. Sends nothing more until `sendAll`. */
  reset(): void {
    this.#fullUpload = undefined
    this.#hasAll = false
  }

  markChanged(topic: string): void {
    if (this.#hasAll || this.#fullUpload || this.#changedTopics.size < PENDING_CHANGES_MAX)
      this.#changedTopics.add(topic)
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
    if (!this.#fullUpload) {
      const { settings, topics } = this.#broker
      const rest = areNeeded ? topics.all().reverse() : []
      this.#fullUpload = { rest, dataVersion: this.#port.dataVersion(), isBegun: !areNeeded }
      this.fullUploadCount++
      this.#closure = topics.closure
      this.#permission = settings.brokerPermission
    }
    return this.sendChanged()
  }

  async #sendParts(): Promise<boolean> {
    const slices = new WorkSlices(this.#broker.host.clock)
    // Yield first, so that the caller can store the promise.
    await undefined
    try {
      while (this.#fullUpload || (this.#hasAll && this.#changedTopics.size > 0)) {
        if (!(await this.#sendPart())) this.reset()
        // Yield between parts, so that the uploads to several NameServers do not add up in one turn.
        else if (this.#fullUpload) await slices.pause()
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
    const whole = this.#fullUpload
    const part = new RegistrationPart(this.#broker)
    const isFirst = whole?.isBegun === false
    // Send the broker's own topic first, because brokers find each other by its route.
    if (isFirst) part.add(this.#broker.settings.brokerName)
    for (const topic of this.#changedTopics) {
      if (part.isFull) break
      this.#changedTopics.delete(topic)
      part.addChanged(topic)
    }
    if (whole) this.#fill(part, whole)
    const isLast = whole?.rest.length === 0
    // A slave does not track topic changes, so it keeps the version from the start of the upload.
    const version = whole && this.#broker.role.isSlave ? whole.dataVersion : this.#port.dataVersion()
    const isComplete = this.#changedTopics.size === 0 && (whole ? isLast : !this.isOutdated)
    const table = part.table(isComplete ? version : this.#partVersion(version), isFirst && isComplete)
    if (!(await this.#port.register(table, part.deleted))) return false
    if (isLast && this.#fullUpload === whole) {
      this.#fullUpload = undefined
      this.#hasAll = true
    }
    return true
  }

  #fill(part: RegistrationPart, whole: FullUpload): void {
    const { rest } = whole
    const hasTopics = !whole.isBegun || rest.length > 0
    whole.isBegun = true
    while (!part.isFull && rest.length > 0) {
      const name = rest.pop()?.name
      if (name !== undefined && name !== SystemTopic.AUTO_CREATE) part.add(name)
    }
    // The template topic comes last, or producers would use its queues for topics that have no route yet.
    if (hasTopics && rest.length === 0) part.add(SystemTopic.AUTO_CREATE)
  }

  #partVersion({ stateVersion }: DataVersion): DataVersion {
    return { counter: -++this.#partCount, stateVersion, timestamp: this.#broker.host.clock.nowMs() }
  }
}

/** A registration that leaves the topics at the NameServer as they are. */
export function emptyPart(broker: Broker, dataVersion: DataVersion): TopicConfigTable {
  return new RegistrationPart(broker).table(dataVersion, false)
}

/** Builds a registration that shows this broker to brokers and tools, but not clients. NameServers need two topics. */
export function nameOnlyPart(broker: Broker, dataVersion: DataVersion): TopicConfigTable {
  const part = new RegistrationPart(broker)
  part.add(broker.settings.brokerName)
  part.add(SystemTopic.SELF_TEST)
  return part.table(dataVersion, false)
}

/** The topics of one registration, with their mappings. */
class RegistrationPart {
  /** Deleted topics to report, as a tool removes routes only at NameServers it knows, and none for a deleted group. */
  readonly deleted: string[] = []
  readonly #broker: Broker
  readonly #configs = new Map<string, TopicConfig>()
  readonly #mappings = new Map<string, FastJson>()
  #bytes = 0

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /** Whether the part is full. One topic alone never is, because NameServers refuse a new broker with one topic. */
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

  /** Builds the topic table to send. @param isWhole whether the broker has no other topics */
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
