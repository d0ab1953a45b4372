import { MqError } from '../../../../base/errors.ts'
import { idOf } from '../../../../broker/tables/metadata/topic-ids.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { QueueView } from '../../../../broker/topics/view/queue-view.ts'
import type { QueueFollower } from '../../../../broker/topics/view/queue-watches.ts'
import { STORE_COPIES } from '../../../../protocol/peer/copy-calls.ts'
import { readRecordsFrom } from '../records/stored-records.ts'
import type { OutboxPlacement } from '../types/other-groups.ts'
import { copyMarkText } from './copy-mark.ts'
import { CALL_TIMEOUT_MS, keepCopying, makeDurable } from './copying.ts'
import type { GroupParts, OutboxTarget } from './group-parts.ts'

/** How soon copied records are deleted from the outbox. A new leader sends undeleted records again. */
const TRIM_MS = 1000

/** A private topic that buffers messages for one topic's queues on another group, and sends them batch by batch. */
export class Outbox implements QueueFollower {
  readonly topic: Topic
  readonly target: OutboxTarget
  readonly #parts: GroupParts
  readonly #view: QueueView
  #nextOffset: number
  #isRunning = false
  #isStopped = false
  #isTrimScheduled = false

  constructor(parts: GroupParts, topic: Topic) {
    const attribute = (name: keyof OutboxTarget): string => topic.config.attributes.get(name) ?? ''
    this.#parts = parts
    this.topic = topic
    this.target = {
      topic: attribute('topic'),
      id: attribute('id'),
      group: attribute('group'),
      localId: attribute('localId'),
    }
    this.#view = parts.views.of(parts.store.queues.queue(topic.queues, 0), 'topic')
    this.#nextOffset = this.#view.start
    parts.access.watches.follow(this.#view.queue, this)
    this.changed()
  }

  /** The number of messages that the target group has not confirmed. */
  get count(): number {
    return this.#view.queue.nextOffset - this.#nextOffset
  }

  placementFor(queueId: number): OutboxPlacement {
    const offset = this.#parts.access.held.nextOffsetOf(this.#view.queue)
    const mark = { outbox: idOf(this.topic), offset, queueId }
    return { outbox: this.topic, systemProperties: copyMarkText(mark) }
  }

  changed(): void {
    if (this.#isRunning) return
    const hasWork = (): boolean => {
      this.#isRunning = !this.#isStopped && this.#nextOffset < this.#view.end
      return this.#isRunning
    }
    void keepCopying(this.#parts, this.target.group, hasWork, () => this.#send())
  }

  stop(): void {
    this.#isStopped = true
    this.#parts.access.watches.unfollow(this.#view.queue, this)
  }

  async #send(): Promise<void> {
    const { directory, scope, starts } = this.#parts
    // Yield first, because the store reports new records in the middle of its own work.
    await undefined
    const { next, records } = await readRecordsFrom(this.#parts, this.#view, this.#nextOffset)
    await makeDurable(this.#parts)
    const { group, topic } = this.target
    const shared = directory.find(topic)
    // Choose another group only if the target no longer has the topic, or both could store the batch.
    const to = shared?.ids.has(group) ? group : (shared?.writable[0]?.group ?? group)
    const id = shared?.ids.get(to)
    if (id === undefined || directory.isDeleted(this.target))
      throw new MqError('topicNotExist', `topic ${topic} has no writable queue`)
    if (next === this.#nextOffset)
      throw new MqError('busy', `the outbox of topic ${topic} is not readable at present`)
    await this.#parts.call(
      to,
      STORE_COPIES,
      { topic, id, outbox: idOf(this.topic), records },
      CALL_TIMEOUT_MS,
    )
    this.#nextOffset = next
    if (this.#isTrimScheduled) return
    this.#isTrimScheduled = true
    scope.after(TRIM_MS, () => {
      this.#isTrimScheduled = false
      if (!this.#isStopped) starts.raise(this.topic.name, new Map([[0, this.#nextOffset]]))
    })
  }
}
