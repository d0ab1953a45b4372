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

/** Upper limit for a request's timeout. It is the default timeout of Kafka's admin clients. */
const TIMEOUT_MS_MAX = 60_000

/** The deadline that all items of a request pass to `Catalogue.change`. */
export function deadlineOf({ broker }: GatewayParts, timeoutMs: number): number {
  return broker.host.clock.monoMs() + Math.min(timeoutMs, TIMEOUT_MS_MAX)
}

export type TopicEditor = (edit: TopicEdit) => Promise<unknown> | undefined

/** Returns a function that applies one request's topic edits. Edits of catalogue topics are batched. */
export function createTopicEditor(
  { broker: { definitions } }: GatewayParts,
  scope: ChangeScope,
  untilMs?: number,
): TopicEditor {
  const put = (edits: TopicEdit[]) => runToEnd(definitions.puttingTopics(edits, scope, untilMs))
  const putShared = batched(put)
  return (edit) => (definitions.shared?.view.covers(edit.name) ? putShared(edit) : put([edit]))
}

/** @throws Refusal unless the user has at least one of these actions on the topic */
export function requireTopicPermission(caller: KafkaCaller, name: string, anyOf: readonly Action[]): void {
  if (!caller.mayUseTopic(name, anyOf))
    throw new Refusal(ErrorCode.TOPIC_AUTHORIZATION_FAILED, `no permission for topic ${name}`)
}

/** Returns a topic by its Kafka name. @throws Refusal if clients cannot use it */
export function requireTopic(parts: GatewayParts, name: string): KafkaTopic {
  const found = findTopic(parts, name)
  if (isTopic(found)) return found
  throw new Refusal(found.errorCode, found.errorMessage)
}

/** Whether a topic, such as a stream, may exist at other broker groups that a change here would not reach. */
export function isManagedPerGroup({ broker, state }: GatewayParts, stored: string): boolean {
  return (
    state.peers.groups.length > 1 &&
    topicOf(broker, stored)?.groups.join() !== state.peers.own &&
    broker.definitions.shared?.view.covers(stored) === false
  )
}

/** @throws Refusal if a change of the topic would not reach all broker groups that may have it */
export function checkChangeable(parts: GatewayParts, stored: string): void {
  if (isManagedPerGroup(parts, stored))
    throw new Refusal(
      ErrorCode.POLICY_VIOLATION,
      'each group keeps such a topic by itself, as for a stream or dead letters. Use ternmq topic',
    )
}
