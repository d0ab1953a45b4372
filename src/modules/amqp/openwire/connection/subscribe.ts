import type { ConsumerOrder } from '../../jms/model/requests.ts'
import type { Destination } from '../../model/jms-message/destination.ts'
import { checkName } from '../../model/rules/value-checks.ts'
import { type CONSUMER_INFO, MESSAGE_DISPATCH } from '../codec/commands.ts'
import type { ValueOf } from '../codec/shape.ts'
import type { ClientState } from './client-state.ts'
import { Consumer } from './consumer.ts'
import type { Token } from './replies.ts'

type ConsumerInfo = ValueOf<typeof CONSUMER_INFO>

const ADVISED: ReadonlyMap<string, Destination['kind']> = new Map([
  ['ActiveMQ.Advisory.Queue', 'queue'],
  ['ActiveMQ.Advisory.TempQueue', 'tempQueue'],
  ['ActiveMQ.Advisory.TempTopic', 'tempTopic'],
])

export function subscribe(state: ClientState, info: ConsumerInfo, token: Token | undefined): void {
  const { advisories, client, consumers } = state
  const { consumerId, destinations } = info
  checkName('the connection id', consumerId.connection ?? '')
  if (
    destinations.length > 0 &&
    destinations.every(({ kind, name }) => kind === 'topic' && ADVISED.has(name))
  ) {
    advisories.add(consumerId, () => advise(state, consumerId, destinations))
    client.confirm(token)
    return
  }
  if (info.isRetroactive) client.ignore('the OpenWire option consumer.retroactive')
  if (info.pendingMax > 0) client.ignore('the OpenWire option consumer.maximumPendingMessageLimit')
  const order = orderOf(info)
  const opening = client.whenPrepared(order, () => {
    consumers.add(consumerId, () => new Consumer(state, consumerId, order))
    client.confirm(token)
  })
  if (opening) void client.peer.exclusive(opening.catch((error) => client.refuse(token, error)))
}

function orderOf(info: ConsumerInfo): ConsumerOrder {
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

/** A client refuses to send to a temporary destination that was not announced to it. */
function advise(
  { client, ids, replies }: ClientState,
  consumerId: ConsumerInfo['consumerId'],
  topics: readonly Destination[],
): () => void {
  const { producerId } = ids
  const hasQueues = topics.some(({ name }) => ADVISED.get(name) === 'queue')
  return client.destinations.watch(hasQueues, (changed, exists) => {
    const destinations = topics.filter(({ name }) => ADVISED.get(name) === changed.kind)
    if (destinations.length === 0 || client.isEnded) return
    const none = {
      ...{ producerId, destinations, type: 'Advisory' },
      messageId: { producerId, sequence: ++client.dispatch.tag },
      advisory: { destinations: [changed], isRemoval: !exists },
    }
    replies.send(MESSAGE_DISPATCH, { consumerId, destinations, message: { none } })
  })
}
