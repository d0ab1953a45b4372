import { MqError, messageOf } from '../../../../base/errors.ts'
import { idFrom } from '../../../../broker/tables/metadata/topic-ids.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import {
  isLongTopic,
  isVhostTopic,
  publicStreamTopicOf,
  VHOST_TOPIC_PREFIX,
} from '../../../../protocol/model/names.ts'
import { Permission } from '../../../../protocol/model/permission.ts'
import { RETENTION_MS } from '../../../../protocol/model/reserve-time.ts'
import { DEFAULT_VHOST } from '../../../amqp/model/types/definitions.ts'
import type { BridgeParts } from '../types/bridge-parts.ts'

export const DUE_TOPIC_PREFIX = `${VHOST_TOPIC_PREFIX}due_`

const RETENTION_BYTES = 'retention.bytes'

/** A topic's retention limits by age and size. -1: no limit. */
export interface RetentionLimits {
  readonly ms: number
  readonly bytes: number
}

export const UNLIMITED_RETENTION: RetentionLimits = { ms: -1, bytes: -1 }

/** Returns a stream's topic name. Only in the default virtual host can other protocols' clients see that topic. */
export function streamTopicOf(host: string, stream: string): string {
  const name = publicStreamTopicOf(stream)
  const isPublic = host === DEFAULT_VHOST && /^[\w.-]+$/.test(stream) && !isLongTopic(name)
  return isPublic ? name : privateStreamTopicOf(host, stream)
}

export function privateStreamTopicOf(host: string, stream: string): string {
  return `${VHOST_TOPIC_PREFIX}stream_${idFrom(JSON.stringify([host, stream]))}`
}

/** Names the private topic in which an exchange's delayed messages arrive when they are due. */
export function dueTopicOf(host: string, exchange: string): string {
  return DUE_TOPIC_PREFIX + idFrom(JSON.stringify([host, exchange]))
}

/** Creates and deletes the single-queue topics that back streams, delayed exchanges and outboxes. */
export class VhostTopics {
  readonly #parts: BridgeParts
  /** Topics whose deletion waits for the Raft group. */
  readonly #deleting = new Set<string>()

  constructor(parts: BridgeParts) {
    this.#parts = parts
  }

  /**
   * Creates a topic, or updates its retention limits.
   * @throws MqError busy
   */
  put(name: string, limits: RetentionLimits, attributes = new Map<string, string>()): Topic {
    const { policies, topics } = this.#parts
    if (this.#deleting.has(name)) throw new MqError('busy', `topic ${name} is being deleted. Try again`)
    const { configs } = policies.of(name)
    const [ms, bytes] = [String(limits.ms), String(limits.bytes)]
    // Set the policy first, so that the broker's default retention never applies to the topic.
    if (configs.get(RETENTION_MS) !== ms || configs.get(RETENTION_BYTES) !== bytes)
      policies.set(name, new Map(configs).set(RETENTION_MS, ms).set(RETENTION_BYTES, bytes))
    const perm = isVhostTopic(name) ? 0 : Permission.READ | Permission.WRITE
    return topics.ensure(name, { readQueueNums: 1, writeQueueNums: 1, perm, attributes })
  }

  /** Deletes a topic, and the timers that wait for it. It never rejects. */
  async delete(name: string): Promise<void> {
    const { deletions, log, topics } = this.#parts
    if (!topics.get(name) || this.#deleting.has(name)) return
    this.#deleting.add(name)
    try {
      const announced = deletions.deleteVhostTopic(name)
      if (announced) await announced
    } catch (error) {
      log.warn(
        { topic: name, error: messageOf(error) },
        'could not delete the topic of a stream or an exchange',
      )
    }
    this.#deleting.delete(name)
  }
}
