import { WorkSlices } from '../../base/work-slices.ts'
import {
  checkGroup,
  isRetryTopic,
  isVhostTopic,
  poppedTopicOf,
  retryTopicOf,
  reviveTopicOf,
} from '../../protocol/model/names.ts'
import { type RetryOwner, retryTopicsOf } from '../../protocol/model/retry-owner.ts'
import type { BrokerSettings } from '../broker-settings.ts'
import { rememberDeletedLocalTopic } from '../retention/deleted-local-topics.ts'
import type { TopicPolicies } from '../retention/topic-policies.ts'
import { shuttingDown } from '../shutting-down.ts'
import type { BrokerFeature } from '../tables/lifecycle/broker-feature.ts'
import type { AnnouncedDeletions } from '../tables/metadata/announced-deletions.ts'
import { isMarkName, markNameOf, popMarkNameOf } from '../tables/metadata/deletion-marks.ts'
import type { DeletionListener, StoredTable } from '../tables/metadata/metadata.ts'
import type { GroupClaims } from '../topics/clients/group-claims.ts'
import type { Replication } from '../topics/replication/replication.ts'
import type { QueueMappings } from '../topics/static/queue-mappings.ts'
import { DeletionPlan, type DeletionPlanParts, mayHaveRetries } from './deletion-plan.ts'
import { AbandonedTopics } from './leftovers/abandoned-topics.ts'

/** Delay before a topic that survived its deletion is registered again. Tools delete its route in the meantime. */
const ROUTE_AFTER_MS = 5000

/** A bulk deletion yields to the event loop after this many topic and queue folders, with one sync for them all. */
const FOLDERS_PER_TURN = 50

/** Deleting the offsets of this many consumer groups takes about as long as deleting one folder. */
const GROUPS_PER_FOLDER = 16

/** The parts of a broker that are used here. */
interface Broker extends DeletionPlanParts {
  readonly mappings: QueueMappings
  readonly settings: BrokerSettings
  readonly claims: GroupClaims
  readonly features: readonly BrokerFeature[]
  readonly metadata: { readonly tables: readonly StoredTable[] }
  readonly announcedDeletions: AnnouncedDeletions
  readonly policies: TopicPolicies
  readonly replication: Replication | undefined
}

/** Deletes topics and groups, with all that belongs to them. */
export class Deletions implements BrokerFeature {
  readonly tables: readonly StoredTable[]
  readonly abandoned: AbandonedTopics
  readonly #broker: Broker

  constructor(broker: Broker) {
    this.abandoned = new AbandonedTopics(broker, (topic, isWanted) => this.deleteTopicSafely(topic, isWanted))
    this.#broker = broker
    this.tables = broker.settings.isRaftMember ? [broker.announcedDeletions] : []
  }

  start(): void {
    this.abandoned.isActive = true
    this.finishAnnounced()
  }

  /** The tables and features to notify of deletions. A set avoids notifying an object twice if it is both. */
  get #listeners(): ReadonlySet<DeletionListener> {
    return new Set([...this.#broker.metadata.tables, ...this.#broker.features])
  }

  /**
   * Deletes a topic with its queues, consumer offsets and pending messages. A retry topic stays while another consumer
   * group that shares its name needs it.
   * @throws MqError invalidParameter
   */
  deleteTopic(topic: string): void {
    this.#execute(new DeletionPlan(this.#broker).addTopic(topic))
  }

  /**
   * Like `deleteTopic`, but a Raft group first commits an announcement of the deletion.
   * @param isStillWanted for the cleanup of unused queues: called after that commit, and false cancels the deletion. A
   * new leader that takes over before then keeps a topic that has received a message meanwhile
   * @returns undefined if it is done already
   */
  deleteTopicSafely(topic: string, isStillWanted?: () => boolean): Promise<void> | undefined {
    const { store, topics } = this.#broker
    const plan = new DeletionPlan(this.#broker)
    // A cleanup deletes only the retry topic itself, so that retries still waiting for their delay survive.
    if (isStillWanted && isRetryTopic(topic)) plan.topics.push(topic)
    else plan.addTopic(topic)
    const known = topics.get(topic)
    this.checkTopic(topic)
    if (!(known || plan.marked.length > 0 || store.queues.has(topic))) {
      this.#execute(plan)
      return undefined
    }
    if (isStillWanted) return this.#announceAndExecute(plan, isStillWanted, store.log.end)
    // Cancel if other requests have deleted the topic and created it again in the meantime.
    return this.#announceAndExecute(plan, () => !known || (topics.get(topic) ?? known) === known)
  }

  /** @throws MqError invalidParameter unless an admin may delete the topic */
  checkTopic(topic: string): void {
    this.#broker.topics.checkDeletion(topic)
    this.#broker.topics.checkUnlocked(topic)
  }

  /** Call after each await. @throws MqError busy if the broker has stopped or lost its leadership */
  checkOpen(): void {
    if (!this.#broker.store.isOpen) throw shuttingDown()
  }

  /** Deletes many topics in time slices. Reads each name from `names` only in the turn that begins its deletion. */
  async deleteTopics(names: Iterable<string>): Promise<void> {
    const { host, offsets, store, topics } = this.#broker
    const slices = new WorkSlices(host.clock)
    const part: string[] = []
    let folderCount = 0
    for (const name of names) {
      this.checkTopic(name)
      part.push(name)
      folderCount += 1 + (store.queues.has(name) ? (topics.get(name)?.config.readQueueNums ?? 1) : 0)
      folderCount += offsets.groupsOf(name).length / GROUPS_PER_FOLDER
      if (folderCount < FOLDERS_PER_TURN) continue
      folderCount = 0
      await this.#deleteTogether(part.splice(0))
      await slices.pause()
      this.checkOpen()
    }
    await this.#deleteTogether(part)
  }

  async #deleteTogether(names: readonly string[]): Promise<void> {
    if (names.length === 0) return
    const { topics } = this.#broker
    const plan = new DeletionPlan(this.#broker)
    for (const name of names) plan.addTopic(name)
    const known = names.map((name) => topics.get(name))
    const isKnown = (name: string, index: number): boolean => topics.get(name) === known[index]
    let isChanged = false
    await this.#announceAndExecute(plan, () => {
      isChanged = !names.every(isKnown)
      return !isChanged
    })
    // Another request has deleted, and perhaps recreated, one of the topics. Repeat with the unchanged ones.
    if (isChanged) await this.#deleteTogether(names.filter(isKnown))
  }

  /** Like `deleteTopicSafely`, for the topic of a stream or an exchange, which may be a system topic. */
  deleteVhostTopic(topic: string): Promise<void> | undefined {
    return this.#announceAndExecute(new DeletionPlan(this.#broker).addTopic(topic))
  }

  /**
   * Deletes a consumer group and its fully read retry topics. Deleting its offsets too drops all its retries.
   * @param keepsRetries true for a deletion that no admin has requested
   * @returns undefined if it is done already
   * @throws MqError invalidParameter if a protocol has claimed the group (`GroupClaims`)
   */
  deleteGroup(
    group: string,
    isOffsetsToo: boolean,
    { keepsRetries = false } = {},
  ): Promise<unknown> | undefined {
    return this.deleteGroups([group], isOffsetsToo, isOffsetsToo && !keepsRetries)
  }

  /** Like `deleteGroup` for several groups, in one turn and with shared syncs. A refusal deletes none. */
  deleteGroups(
    names: readonly string[],
    isOffsetsToo = true,
    dropsRetries = true,
  ): Promise<unknown> | undefined {
    const { claims, groups, offsets, inFlight } = this.#broker
    for (const group of names) claims.refuseChange(group, 'delete')
    const plan = new DeletionPlan(this.#broker)
    for (const group of names) {
      groups.delete(group)
      const markedFrom = plan.marked.length
      if (dropsRetries) plan.addGroup(group)
      const isUnmarked = (name: string): boolean =>
        !plan.marked.slice(markedFrom).some(({ topic }) => topic === poppedTopicOf(group, name))
      if (isOffsetsToo) this.invalidatePopRecords(group, offsets.topicsOf(group).filter(isUnmarked))
    }
    // Announce the deletion before the offsets go, because only they show which topics the group has popped from.
    const announced = plan.marked.length > 0 ? this.#announceAndExecute(plan) : undefined
    if (announced) for (const owner of plan.marked) inFlight.drop(owner)
    const finished = dropsRetries ? [] : names.flatMap((group) => this.abandoned.drainedRetryTopicsOf(group))
    for (const listener of this.#listeners)
      for (const group of names) listener.groupDeleted?.(group, isOffsetsToo)
    const pending = finished.flatMap((name) => this.abandoned.delete(name) ?? [])
    return pending.length > 0 ? Promise.all(pending) : announced
  }

  /**
   * Invalidates a group's pop records before its offsets are deleted. It may pop the same messages again, and after a
   * power loss the old records would hide a lost check point. Not needed with Raft, which commits both in order.
   */
  invalidatePopRecords(group: string, topics: readonly string[]): void {
    const { replication, settings, store } = this.#broker
    if (replication?.committed || !store.queues.has(reviveTopicOf(settings.brokerClusterName))) return
    this.#writeMarks(topics.map((topic) => popMarkNameOf(group, topic)))
  }

  /**
   * Drops a group's retries of a topic, and the messages that it has popped there.
   * @returns undefined if it is done already
   * @throws MqError topicNotExist, invalidParameter
   */
  skipRetries(group: string, topic: string): Promise<void> | undefined {
    const broker = this.#broker
    checkGroup(group)
    broker.topics.require(topic)
    if (!mayHaveRetries(broker, { group }) && !mayHaveRetries(broker, { group, topic })) return undefined
    const plan = new DeletionPlan(broker)
    plan.marked.push({ group, topic })
    return this.#announceAndExecute(plan)
  }

  /** Completes the deletions that the former leader has announced. */
  finishAnnounced(): void {
    const { announcedDeletions, offsets, store } = this.#broker
    const { all } = announcedDeletions
    if ([...all.keys()].some(isMarkName))
      this.#markOwnersDeleted(
        [...offsets.all()].filter(({ group, topic }) => all.has(markNameOf(group, topic))),
      )
    this.#writeMarks([...all.keys()].filter(isMarkName))
    for (const [name, cancelledFrom] of [...all]) {
      const mayCancel = Number.isFinite(cancelledFrom)
      if (mayCancel && store.queues.allOf(name).some(({ lastRecordAt }) => lastRecordAt >= cancelledFrom))
        announcedDeletions.delete(name)
    }
    this.#remove([...all.keys()])
  }

  /** Executes a deletion plan. A Raft group first commits an announcement of the deletion. */
  #announceAndExecute(
    plan: DeletionPlan,
    isStillWanted?: () => boolean,
    cancelledFrom?: number,
  ): Promise<void> | undefined {
    const { announcedDeletions, replication, store } = this.#broker
    const names = [...plan.marked.map(({ group, topic }) => markNameOf(group, topic)), ...plan.topics]
    if (!replication?.committed || names.length + plan.sharedRetryTopics.length === 0) {
      this.#execute(plan)
      return undefined
    }
    announcedDeletions.add(names, cancelledFrom)
    announcedDeletions.add(plan.sharedRetryTopics, store.log.end)
    const counts = plan.sharedRetryTopics.map((name) => this.abandoned.storedCount(name))
    return replication.committed().then(() => {
      try {
        const unchanged = plan.sharedRetryTopics.filter(
          (name, index) => this.abandoned.storedCount(name) === counts[index],
        )
        if (isStillWanted?.() ?? true) this.#execute(plan, unchanged)
        for (const name of [...names, ...plan.sharedRetryTopics]) announcedDeletions.delete(name)
      } catch (error) {
        // Report this member as failed: the deletion is committed, so the other members delete the queues.
        replication.failed?.(error)
        throw error
      }
    })
  }

  #execute(plan: DeletionPlan, shared = plan.sharedRetryTopics): void {
    this.#markOwnersDeleted(plan.marked)
    this.#remove([...new Set([...plan.topics, ...shared])])
    for (const name of plan.keptRetryTopics) this.#keepRetryTopic(name)
  }

  #markOwnersDeleted(owners: readonly RetryOwner[]): void {
    const { offsets, inFlight } = this.#broker
    this.#writeMarks(owners.map(({ group, topic }) => markNameOf(group, topic)))
    for (const owner of owners)
      if (offsets.find(owner.group, owner.topic ?? retryTopicOf(owner.group))) inFlight.drop(owner)
  }

  /** Writes the marks that hide older messages of deleted topics or groups. They replicate like topic deletions. */
  #writeMarks(names: readonly string[]): void {
    this.#broker.topics.deleteAll(names)
    for (const name of names) this.#broker.announcedDeletions.delete(name)
  }

  #remove(names: readonly string[]): void {
    for (const name of names) if (!isVhostTopic(name)) this.#broker.topics.checkDeletion(name)
    // Remove ordinary topics first, because ending their pops needs their retry topics.
    this.#removeTogether(names.filter((name) => !isRetryTopic(name)))
    this.#removeTogether(names.filter(isRetryTopic))
  }

  #removeTogether(names: readonly string[]): void {
    const { announcedDeletions, mappings, offsets, policies, store, topics } = this.#broker
    const listeners = this.#listeners
    for (const name of names) mappings.delete(name)
    topics.deleteAll(names.filter((name) => topics.get(name) || store.queues.has(name)))
    for (const name of names) {
      for (const group of offsets.groupsOf(name)) this.#forgetPops({ group, topic: name })
      rememberDeletedLocalTopic(policies, store, name)
      for (const listener of listeners) listener.topicDeleted?.(name)
      announcedDeletions.delete(name)
    }
  }

  /** Drops a group's in-flight pops from a deleted topic, also in retry topics that stay for other groups. */
  #forgetPops(owner: RetryOwner): void {
    const { offsets, inFlight } = this.#broker
    if (!mayHaveRetries(this.#broker, owner)) return
    inFlight.drop(owner)
    for (const name of retryTopicsOf(owner)) {
      const state = offsets.find(owner.group, name)
      if (state) offsets.delete(state)
    }
  }

  #keepRetryTopic(name: string): void {
    const { host, scope, topics } = this.#broker
    host.log.info({ topic: name }, 'keeping a retry topic that another group uses')
    scope.after(ROUTE_AFTER_MS, () => {
      const topic = topics.get(name)
      if (topic) topics.notifyQueuesChanged(topic)
    })
  }
}
