import { MqError } from '../../../../base/errors.ts'
import { forEachInSteps, mapInSteps, type Steps } from '../../../../base/steps.ts'
import type { PendingChange } from '../../../../broker/admin/definitions.ts'
import type { Broker } from '../../../../broker/broker.ts'
import {
  alterAttributes,
  groupAttributeRules,
  withoutRepeated,
} from '../../../../protocol/model/attributes.ts'
import { checkGroup } from '../../../../protocol/model/names.ts'
import {
  type SubscriptionGroupConfig,
  type SubscriptionGroupTable,
  subscriptionGroupConfig,
} from '../../../../protocol/model/subscription-group-config.ts'

/** Maximum number of queues of a topic, which also applies to retry topics. */
const RETRY_QUEUES_MAX = 65_536

/** Admin operations on consumer groups (docs/protocol/requests.md#administration). */
export class GroupAdmin {
  readonly #broker: Broker

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /**
   * Creates or changes groups. Changes none if one of them is invalid.
   * @param wanted the configurations; their attributes are changes, as `+name` and `-name`
   * @throws MqError invalidParameter
   */
  *putting(wanted: readonly SubscriptionGroupConfig[]): Steps<PendingChange> {
    // Apply the attribute changes only when the edit runs: another admin may change the groups after the check.
    const edits = yield* mapInSteps(yield* this.checking(wanted), (each) => ({
      name: each.groupName,
      next: (present: SubscriptionGroupConfig | undefined) => this.#configOf(each, present),
    }))
    return yield* this.#broker.definitions.puttingGroups(edits)
  }

  /**
   * Validates group configurations without changing anything.
   * @returns the last entry for each group
   * @throws as `putting`
   */
  *checking(wanted: readonly SubscriptionGroupConfig[]): Steps<SubscriptionGroupConfig[]> {
    const byName = new Map<string, SubscriptionGroupConfig>()
    yield* forEachInSteps(wanted, (each) => {
      this.#configOf(each, this.#broker.groups.get(each.groupName))
      byName.set(each.groupName, each)
    })
    return [...byName.values()]
  }

  /**
   * Returns the configuration of a group. If the group does not exist but clients may create
   * groups, returns the configuration that it would get. RocketMQ creates it in that case, and
   * tools that query several brokers of a cluster require a response from each.
   * @throws MqError groupNotExist, invalidParameter if the name is invalid
   */
  config(name: string): SubscriptionGroupConfig {
    const config = this.#broker.groups.get(name)
    if (config) return config
    if (!this.#broker.groups.mayCreate(name))
      throw new MqError('groupNotExist', `subscription group ${name} does not exist`)
    checkGroup(name)
    return subscriptionGroupConfig(name)
  }

  /** Returns a table with the configuration of this group only. Empty if it does not exist. */
  tableOf(name: string): SubscriptionGroupTable {
    const { groups } = this.#broker
    const config = groups.get(name)
    const subscriptionGroupTable = new Map(config && [[name, config]])
    return { subscriptionGroupTable, forbiddenTable: new Map(), dataVersion: groups.dataVersion }
  }

  /**
   * Allows or forbids a group to read a topic.
   * @param isReadable undefined: changes nothing
   * @throws MqError groupNotExist, topicNotExist
   */
  setReadable(group: string, topic: string, isReadable: boolean | undefined): PendingChange {
    const { definitions, groups, topics } = this.#broker
    // Check the topic first, so that a refused request creates no group.
    if (!definitions.topic(topic).config) topics.require(topic)
    const config = groups.getOrCreate(group)
    return isReadable === undefined ? undefined : definitions.setReadable(config, topic, isReadable)
  }

  #configOf(
    wanted: SubscriptionGroupConfig,
    present: SubscriptionGroupConfig | undefined,
  ): SubscriptionGroupConfig {
    const { groupName, retryMaxTimes, retryQueueNums } = wanted
    checkGroup(groupName)
    if (retryQueueNums < 0 || retryQueueNums > RETRY_QUEUES_MAX) {
      throw new MqError(
        'invalidParameter',
        `retryQueueNums must be from 0 to ${RETRY_QUEUES_MAX}, got ${retryQueueNums}`,
      )
    }
    if (retryMaxTimes < -1)
      throw new MqError('invalidParameter', `retryMaxTimes must be -1 or more, got ${retryMaxTimes}`)
    const current = present?.attributes
    const changes = this.#broker.definitions.shared
      ? withoutRepeated(groupAttributeRules, current, wanted.attributes)
      : wanted.attributes
    return { ...wanted, attributes: alterAttributes(groupAttributeRules, current, changes) }
  }
}
