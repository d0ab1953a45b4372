import { MqError } from '../../../../base/errors.ts'
import { DELETED_LETTERS } from '../../../../base/release.ts'
import { forEachInSteps, mapInSteps, type Steps } from '../../../../base/steps.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../../../base/work-slices.ts'
import { checkCompactable } from '../../../../broker/admin/compactable.ts'
import { areMapsEqual, type PendingChange } from '../../../../broker/admin/definitions.ts'
import type { NextTopic } from '../../../../broker/admin/shared-definitions.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { DELETED_RECORDS } from '../../../../broker/retention/retention-rule.ts'
import type { SettingsChange, TopicState } from '../../../../broker/retention/topic-retention.ts'
import { checkTopicRules } from '../../../../broker/retention/topic-rules.ts'
import { shuttingDown } from '../../../../broker/shutting-down.ts'
import { shownSettings, withLocalMark } from '../../../../broker/tables/tier/local-topics.ts'
import { storedMsAt } from '../../../../broker/topics/offsets/stored-time.ts'
import { nextMapping } from '../../../../broker/topics/static/mapping-rules.ts'
import type { TopicOffset, TopicStats } from '../../../../protocol/body/topic-stats.ts'
import {
  alterAttributes,
  topicAttributeRules,
  withoutRepeated,
} from '../../../../protocol/model/attributes.ts'
import type { ChangeScope } from '../../../../protocol/model/change-scope.ts'
import type { MessageQueue } from '../../../../protocol/model/message-queue.ts'
import { isDlqTopic, isRetryTopic, SystemTopic } from '../../../../protocol/model/names.ts'
import { isValidPermission } from '../../../../protocol/model/permission.ts'
import { physicalQueueCount, type QueueMapping } from '../../../../protocol/model/queue-mapping.ts'
import { RESERVE_TIME } from '../../../../protocol/model/reserve-time.ts'
import { TOPIC_QUEUES_MAX, type TopicConfig } from '../../../../protocol/model/topic-config.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import { rocketmqModel } from '../rocketmq-model.ts'

/** Topics per page of the end offset report. Small enough to respond in time, even if all queues must be opened. */
const END_TOPICS_PER_PAGE = 2000

/** Queues read before yielding. The number is high because a queue's end offset is usually in memory. */
const END_QUEUES_PER_SLICE = 16_384

const UNUSED_QUEUE: TopicOffset = { minOffset: 0, maxOffset: 0, lastUpdateTimestamp: 0 }

export interface TopicChange extends TopicConfig, SettingsChange {}

/** Admin operations on topics (docs/protocol/requests.md#administration). */
export class TopicAdmin {
  readonly #broker: Broker

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /**
   * Creates or changes topics. Changes none if one of them is invalid. Skips topics without changes.
   * @param wanted the configurations; their attributes are changes, as `+name` and `-name`
   * @throws MqError invalidParameter
   */
  *putting(
    wanted: readonly TopicChange[],
    scope?: ChangeScope,
    stated?: readonly string[],
  ): Steps<PendingChange> {
    // Apply the changes only when the edit runs, because another admin may change the topics after the check.
    const edits = yield* mapInSteps(yield* this.checking(wanted), (each) => ({
      name: each.topicName,
      stated,
      next: (present: TopicState) => this.#stateAfterChange(each, present),
    }))
    return yield* this.#broker.definitions.puttingTopics(edits, scope)
  }

  /**
   * Validates topic configurations without changing anything.
   * @returns the last entry for each topic
   * @throws as `putting`
   */
  *checking(wanted: readonly TopicChange[]): Steps<TopicChange[]> {
    const { definitions, topics } = this.#broker
    const byName = new Map<string, TopicChange>()
    yield* forEachInSteps(wanted, (each) => {
      const present = definitions.topic(each.topicName)
      const { config, configs, named } = this.#stateAfterChange(each, present)
      const isSame = definitions.hasTopic(config) && areMapsEqual(configs, present.configs) && !named?.length
      if (!isSame) topics.checkName(each.topicName)
      byName.set(each.topicName, each)
    })
    return [...byName.values()]
  }

  /**
   * Creates or changes a static topic.
   * @param isForced whether the mapping may contradict the present one
   * @throws MqError invalidParameter
   */
  putStatic(wanted: TopicConfig, mapping: QueueMapping, isForced: boolean): void {
    const { definitions, mappings, queries, settings, topics } = this.#broker
    const { pulls } = this.#broker.feature(rocketmqModel)
    const { topicName } = wanted
    if (mapping.topic !== topicName || mapping.bname !== settings.brokerName)
      throw new MqError(
        'invalidParameter',
        `the mapping must be for topic ${topicName} on ${settings.brokerName}, got ${mapping.topic} on ${mapping.bname}`,
      )
    if (isRetryTopic(topicName) || isDlqTopic(topicName))
      throw new MqError('invalidParameter', `topic ${topicName} belongs to a group, and cannot be static`)
    if (definitions.shared?.view.sharesOf(topicName))
      throw new MqError(
        'invalidParameter',
        `topic ${topicName} is in the catalogue, and cannot become static`,
      )
    const before = mappings.get(topicName)
    const next = nextMapping(before?.mapping, mapping, isForced)
    const present = definitions.topic(topicName)
    const { config, configs, named } = this.#stateAfterChange(wanted, present, next)
    topics.checkName(topicName)
    if (named?.length || !areMapsEqual(configs, present.configs))
      this.#broker.policies.set(topicName, configs, named)
    // Changing the topic triggers a later NameServer registration, which includes the mapping.
    topics.put(config)
    mappings.put(next)
    for (const { id, physical } of before?.led ?? []) {
      if (mappings.get(topicName)?.find(id)?.newest.queueId === physical.queueId) continue
      mappings.putLeft({ ...physical, id, lateOffset: queries.consumableEnd(physical) })
      pulls.release(physical)
    }
  }

  /**
   * Deletes a topic and its pop retry topics.
   * @returns undefined if the deletion is already complete
   * @throws MqError invalidParameter
   */
  delete(name: string, scope?: ChangeScope): PendingChange {
    if (name.trim() === '') throw new MqError('invalidParameter', 'the topic name is empty')
    return this.#broker.definitions.deleteTopic(name, scope)
  }

  /**
   * Deletes a topic's stored messages for all readers, including those in removed queues.
   * @returns the number of deleted offsets
   * @throws MqError topicNotExist, invalidParameter
   */
  *purging(name: string, isPreview: boolean): Steps<number> {
    const { closingQueues, settings, store, topicRetention, topics, views } = this.#broker
    const topic = topics.require(name)
    if (topic.isSystem && name !== settings.msgTraceTopicName)
      throw new MqError('invalidParameter', `system topic ${name} cannot be emptied`)
    if (topicRetention.unadoptedOf(name).some((each) => each !== DELETED_RECORDS))
      throw new MqError(
        'invalidParameter',
        `topic ${name} has retention settings from before TernMQ 0.12.0. Set them again, or run ternmq cluster upgrade`,
      )
    const existing = store.queues.finderOf(name)
    const ends = new Map<number, number>()
    let count = 0
    for (let queueId = closingQueues.existingQueueCount(topic) - 1; queueId >= 0; queueId--) {
      const queue = topic.isDeleted ? undefined : existing(queueId)
      if (queue) {
        ends.set(queueId, queue.maxOffset)
        const view = views.of(queue, 'topic')
        count += Math.max(queue.maxOffset - view.start - view.deletedCount(), 0)
      }
      yield
    }
    if (!isPreview && !topic.isDeleted) topicRetention.deleteRecords(name, ends)
    return count
  }

  /**
   * Deletes single dead letters for all readers. @returns the number of those that had not been deleted before
   * @param isPreview whether only to check the request
   * @throws MqError topicNotExist, invalidParameter, notSupported below the feature level; as `DeletedLetters.add`
   */
  deleteLetters(queue: TopicQueue, offsets: readonly number[], isPreview: boolean): number {
    const { store, topics, views } = this.#broker
    store.features.check(DELETED_LETTERS)
    const view = isDlqTopic(topics.require(queue.topic).name) ? views.at(queue, 'all') : undefined
    if (!view || offsets.some((offset) => offset < 0 || offset >= view.end))
      throw new MqError(
        'invalidParameter',
        `queue ${queue.queueId} of ${queue.topic} has no such dead letters`,
      )
    const before = view.deletedCount()
    if (!isPreview) views.deletedLetters.add(queue, offsets, view.start)
    return view.deletedCount() - before
  }

  /**
   * The number of a topic's offsets from `from`, and before `end`, whose dead letters were deleted one by one.
   * @param queueId negative for all queues
   */
  deletedLetterCount({ queueId, topic }: TopicQueue, from: number, end: number): number {
    const { store, views } = this.#broker
    return (isDlqTopic(topic) ? store.queues.allOf(topic) : [])
      .filter((queue) => queueId < 0 || queue.queueId === queueId)
      .map((queue) => views.of(queue))
      .reduce((sum, view) => sum + view.deletedCount(from) - view.deletedCount(end), 0)
  }

  /**
   * Deletes the queues of topics that no longer exist, except system topics. Does nothing on a slave, which may
   * replicate messages before their topic, and gets deletions from its master.
   * @returns names of these topics
   * @throws MqError busy if the broker stops meanwhile
   */
  async deleteUnusedQueues(): Promise<string[]> {
    const { host, role, store, topics } = this.#broker
    if (role.isSlave) return []
    const slices = new WorkSlices(host.clock)
    const unused: string[] = []
    for (const name of await store.queues.folders.listNames(slices)) {
      if (slices.isDue()) await slices.pause()
      // Stop if the store has closed: a Raft member that lost its leadership has reopened these files.
      if (!store.isOpen) throw shuttingDown()
      if (topics.get(name) || topics.isSystem(name) || !store.queues.folders.hasFolder(name)) continue
      // Keep a topic with pending timers: nobody has deleted it, and the deletion would drop them.
      if (this.#broker.timers.counts().of(name) > 0) continue
      unused.push(name)
      await this.#broker.deletions.deleteTopicSafely(name, () => !topics.get(name))
      if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
    }
    return unused
  }

  /**
   * Returns the offset range of each queue of a topic.
   * @throws MqError topicNotExist
   */
  async stats(name: string): Promise<TopicStats> {
    const { host, queries, settings, store, topics } = this.#broker
    const { config, puts, readQueueNums } = topics.require(name)
    const slices = new WorkSlices(host.clock)
    const offsetTable = new Map<MessageQueue, TopicOffset>()
    const existing = store.queues.finderOf(name)
    for (let queueId = 0; queueId < Math.max(readQueueNums, config.writeQueueNums); queueId++) {
      if (slices.isDue()) await slices.pause()
      const queue = { topic: name, brokerName: settings.brokerName, queueId }
      if (!existing(queueId)) {
        offsetTable.set(queue, UNUSED_QUEUE)
        continue
      }
      const maxOffset = queries.max(queue)
      const lastUpdateTimestamp = (await storedMsAt(store, queue, maxOffset - 1)) ?? 0
      offsetTable.set(queue, { minOffset: queries.min(queue), maxOffset, lastUpdateTimestamp })
    }
    return { offsetTable, topicPutTps: puts.tps(host.clock.monoMs()) }
  }

  /**
   * Reports the sum of the end offsets of each topic of a page, without system topics.
   * @param page `seq`: index of its first topic; `emptyMax`: maximum number of reported topics that have
   *   never had a message
   * @returns `seq` of the next page; undefined after the last one
   */
  async forEachEndOffset(
    { seq, emptyMax }: { readonly seq: number; readonly emptyMax: number },
    report: (topic: string, end: number) => void,
  ): Promise<number | undefined> {
    const { host, store, topics } = this.#broker
    const slices = new WorkSlices(host.clock, END_QUEUES_PER_SLICE)
    const all = topics.all()
    const next = seq + END_TOPICS_PER_PAGE
    let emptyCount = 0
    for (const { config, name, readQueueNums } of all.slice(seq, next).filter(({ isSystem }) => !isSystem)) {
      const existing = store.queues.finderOf(name)
      let end = 0
      for (let queueId = 0; queueId < Math.max(readQueueNums, config.writeQueueNums); queueId++) {
        if (slices.isDue()) await slices.pause()
        end += existing(queueId)?.maxOffset ?? 0
      }
      if (end > 0 || emptyCount++ < emptyMax) report(name, end)
    }
    return next < all.length ? next : undefined
  }

  /** Returns the names of RocketMQ's system topics, including those of this cluster and broker. */
  systemTopics(): string[] {
    const { topics } = this.#broker
    const own = topics.all().filter(({ isSystem }) => isSystem)
    return [...new Set([...Object.values(SystemTopic), ...own.map(({ name }) => name)])]
  }

  /** Returns the groups that consume a topic: those with connected consumers, and those with offsets in it. */
  groupsOf(topic: string): string[] {
    const { clients, offsets } = this.#broker
    return [...new Set([...clients.groupsSubscribedTo(topic), ...offsets.groupsOf(topic)])]
  }

  #stateAfterChange(
    wanted: TopicChange,
    present: TopicState,
    mapping: QueueMapping | undefined = this.#broker.mappings.get(wanted.topicName)?.mapping,
  ): NextTopic {
    const config = this.#configOf(wanted, present.config, mapping)
    const { store, topicRetention } = this.#broker
    const { configs, named } = topicRetention.settingsAfter(wanted, present)
    const before = present.configs
    checkCompactable(this.#broker, wanted.topicName, before, configs)
    checkTopicRules(store.features, before, configs)
    const seen = wanted.policy ? shownSettings(store, before) : before
    return { config, named, configs: withLocalMark(store, configs, { before, seen, named }) }
  }

  #configOf(
    { named: _named, policy: _policy, ...wanted }: TopicChange,
    known: TopicConfig | undefined,
    mapping: QueueMapping | undefined,
  ): TopicConfig {
    const { perm, readQueueNums, topicName, writeQueueNums } = wanted
    // A static topic needs exactly the queues of its segments, which may be none on this broker.
    const needed = mapping && physicalQueueCount(mapping)
    const of = mapping ? ` of static topic ${topicName}` : ''
    checkQueueNums(`readQueueNums${of}`, readQueueNums, needed ?? 1)
    // Zero write queues are allowed: producers then leave the broker while consumers finish.
    checkQueueNums(`writeQueueNums${of}`, writeQueueNums, needed ?? 0)
    if (!isValidPermission(perm))
      throw new MqError('invalidParameter', `perm must be from 0 to 7, got ${perm}`)
    if (
      wanted.attributes.get('+message.type') === 'MIXED' &&
      this.#broker.settings.enableMixedMessageType === false
    )
      throw new MqError(
        'invalidParameter',
        'MIXED message type is not supported: enableMixedMessageType is off',
      )
    // Allow removing the retention time, which tools see as an attribute even if it is not stored as one.
    const isShown = known && wanted.attributes.has(`-${RESERVE_TIME}`)
    const current = (isShown ? this.#broker.topicRetention.withReserveTime(known) : known)?.attributes
    const changes = this.#broker.definitions.shared
      ? withoutRepeated(topicAttributeRules, current, wanted.attributes)
      : wanted.attributes
    return { ...wanted, attributes: alterAttributes(topicAttributeRules, current, changes) }
  }
}

function checkQueueNums(name: string, value: number, min: number): void {
  if (value >= min && value <= TOPIC_QUEUES_MAX) return
  throw new MqError('invalidParameter', `${name} must be from ${min} to ${TOPIC_QUEUES_MAX}, got ${value}`)
}
