import { messageOf } from '../../../../base/errors.ts'
import { JournaledMap } from '../../../../broker/queues/journaled-map.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { idOf } from '../../../../broker/tables/metadata/topic-ids.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { RecordScan } from '../../../../protocol/message/record-scan.ts'
import { MessageSysFlag } from '../../../../protocol/message/sys-flag.ts'
import { recordBytesMax } from '../../../amqp/model/types/vhost-extension.ts'
import type { TopicAccess } from '../topics/topic-access.ts'
import { TopicTail } from '../topics/topic-tail.ts'
import { DefinitionKind } from '../types/bridge-parts.ts'

const RETRY_MS = 5000

/** Publishes a copy of a topic record to queues or sessions. */
type Publish = (record: RecordScan) => void

interface Feed {
  readonly topic: Topic
  readonly publish: Publish
  /** The reader of each queue of the topic, by queue id. */
  readonly tails: TopicTail[]
  startsAtEnd: boolean
}

/**
 * Reads topics for exchanges and MQTT sessions while the queue engine is active. A batch's copies and the new read
 * position share one journal entry, so each record reaches its queues exactly once.
 */
export class Feeds {
  readonly #access: TopicAccess
  /** The read positions by topic id and queue id. A queue without one is read from its start. */
  readonly #positions: JournaledMap<number>
  readonly #feedsByTopic = new Map<string, Feed>()

  constructor(access: TopicAccess) {
    this.#access = access
    this.#positions = new JournaledMap(access.parts.engine, DefinitionKind.POSITION)
  }

  positionOf(topic: Topic, queueId: number): number {
    return this.#positions.all.get(keyOf(topic, queueId)) ?? 0
  }

  /**
   * Moves the positions to the end, so that the next feed skips the existing records.
   * @throws MqError storeUnreadable
   */
  skipAll(topic: Topic): void {
    const existing = this.#access.parts.store.queues.finderOf(topic.name)
    for (let queueId = 0; queueId < queueCountOf(topic); queueId++) {
      const end = existing(queueId)?.maxOffset ?? 0
      if (end > 0) this.#positions.set(keyOf(topic, queueId), end)
    }
  }

  /**
   * Starts reading a topic. Call it again when the topic has got more queues.
   * @param startsAtEnd whether to skip the existing records if the feed has never run
   */
  open(topic: Topic, publish: Publish, startsAtEnd = false): void {
    const feed = this.#feedsByTopic.get(topic.name) ?? { topic, publish, tails: [], startsAtEnd }
    feed.startsAtEnd = startsAtEnd
    this.#feedsByTopic.set(topic.name, feed)
    this.#tailNewQueues(feed)
  }

  /**
   * Call before publishing a record's message, so that the copies share its stored body.
   * @param record undefined if it is not in this broker's log
   * @throws as `QueueEngine.publish`
   */
  admit(message: QueueMessage, record: RecordScan | undefined): void {
    const { engine } = this.#access.parts
    engine.checkPublish(recordBytesMax(message))
    if (record && (record.sysFlag & MessageSysFlag.COMPRESSED) === 0)
      engine.shareBody(message, record.physicalOffset)
  }

  /** Stops a feed, and deletes its read positions. */
  close(name: string): void {
    const feed = this.#feedsByTopic.get(name)
    if (!feed) return
    this.#feedsByTopic.delete(name)
    for (const [queueId, tail] of feed.tails.entries()) {
      tail.stop()
      if (this.#access.parts.engine.isServing) this.#positions.delete(keyOf(feed.topic, queueId))
    }
  }

  /** Deletes the positions of feeds that ended while the queue engine was inactive. Called after a takeover. */
  dropUnused(): void {
    const used = new Set(Array.from(this.#feedsByTopic.values(), ({ topic }) => idOf(topic)))
    for (const key of this.#positions.all.keys())
      if (!used.has(key.slice(0, key.indexOf(' ')))) this.#positions.delete(key)
  }

  reset(): void {
    for (const name of this.#feedsByTopic.keys()) this.close(name)
  }

  #tailNewQueues(feed: Feed): void {
    const { log, scope, store } = this.#access.parts
    const { publish, tails, topic } = feed
    if (this.#feedsByTopic.get(topic.name) !== feed) return
    try {
      if (feed.startsAtEnd && !this.#positions.all.has(keyOf(topic, 0))) {
        if (tails.length === 0) this.skipAll(topic)
        // Also store a position of 0, which shows after a restart that the feed has run.
        this.#positions.set(keyOf(topic, 0), this.positionOf(topic, 0))
      }
      for (let queueId = tails.length; queueId < queueCountOf(topic); queueId++) {
        const key = keyOf(topic, queueId)
        const moved = (next: number): void => this.#positions.set(key, next)
        const { nextOffset } = store.queues.queue(topic.queues, queueId)
        // Rewind, because a queue that has lost its last records reuses their offsets.
        if (this.positionOf(topic, queueId) > nextOffset) moved(nextOffset)
        const place = { topic, queueId, start: this.positionOf(topic, queueId) }
        tails.push(
          new TopicTail(this.#access, place, { credit: Number.POSITIVE_INFINITY, onRecord: publish, moved }),
        )
      }
    } catch (error) {
      log.warn(
        { topic: topic.name, error: messageOf(error) },
        'could not open a topic for its bindings; retrying',
      )
      scope.after(RETRY_MS, () => this.#tailNewQueues(feed))
    }
  }
}

/** The key for a read position. It uses the topic's id, so it cannot apply to a later topic with the same name. */
function keyOf(topic: Topic, queueId: number): string {
  return `${idOf(topic)} ${queueId}`
}

export function queueCountOf({ config, readQueueNums }: Topic): number {
  return Math.max(readQueueNums, config.writeQueueNums)
}
