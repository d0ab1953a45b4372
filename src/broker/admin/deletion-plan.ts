import { isRetryTopic, retryTopicOf } from '../../protocol/model/names.ts'
import { possibleOwnersOf, type RetryOwner, retryTopicsOf } from '../../protocol/model/retry-owner.ts'
import { DeletionMarks } from '../tables/metadata/deletion-marks.ts'
import type { RetryOwners } from '../topics/retries/retry-owners.ts'
import type { AbandonedParts } from './leftovers/abandoned-topics.ts'

export interface PlanParts extends AbandonedParts {
  readonly retryOwners: RetryOwners
}

/** What one request removes for good. A Raft group commits all of it before the leader begins. */
export class DeletionPlan {
  /** Owners that get a deletion mark. */
  readonly marked: RetryOwner[] = []
  readonly topics: string[] = []
  /** Retry topics that other owners have read to their end. They stay if they get another message. */
  readonly shared: string[] = []
  /** Retry topics that other owners need. The marks hide the records of the deleted owner. */
  readonly kept: string[] = []
  readonly #broker: PlanParts

  constructor(broker: PlanParts) {
    this.#broker = broker
  }

  /** Adds a topic and the retry topics of the groups that popped from it. */
  addTopic(topic: string): this {
    const { offsets, store, topics } = this.#broker
    const [owner] = possibleOwnersOf(topic)
    if (owner && owner.topic === undefined) {
      const marks = new DeletionMarks(store)
      // retries can still wait for a topic that was deleted because it was empty
      if (topics.get(topic) || marks.ofTopic(topic) > marks.ofGroup(owner.group)) this.marked.push(owner)
    }
    if (owner && topics.get(topic)) this.#addRetryTopic(topic, owner)
    else this.topics.push(topic)
    for (const group of offsets.groupsOf(topic)) this.#addRetryTopics({ group, topic })
    return this
  }

  /** Adds all retries of a group. */
  addGroup(group: string): this {
    const { clients, offsets, store } = this.#broker
    const topics = offsets.topicsOf(group).filter((topic) => !isRetryTopic(topic))
    const owners = [{ group }, ...topics.map((topic) => ({ group, topic }))]
    const marks = new DeletionMarks(store)
    const hadRetryTopic = marks.ofTopic(retryTopicOf(group)) > marks.ofGroup(group)
    for (const owner of owners) {
      if (!mayHaveRetries(this.#broker, owner) && !(owner === owners[0] && hadRetryTopic)) continue
      this.marked.push(owner)
      // the members' next heartbeat creates the group again
      if (!clients.consumerGroup(group)) this.#addRetryTopics(owner)
    }
    return this
  }

  #addRetryTopics(owner: RetryOwner): void {
    for (const name of retryTopicsOf(owner))
      if (this.#broker.topics.get(name)) this.#addRetryTopic(name, owner)
  }

  #addRetryTopic(name: string, owner: RetryOwner): void {
    const { inFlight, retryOwners } = this.#broker
    if (inFlight.isNeededByOthers(name, owner)) this.kept.push(name)
    else if (retryOwners.candidatesOf(name).some(({ group }) => group !== owner.group)) this.shared.push(name)
    else this.topics.push(name)
  }
}

/** Whether an owner can have retries or popped messages. Others need no mark, which costs a sync. */
export function mayHaveRetries({ offsets, inFlight, topics }: AbandonedParts, owner: RetryOwner): boolean {
  const { group, topic } = owner
  if (retryTopicsOf(owner).some((name) => topics.get(name))) return true
  return (
    topic !== undefined &&
    (inFlight.hasPopped(group, topic) || offsets.find(group, topic)?.popRanges !== undefined)
  )
}
