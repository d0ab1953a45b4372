import { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { lagIn } from '../../../../broker/topics/offsets/unread.ts'
import { retryTopicOf } from '../../../../protocol/model/names.ts'
import type { GatewayParts } from '../kafka-parts.ts'

/**
 * Counts the messages that a group's RocketMQ consumers popped but did not acknowledge, plus those in its retry topics.
 * The group's offsets are past them, so Kafka consumers do not get them.
 * @throws MqError storeUnreadable
 */
export function countRocketMqOnlyMessages(broker: Broker, group: string): number {
  const { offsets, inFlight, retryOwners, store, topics } = broker
  const consumed = offsets.topicsOf(group)
  const ofPops = consumed.flatMap((name) => retryOwners.popRetryTopicsOf(group, name))
  let count = 0
  for (const name of new Set([...consumed, ...ofPops, retryTopicOf(group)])) {
    const topic = topics.get(name)
    if (!topic) continue
    const state = offsets.find(group, name)
    for (let queueId = 0; queueId < topic.readQueueNums; queueId++) {
      if (state) count += inFlight.heldCount(state, queueId)
      const retries = topic.isRetry && store.queues.existing(name, queueId)
      if (retries) count += lagIn(broker, state, retries)
    }
  }
  return count
}

/** Warns of messages that only RocketMQ consumers can get. Called when a group gets its first Kafka member. */
export function warnOfRocketMqOnlyMessages({ broker, log }: GatewayParts, group: string): void {
  try {
    const messages = countRocketMqOnlyMessages(broker, group)
    if (messages === 0) return
    log.warn(
      { group, messages },
      'a Kafka client joins a group that has retries or popped messages; only RocketMQ consumers get those',
    )
  } catch (error) {
    if (!(error instanceof MqError)) throw error
    log.warn({ group, error: error.message }, 'could not count the retries of a group')
  }
}
