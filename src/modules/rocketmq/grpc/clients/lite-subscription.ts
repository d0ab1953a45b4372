import type { Broker } from '../../../../broker/broker.ts'
import { type LiteStart, liteActions } from '../../model/lite/lite-subscription.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import type { Call } from '../call.ts'
import { Code, type OffsetOption } from '../codec/generated/definition.ts'
import type { SyncLiteSubscriptionRequest } from '../codec/generated/service.ts'
import { groupOf, topicOf } from '../names.ts'
import { OK, Refusal } from '../status.ts'
import { StatusOnly } from '../stream-call.ts'
import type { ClientSessions } from './client-sessions.ts'

/** Handles the SyncLiteSubscription call, which a client sends to each broker of its route. */
export async function syncLiteSubscription(
  { broker, sessions }: { readonly broker: Broker; readonly sessions: ClientSessions },
  request: SyncLiteSubscriptionRequest,
  call: Call,
): Promise<void> {
  const { clientId, key } = call.caller
  const action = liteActions[request.action]
  if (!action)
    throw new Refusal(
      Code.BAD_REQUEST,
      `action must be from 0 to ${liteActions.length - 1}, got ${request.action}`,
    )
  const [group, topic] = [groupOf(request.group), topicOf(request.topic)]
  const start = request.offsetOption && liteStartOf(request.offsetOption)
  await broker
    .feature(rocketmqModel)
    .lite.subscriptions.change(
      { action, clientId, group, topic, names: request.liteTopicSet, start },
      (liteTopic) => sessions.notifyLiteEviction(key, liteTopic),
    )
  call.respond(StatusOnly, { status: OK })
}

function liteStartOf({ offset, policy = 0, tailN, timestamp }: OffsetOption): LiteStart {
  if (offset !== undefined) return { type: 'OFFSET', value: offset }
  if (tailN !== undefined) return { type: 'TAIL_N', value: tailN }
  return timestamp === undefined ? { type: 'POLICY', value: policy } : { type: 'TIMESTAMP', value: timestamp }
}
