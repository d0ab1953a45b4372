import type { Action } from '../../../../auth/policy.ts'
import { runToEnd } from '../../../../base/steps.ts'
import type { TopicEdit } from '../../../../broker/admin/shared-definitions.ts'
import type { ChangeScope } from '../../../../protocol/model/change-scope.ts'
import type { KafkaCaller } from '../call.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { batched } from '../item-results.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { type KafkaTopic, topicOf } from '../kafka-topic.ts'
import { findTopic, isTopic } from '../partitions.ts'
import { Refusal } from '../refusal.ts'

/** The default timeout of Kafka's admin clients. */
const TIMEOUT_MS_MAX = 60_000

/** The `untilMs` of `Catalogue.change` for all items of a request. */
export function deadlineOf({ broker }: GatewayParts, timeoutMs: number): number {
  return broker.host.clock.monoMs() + Math.min(timeoutMs, TIMEOUT_MS_MAX)
}

export type PutTopic = (edit: TopicEdit) => Promise<unknown> | undefined

/** Changes the topics of one request. Those of a catalogue share their changes. */
export function topicPutter(
  { broker: { definitions } }: GatewayParts,
  scope: ChangeScope,
  untilMs?: number,
): PutTopic {
  const put = (edits: TopicEdit[]) => runToEnd(definitions.puttingTopics(edits, scope, untilMs))
  const putShared = batched(put)
  return (edit) => (definitions.shared?.view.covers(edit.name) ? putShared(edit) : put([edit]))
}

/** @throws Refusal unless the user may do one of these with a topic */
export function requireRight(caller: KafkaCaller, name: string, anyOf: readonly Action[]): void {
  if (!caller.mayUseTopic(name, anyOf))
    throw new Refusal(ErrorCode.TOPIC_AUTHORIZATION_FAILED, `no permission for topic ${name}`)
}

/** @throws Refusal as `findTopic` */
export function requireTopic(parts: GatewayParts, name: string): KafkaTopic {
  const found = findTopic(parts, name)
  if (isTopic(found)) return found
  throw new Refusal(found.errorCode, found.errorMessage)
}

/** Whether other groups could have the topic although no change reaches them, as for a stream. */
export function isBeyondReach({ broker, state }: GatewayParts, stored: string): boolean {
  return (
    state.peers.groups.length > 1 &&
    topicOf(broker, stored)?.groups.join() !== state.peers.own &&
    broker.definitions.shared?.view.covers(stored) === false
  )
}

/** @throws Refusal if a topic `isBeyondReach` */
export function checkChangeable(parts: GatewayParts, stored: string): void {
  if (isBeyondReach(parts, stored))
    throw new Refusal(
      ErrorCode.POLICY_VIOLATION,
      'each group keeps such a topic by itself, as for a stream or dead letters. Use ternmq topic',
    )
}
