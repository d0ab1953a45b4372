import { isRetryTopic, retryTopicOf } from '../../protocol/model/names.ts'
import { possibleOwnersOf, type RetryOwner, retryTopicsOf } from '../../protocol/model/retry-owner.ts'
import { DeletionMarks } from '../tables/metadata/deletion-marks.ts'
import type { RetryOwners } from '../topics/retries/retry-owners.ts'
import type { AbandonedParts } from './leftovers/abandoned-topics.ts'

export interface DeletionPlanParts extends AbandonedParts {
  readonly retryOwners: RetryOwners
}

/** What one request deletes permanently. A Raft group commits the whole plan before the leader executes it. */
export class DeletionPlan {
  /** The consumer groups (for pops: group and topic) whose existing retry messages are to be marked as deleted. */
  readonly marked: RetryOwner[] = []
  readonly topics: string[] = []
  /** Retry topics to delete that other groups share but have fully read. One stays if it gets a new message first. */
  readonly sharedRetryTopics: string[] = []
  /** Retry topics that other groups still need. Deletion marks hide the deleted group's records in them. */
  readonly keptRetryTopics: string[] = []
  readonly #broker: DeletionPlanParts

  constructor(broker: DeletionPlanParts) {
    this.#broker = broker
  }

  /** Adds a topic and the retry topics of the groups that popped from it. */
  addTopic(topic: string): this {
    const { offsets, store, topics } = this.#broker
    const [owner] = possibleOwnersOf(topic)
    if (owner && owner.topic === undefined) {
      const marks = new DeletionMarks(store)
      // Mark the retries as deleted even without a retry topic: an empty one may be gone while delayed retries wait.
      if (topics.get(topic) || marks.ofTopic(topic) > marks.ofGroup(owner.group)) this.marked.push(owner)
    }
    if (owner && topics.get(topic)) this.#addRetryTopic(topic, owner)
    else this.topics.push(topic)
    for (const group of offsets.groupsOf(topic)) this.#addRetryTopics({ group, topic })
    return this
  }

  /** Adds all retries of a consumer group to the plan. */
  addGroup(group: string): this {
    const { clients, offsets, store } = this.#broker
    const topics = offsets.topicsOf(group).filter((topic) => !isRetryTopic(topic))
    const owners = [{ group }, ...topics.map((topic) => ({ group, topic }))]
    const marks = new DeletionMarks(store)
    const hadRetryTopic = marks.ofTopic(retryTopicOf(group)) > marks.ofGroup(group)
    for (const owner of owners) {
      if (!mayHaveRetries(this.#broker, owner) && !(owner === owners[0] && hadRetryTopic)) continue
      this.marked.push(owner)
      // Keep the retry topics of an online group, because its next heartbeat creates the group again.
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
    if (inFlight.isNeededByOthers(name, owner)) this.keptRetryTopics.push(name)
    else if (retryOwners.candidatesOf(name).some(({ group }) => group !== owner.group))
      this.sharedRetryTopics.push(name)
    else this.topics.push(name)
  }
}

/** Whether a consumer group may have retries or popped messages. If not, it needs no deletion mark, saving a sync. */
export function mayHaveRetries({ offsets, inFlight, topics }: AbandonedParts, owner: RetryOwner): boolean {
  const { group, topic } = owner
  if (retryTopicsOf(owner).some((name) => topics.get(name))) return true
  return (
    topic !== undefined &&
    (inFlight.hasPopped(group, topic) || offsets.find(group, topic)?.popRanges !== undefined)
  )
}
