import { WorkSlices } from '../../base/work-slices.ts'
import {
  checkGroup,
  isHostTopic,
  isRetryTopic,
  poppedTopicOf,
  retryTopicOf,
  reviveTopicOf,
} from '../../protocol/model/names.ts'
import { type RetryOwner, retryTopicsOf } from '../../protocol/model/retry-owner.ts'
import type { BrokerSettings } from '../broker-settings.ts'
import { rememberLocal } from '../retention/deleted-local-topics.ts'
import type { TopicPolicies } from '../retention/topic-policies.ts'
import { shuttingDown } from '../shutting-down.ts'
import type { BrokerFeature } from '../tables/lifecycle/broker-feature.ts'
import type { AnnouncedDeletions } from '../tables/metadata/announced-deletions.ts'
import { isMarkName, markNameOf, popMarkNameOf } from '../tables/metadata/deletion-marks.ts'
import type { DeletionListener, StoredTable } from '../tables/metadata/metadata.ts'
import type { GroupClaims } from '../topics/clients/group-claims.ts'
import type { Replication } from '../topics/replication/replication.ts'
import type { QueueMappings } from '../topics/static/queue-mappings.ts'
import { DeletionPlan, mayHaveRetries, type PlanParts } from './deletion-plan.ts'
import { AbandonedTopics } from './leftovers/abandoned-topics.ts'

/** Tools delete the route after the topic. A topic that stays is registered again after this time. */
const ROUTE_AFTER_MS = 5000

/** A deletion of several topics ends its turn at so many topics and queues with files. It syncs once for them. */
const FOLDERS_PER_TURN = 50

/** The deletion of the offsets of so many groups takes about as long as that of a folder. */
const GROUPS_PER_FOLDER = 16

/** The parts of a broker that are used here. */
interface Broker extends PlanParts {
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

  /** A feature can be its own table. */
  get #listeners(): ReadonlySet<DeletionListener> {
    return new Set([...this.#broker.metadata.tables, ...this.#broker.features])
  }

  /**
   * Deletes a topic, its queues, the offsets in it and all that is pending for it. A retry topic stays while
   * another owner of its name needs it.
   * @throws MqError invalidParameter
   */
  deleteTopic(topic: string): void {
    this.#carryOut(new DeletionPlan(this.#broker).addTopic(topic))
  }

  /**
   * Like `deleteTopic`, but a Raft group commits the announcement first.
   * @param isStillWanted for the cleanup of unused queues; asked after that. If the next leader gets there first,
   *   it keeps a topic that has got a message meanwhile
   * @returns undefined if it is done already
   */
  deleteTopicSafely(topic: string, isStillWanted?: () => boolean): Promise<void> | undefined {
    const { store, topics } = this.#broker
    const plan = new DeletionPlan(this.#broker)
    // a cleanup must not drop the retries that wait for their delay
    if (isStillWanted && isRetryTopic(topic)) plan.topics.push(topic)
    else plan.addTopic(topic)
    const known = topics.get(topic)
    this.checkTopic(topic)
    if (!(known || plan.marked.length > 0 || store.queues.has(topic))) {
      this.#carryOut(plan)
      return undefined
    }
    if (isStillWanted) return this.#announce(plan, isStillWanted, store.log.end)
    // another request can delete the topic first, and a third one create it again
    return this.#announce(plan, () => !known || (topics.get(topic) ?? known) === known)
  }

  /** @throws MqError invalidParameter unless an admin may delete the topic */
  checkTopic(topic: string): void {
    this.#broker.topics.checkDeletion(topic)
    this.#broker.topics.checkUnlocked(topic)
  }

  /** Must follow a pause. @throws MqError busy if the broker has stopped or lost its leadership */
  checkOpen(): void {
    if (!this.#broker.store.isOpen) throw shuttingDown()
  }

  /** Like `deleteTopicSafely` for each name, in slices. Each name is read in the turn that begins its deletion. */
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
    await this.#announce(plan, () => {
      isChanged = !names.every(isKnown)
      return !isChanged
    })
    // another request has deleted one of them first, and a third one can have created it again
    if (isChanged) await this.#deleteTogether(names.filter(isKnown))
  }

  /** Like `deleteTopicSafely`, for the topic of a stream or an exchange, which may be a system topic. */
  deleteHostTopic(topic: string): Promise<void> | undefined {
    return this.#announce(new DeletionPlan(this.#broker).addTopic(topic))
  }

  /**
   * Deletes a group and the retry topics that it has read to their end. With its offsets, all its retries go.
   * @param keepsRetries for a deletion that no admin has requested
   * @returns undefined if it is done already
   * @throws MqError invalidParameter if a protocol holds it (`GroupClaims`)
   */
  deleteGroup(
    group: string,
    isOffsetsToo: boolean,
    { keepsRetries = false } = {},
  ): Promise<unknown> | undefined {
    return this.deleteGroups([group], isOffsetsToo, isOffsetsToo && !keepsRetries)
  }

  /** Like `deleteGroup` for each, in one turn and with the syncs of one. A refusal deletes none. */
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
      if (isOffsetsToo) this.endPopRecords(group, offsets.topicsOf(group).filter(isUnmarked))
    }
    // before the offsets go: only they show from which topics the group has popped
    const announced = plan.marked.length > 0 ? this.#announce(plan) : undefined
    if (announced) for (const owner of plan.marked) inFlight.drop(owner)
    const finished = dropsRetries ? [] : names.flatMap((group) => this.abandoned.finishedBy(group))
    for (const listener of this.#listeners)
      for (const group of names) listener.groupDeleted?.(group, isOffsetsToo)
    const pending = finished.flatMap((name) => this.abandoned.delete(name) ?? [])
    return pending.length > 0 ? Promise.all(pending) : announced
  }

  /**
   * Precedes a deletion of offsets. The group can pop the same messages again, and after a power loss its old records
   * would hide a lost check point. A Raft group commits offsets and log in order.
   */
  endPopRecords(group: string, topics: readonly string[]): void {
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
    return this.#announce(plan)
  }

  /** Completes the deletions that the former leader has announced. */
  finishAnnounced(): void {
    const { announcedDeletions, offsets, store } = this.#broker
    const { all } = announcedDeletions
    if ([...all.keys()].some(isMarkName))
      this.#mark([...offsets.all()].filter(({ group, topic }) => all.has(markNameOf(group, topic))))
    this.#writeMarks([...all.keys()].filter(isMarkName))
    for (const [name, cancelledFrom] of [...all]) {
      const mayCancel = Number.isFinite(cancelledFrom)
      if (mayCancel && store.queues.allOf(name).some(({ lastRecordAt }) => lastRecordAt >= cancelledFrom))
        announcedDeletions.delete(name)
    }
    this.#remove([...all.keys()])
  }

  /** Carries out a plan, in a Raft group after the commit of its announcement. */
  #announce(
    plan: DeletionPlan,
    isStillWanted?: () => boolean,
    cancelledFrom?: number,
  ): Promise<void> | undefined {
    const { announcedDeletions, replication, store } = this.#broker
    const names = [...plan.marked.map(({ group, topic }) => markNameOf(group, topic)), ...plan.topics]
    if (!replication?.committed || names.length + plan.shared.length === 0) {
      this.#carryOut(plan)
      return undefined
    }
    announcedDeletions.add(names, cancelledFrom)
    announcedDeletions.add(plan.shared, store.log.end)
    const counts = plan.shared.map((name) => this.abandoned.storedCount(name))
    return replication.committed().then(() => {
      try {
        const unchanged = plan.shared.filter(
          (name, index) => this.abandoned.storedCount(name) === counts[index],
        )
        if (isStillWanted?.() ?? true) this.#carryOut(plan, unchanged)
        for (const name of [...names, ...plan.shared]) announcedDeletions.delete(name)
      } catch (error) {
        // the other members delete the queues
        replication.failed?.(error)
        throw error
      }
    })
  }

  #carryOut(plan: DeletionPlan, shared = plan.shared): void {
    this.#mark(plan.marked)
    this.#remove([...new Set([...plan.topics, ...shared])])
    for (const name of plan.kept) this.#keep(name)
  }

  #mark(owners: readonly RetryOwner[]): void {
    const { offsets, inFlight } = this.#broker
    this.#writeMarks(owners.map(({ group, topic }) => markNameOf(group, topic)))
    for (const owner of owners)
      if (offsets.find(owner.group, owner.topic ?? retryTopicOf(owner.group))) inFlight.drop(owner)
  }

  /** Replicas get a mark like the deletion of a topic. */
  #writeMarks(names: readonly string[]): void {
    this.#broker.topics.deleteAll(names)
    for (const name of names) this.#broker.announcedDeletions.delete(name)
  }

  #remove(names: readonly string[]): void {
    for (const name of names) if (!isHostTopic(name)) this.#broker.topics.checkDeletion(name)
    // the pops from a topic end while its retry topics still exist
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
      rememberLocal(policies, store, name)
      for (const listener of listeners) listener.topicDeleted?.(name)
      announcedDeletions.delete(name)
    }
  }

  /** Ends the pops from a deleted topic, also in retry topics that stay for other owners. */
  #forgetPops(owner: RetryOwner): void {
    const { offsets, inFlight } = this.#broker
    if (!mayHaveRetries(this.#broker, owner)) return
    inFlight.drop(owner)
    for (const name of retryTopicsOf(owner)) {
      const state = offsets.find(owner.group, name)
      if (state) offsets.delete(state)
    }
  }

  #keep(name: string): void {
    const { host, scope, topics } = this.#broker
    host.log.info({ topic: name }, 'keeping a retry topic that another group uses')
    scope.after(ROUTE_AFTER_MS, () => {
      const topic = topics.get(name)
      if (topic) topics.notifyQueuesChanged(topic)
    })
  }
}
