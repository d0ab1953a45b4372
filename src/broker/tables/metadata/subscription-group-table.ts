import { MqError } from '../../../base/errors.ts'
import type { HeapBudget } from '../../../base/heap-budget.ts'
import type { Clock } from '../../../base/host.ts'
import type { Steps } from '../../../base/steps.ts'
import type { FastJsonObject } from '../../../protocol/json/fastjson.ts'
import { writeFastJson } from '../../../protocol/json/fastjson-writer.ts'
import { JsonFields, readInteger } from '../../../protocol/json/json-fields.ts'
import {
  DATA_VERSION_ZERO,
  type DataVersion,
  nextDataVersion,
  readDataVersion,
} from '../../../protocol/model/data-version.ts'
import { checkGroup, hasSystemPrefix, SystemGroup } from '../../../protocol/model/names.ts'
import {
  decodeSubscriptionGroupConfig,
  FORBIDDEN_READ,
  type SubscriptionGroupTable as GroupTableBody,
  readSubscriptionGroupConfig,
  type SubscriptionGroupConfig,
  subscriptionGroupConfig,
  subscriptionGroupConfigJson,
  subscriptionGroupTableJson,
} from '../../../protocol/model/subscription-group-config.ts'
import type { BrokerSettings } from '../../broker-settings.ts'
import type { LargeMetadataTable } from './metadata.ts'

/**
 * Groups that RocketMQ's tools and gateways use. Created at the start, with broadcasting allowed
 * (SubscriptionGroupManager.init).
 */
const SYSTEM_GROUPS = [
  SystemGroup.TOOLS_CONSUMER,
  SystemGroup.FILTERSRV_CONSUMER,
  SystemGroup.SELF_TEST_CONSUMER,
  SystemGroup.ONS_HTTP_PROXY,
  SystemGroup.ONS_API_PULL,
  SystemGroup.ONS_API_PERMISSION,
  SystemGroup.ONS_API_OWNER,
  SystemGroup.TRANS,
]

/** Estimated memory of a consumer group, including its counters and Kafka group state. */
export const GROUP_BYTES = 2048

/**
 * All consumer groups of a broker and their settings: RocketMQ's SubscriptionGroupManager and
 * subscriptionGroup.json.
 */
export class SubscriptionGroupTable implements LargeMetadataTable {
  readonly fileName = 'subscriptionGroup.json'
  readonly about = 'consumer groups'
  readonly journalKind = 'g'
  readonly syncsAtOnce = true
  onChange: (text: string) => void = () => undefined
  dataVersion: DataVersion = DATA_VERSION_ZERO
  readonly #settings: BrokerSettings
  readonly #clock: Clock
  readonly #memory: HeapBudget
  #groups = new Map<string, SubscriptionGroupConfig>()
  /** Bits of forbidden actions, by group and topic. */
  #forbidden = new Map<string, Map<string, number>>()
  /** Groups that consumers have created since the start, and that still exist. */
  readonly #autoCreated = new Set<string>()

  constructor(settings: BrokerSettings, clock: Clock, memory: HeapBudget) {
    this.#memory = memory
    this.#settings = settings
    this.#clock = clock
  }

  get count(): number {
    return this.#groups.size
  }

  get memoryBytes(): number {
    return this.#groups.size * GROUP_BYTES
  }

  get(name: string): SubscriptionGroupConfig | undefined {
    return this.#groups.get(name)
  }

  /**
   * Returns a group. Creates it with defaults if it does not exist and that is allowed.
   * @param use `expires`: its protocol deletes unused groups, so by default only the memory budget limits them
   * @throws MqError groupNotExist, invalidParameter, outOfMemory
   */
  getOrCreate(name: string, use?: { readonly expires: boolean }): SubscriptionGroupConfig {
    const known = this.#groups.get(name)
    if (known) return known
    if (!this.mayCreate(name)) {
      throw new MqError(
        'groupNotExist',
        `subscription group ${name} does not exist, and autoCreateSubscriptionGroup is off: create the group first, with ternmq group create`,
      )
    }
    const isCounted = !(use?.expires && this.#settings.isGroupLimitDefault)
    if (isCounted && this.#autoCreated.size >= this.#settings.autoCreatedGroupsMax) {
      throw new MqError(
        'groupNotExist',
        `cannot create subscription group ${name.slice(0, 300)}: clients have already created ${this.#autoCreated.size} groups (autoCreatedGroupsMax)`,
      )
    }
    this.#memory.admit('groups', GROUP_BYTES)
    const config = subscriptionGroupConfig(name)
    this.put(config)
    if (isCounted) this.#autoCreated.add(name)
    return config
  }

  /** Whether the settings let a client create this group by using it. */
  mayCreate(name: string): boolean {
    const { autoCreateSubscriptionGroup, enableCreateSysGroup = true } = this.#settings
    return autoCreateSubscriptionGroup || (enableCreateSysGroup && hasSystemPrefix(name))
  }

  configs(): SubscriptionGroupConfig[] {
    return [...this.#groups.values()]
  }

  addSystemGroups(): void {
    for (const name of SYSTEM_GROUPS) {
      if (!this.#groups.has(name))
        this.#groups.set(name, subscriptionGroupConfig(name, { consumeBroadcastEnable: true }))
    }
  }

  /**
   * Creates or changes a group.
   * @throws MqError invalidParameter if the name is invalid
   */
  put(config: SubscriptionGroupConfig): void {
    checkGroup(config.groupName)
    this.#groups.set(config.groupName, config)
    this.#changed(`+${writeFastJson(subscriptionGroupConfigJson(config))}`)
  }

  /** @returns whether the group existed */
  delete(name: string): boolean {
    const wasForbidden = this.#forbidden.delete(name)
    const wasThere = this.#groups.delete(name)
    this.#autoCreated.delete(name)
    if (wasThere || wasForbidden) this.#changed(`-${name}`)
    return wasThere
  }

  /** Whether the group may read the topic. */
  mayRead(group: string, topic: string): boolean {
    return ((this.#forbidden.get(group)?.get(topic) ?? 0) & FORBIDDEN_READ) === 0
  }

  /** Allows or forbids a group to read a topic (UPDATE_AND_GET_GROUP_FORBIDDEN). */
  setReadable(group: string, topic: string, isReadable: boolean): void {
    const topics = this.#forbidden.get(group) ?? new Map<string, number>()
    const bits = topics.get(topic) ?? 0
    topics.set(topic, isReadable ? bits & ~FORBIDDEN_READ : bits | FORBIDDEN_READ)
    this.#forbidden.set(group, topics)
    this.#changed(`!${JSON.stringify([group, topic, topics.get(topic)])}`)
  }

  /** Returns a copy of the forbidden actions of some groups, by group and topic. */
  forbiddenOf(groups: readonly SubscriptionGroupConfig[]): GroupTableBody['forbiddenTable'] {
    const names = groups.map(({ groupName }) => groupName).filter((name) => this.#forbidden.has(name))
    return new Map(names.map((name) => [name, new Map(this.#forbidden.get(name))]))
  }

  *prepare(content: Buffer): Steps<() => void> {
    const groups = new Map<string, SubscriptionGroupConfig>()
    const forbidden = new Map<string, Map<string, number>>()
    const fields = yield* JsonFields.ofFileInSteps(content, this.fileName, {
      subscriptionGroupTable: (name, value, path) =>
        groups.set(name, readSubscriptionGroupConfig(new JsonFields(value, path))),
      forbiddenTable: (name, topics, path) =>
        forbidden.set(name, new JsonFields({ topics }, path).table('topics', readInteger)),
    })
    const dataVersion = readDataVersion(fields.optionalObject('dataVersion'))
    return () => {
      this.#groups = groups
      this.#forbidden = forbidden
      this.dataVersion = dataVersion
    }
  }

  replay(text: string): void {
    const rest = text.slice(1)
    if (text[0] === '-') {
      this.#groups.delete(rest)
      this.#autoCreated.delete(rest)
      this.#forbidden.delete(rest)
    } else if (text[0] === '!') {
      const [group, topic, bits]: [string, string, number] = JSON.parse(rest)
      this.#forbidden.set(group, (this.#forbidden.get(group) ?? new Map<string, number>()).set(topic, bits))
    } else {
      const config = decodeSubscriptionGroupConfig(Buffer.from(rest))
      this.#groups.set(config.groupName, config)
    }
    this.dataVersion = nextDataVersion(this.dataVersion, this.#clock.nowMs())
  }

  content(): FastJsonObject {
    const forbiddenTable = new Map(Array.from(this.#forbidden, ([group, topics]) => [group, new Map(topics)]))
    return subscriptionGroupTableJson(this.configs(), { dataVersion: this.dataVersion, forbiddenTable })
  }

  #changed(text: string): void {
    this.dataVersion = nextDataVersion(this.dataVersion, this.#clock.nowMs())
    this.onChange(text)
  }
}
