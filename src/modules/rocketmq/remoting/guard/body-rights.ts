// Finds the permissions for requests whose bodies name topics and groups. Each body is parsed as by its handler.

import { consumingAccess, groupAccess, topicAccess } from '../../../../auth/accesses.ts'
import type { Access } from '../../../../auth/policy.ts'
import { pushAll } from '../../../../base/lists.ts'
import { forEachInSteps, mapInSteps, type Steps } from '../../../../base/steps.ts'
import { decodeClientConfigCheckInSteps } from '../../../../protocol/body/client-config-check.ts'
import { decodeHeartbeatDataInSteps } from '../../../../protocol/body/heartbeat-data.ts'
import { decodeLockBatchInSteps } from '../../../../protocol/body/lock-batch.ts'
import { decodeMessageRequestMode } from '../../../../protocol/body/message-request-mode.ts'
import { JsonFields } from '../../../../protocol/json/json-fields.ts'
import {
  decodeSubscriptionGroupConfig,
  decodeSubscriptionGroupListInSteps,
} from '../../../../protocol/model/subscription-group-config.ts'
import { decodeTopicConfigListInSteps } from '../../../../protocol/model/topic-config.ts'
import { readingBatchAcks } from '../../model/bodies/batch-ack.ts'
import { decodeAssignmentQuery } from '../../model/bodies/query-assignment.ts'
import { readingLiteSubscriptions } from '../../model/lite/lite-subscription.ts'

export function* heartbeatAccesses(body: Buffer): Steps<Access[]> {
  const accesses: Access[] = []
  for (const { groupName, subscriptionDataSet } of (yield* decodeHeartbeatDataInSteps(body)).consumers) {
    yield* addConsuming(accesses, groupName, subscriptionDataSet)
    yield
  }
  return accesses
}

export function* lockAccesses(body: Buffer): Steps<Access[]> {
  const { consumerGroup, queues } = yield* decodeLockBatchInSteps(body)
  const accesses: Access[] = []
  yield* addConsuming(accesses, consumerGroup, queues)
  return accesses
}

export function* batchAckAccesses(body: Buffer): Steps<Access[]> {
  const accesses: Access[] = []
  yield* forEachInSteps(yield* readingBatchAcks(body), ({ consumerGroup, topic }) =>
    pushAll(accesses, consumingAccess(topic, consumerGroup, ['Sub'])),
  )
  return accesses
}

export function* liteSubscriptionAccesses(body: Buffer): Steps<Access[]> {
  const changes = yield* readingLiteSubscriptions(body)
  return (yield* mapInSteps(changes, ({ group, topic }) => consumingAccess(topic, group, ['Sub']))).flat()
}

export function* clientConfigCheckAccesses(body: Buffer): Steps<Access[]> {
  const { group, subscriptionData } = yield* decodeClientConfigCheckInSteps(body)
  return consumingAccess(subscriptionData.topic, group, ['Sub'])
}

export function* assignmentAccesses(body: Buffer): Steps<Access[]> {
  const { consumerGroup, topic } = decodeAssignmentQuery(
    yield* JsonFields.ofBodyInSteps(body, 'assignment query'),
  )
  return consumingAccess(topic, consumerGroup, ['Sub'])
}

export function* requestModeAccesses(body: Buffer): Steps<Access[]> {
  const fields = yield* JsonFields.ofBodyInSteps(body, 'message request mode')
  const { consumerGroup, topic } = decodeMessageRequestMode(fields)
  return [topicAccess(topic, ['Update']), groupAccess(consumerGroup, ['Update'])]
}

export function* topicListAccesses(body: Buffer): Steps<Access[]> {
  const configs = yield* decodeTopicConfigListInSteps(body)
  return yield* mapInSteps(configs, ({ topicName }) => topicAccess(topicName, ['Create']))
}

export function* groupConfigAccesses(body: Buffer): Steps<Access[]> {
  const fields = yield* JsonFields.ofBodyInSteps(body, 'subscription group config')
  return [groupAccess(decodeSubscriptionGroupConfig(fields).groupName, ['Create'])]
}

export function* groupListAccesses(body: Buffer): Steps<Access[]> {
  const configs = yield* decodeSubscriptionGroupListInSteps(body)
  return yield* mapInSteps(configs, ({ groupName }) => groupAccess(groupName, ['Create']))
}

function addConsuming(
  accesses: Access[],
  group: string,
  entries: readonly { readonly topic: string }[],
): Steps {
  accesses.push(groupAccess(group, ['Sub']))
  return forEachInSteps(entries, ({ topic }) => pushAll(accesses, consumingAccess(topic, group, ['Sub'])))
}
