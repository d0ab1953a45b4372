import { MqError, messageOf } from '../../../../base/errors.ts'
import { idFrom } from '../../../../broker/tables/metadata/topic-ids.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import {
  HOST_TOPIC_PREFIX,
  isHostTopic,
  isLongTopic,
  PUBLIC_STREAM_PREFIX,
} from '../../../../protocol/model/names.ts'
import { Permission } from '../../../../protocol/model/permission.ts'
import { RETENTION_MS } from '../../../../protocol/model/reserve-time.ts'
import { DEFAULT_HOST } from '../../../amqp/model/types/definitions.ts'
import type { BridgeParts } from '../types/bridge-parts.ts'

export const DUE_PREFIX = `${HOST_TOPIC_PREFIX}due_`

const RETENTION_BYTES = 'retention.bytes'

/** -1: no limit. */
export interface Limits {
  readonly ms: number
  readonly bytes: number
}

export const FOR_EVER: Limits = { ms: -1, bytes: -1 }

/** Only a stream of the default host can have a topic that the clients of other protocols see. */
export function streamTopicOf(host: string, stream: string): string {
  const name = PUBLIC_STREAM_PREFIX + stream.replaceAll('.', '%')
  const isPublic = host === DEFAULT_HOST && /^[\w.-]+$/.test(stream) && !isLongTopic(name)
  return isPublic ? name : privateStreamTopicOf(host, stream)
}

export function privateStreamTopicOf(host: string, stream: string): string {
  return `${HOST_TOPIC_PREFIX}stream_${idFrom(JSON.stringify([host, stream]))}`
}

/** The topic that gets the messages of a delayed exchange when they are due. That of the default exchange gets all delayed sends. */
export function dueTopicOf(host: string, exchange: string): string {
  return DUE_PREFIX + idFrom(JSON.stringify([host, exchange]))
}

/** Creates and deletes the topics of streams, exchanges and outboxes. Each has one queue. */
export class HostTopics {
  readonly #parts: BridgeParts
  /** Topics whose deletion waits for the Raft group. */
  readonly #deleting = new Set<string>()

  constructor(parts: BridgeParts) {
    this.#parts = parts
  }

  /**
   * Creates a topic, or gives it these limits.
   * @throws MqError busy
   */
  put(name: string, limits: Limits, attributes = new Map<string, string>()): Topic {
    const { policies, topics } = this.#parts
    if (this.#deleting.has(name)) throw new MqError('busy', `topic ${name} is being deleted. Try again`)
    const { configs } = policies.of(name)
    const [ms, bytes] = [String(limits.ms), String(limits.bytes)]
    // the policy first: the topic must never have the broker's retention
    if (configs.get(RETENTION_MS) !== ms || configs.get(RETENTION_BYTES) !== bytes)
      policies.set(name, new Map(configs).set(RETENTION_MS, ms).set(RETENTION_BYTES, bytes))
    const perm = isHostTopic(name) ? 0 : Permission.READ | Permission.WRITE
    return topics.ensure(name, { readQueueNums: 1, writeQueueNums: 1, perm, attributes })
  }

  /** Also drops the timers that wait for the topic. It never rejects. */
  async delete(name: string): Promise<void> {
    const { deletions, log, topics } = this.#parts
    if (!topics.get(name) || this.#deleting.has(name)) return
    this.#deleting.add(name)
    try {
      const announced = deletions.deleteHostTopic(name)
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
