import type { ConsumeRequest } from '../../jms/model/requests.ts'
import type { Destination } from '../../model/jms-message/destination.ts'
import { checkName } from '../../model/rules/value-checks.ts'
import { type CONSUMER_INFO, MESSAGE_DISPATCH } from '../codec/commands.ts'
import type { ValueOf } from '../codec/shape.ts'
import type { ClientState } from './client-state.ts'
import { Consumer } from './consumer.ts'
import type { ReplyToken } from './replies.ts'

type ConsumerInfo = ValueOf<typeof CONSUMER_INFO>

const KIND_BY_ADVISORY_TOPIC: ReadonlyMap<string, Destination['kind']> = new Map([
  ['ActiveMQ.Advisory.Queue', 'queue'],
  ['ActiveMQ.Advisory.TempQueue', 'tempQueue'],
  ['ActiveMQ.Advisory.TempTopic', 'tempTopic'],
])

export function subscribe(state: ClientState, info: ConsumerInfo, token: ReplyToken | undefined): void {
  const { advisories, client, consumers } = state
  const { consumerId, destinations } = info
  checkName('the connection id', consumerId.connection ?? '')
  if (
    destinations.length > 0 &&
    destinations.every(({ kind, name }) => kind === 'topic' && KIND_BY_ADVISORY_TOPIC.has(name))
  ) {
    advisories.add(consumerId, () => startAdvisories(state, consumerId, destinations))
    client.confirm(token)
    return
  }
  if (info.isRetroactive) client.logIgnored('the OpenWire option consumer.retroactive')
  if (info.pendingMax > 0) client.logIgnored('the OpenWire option consumer.maximumPendingMessageLimit')
  const order = consumeRequestOf(info)
  const opening = client.whenPrepared(order, () => {
    consumers.add(consumerId, () => new Consumer(state, consumerId, order))
    client.confirm(token)
  })
  if (opening) void client.peer.exclusive(opening.catch((error) => client.refuse(token, error)))
}

function consumeRequestOf(info: ConsumerInfo): ConsumeRequest {
  const { consumerId, destinations, isBrowser, isExclusive, isNoLocal, priority, selector, subscription } =
    info
  return {
    ...{ destinations, isBrowser, isExclusive, isNoLocal, priority, selector },
    tag: `${consumerId.connection}:${consumerId.session}:${consumerId.value}`,
    ownIdPrefix: `${consumerId.connection}:`,
    prefetch: Math.max(info.prefetch, 0),
    limitsRedelivery: true,
    subscription: subscription
      ? { name: subscription, isDurable: true, isShared: false, isGlobal: false }
      : undefined,
  }
}

/** Sends advisories about created and deleted destinations. Clients refuse to send to unannounced temporary ones. */
function startAdvisories(
  { client, ids, replies }: ClientState,
  consumerId: ConsumerInfo['consumerId'],
  topics: readonly Destination[],
): () => void {
  const { producerId } = ids
  const hasQueues = topics.some(({ name }) => KIND_BY_ADVISORY_TOPIC.get(name) === 'queue')
  return client.destinations.watch(hasQueues, (changed, exists) => {
    const destinations = topics.filter(({ name }) => KIND_BY_ADVISORY_TOPIC.get(name) === changed.kind)
    if (destinations.length === 0 || client.isEnded) return
    const none = {
      ...{ producerId, destinations, type: 'Advisory' },
      messageId: { producerId, sequence: ++client.dispatch.tag },
      advisory: { destinations: [changed], isRemoval: !exists },
    }
    replies.send(MESSAGE_DISPATCH, { consumerId, destinations, message: { none } })
  })
}
