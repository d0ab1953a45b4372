import { MqError } from '../../../../base/errors.ts'
import { Refusal } from '../../jms/model/refusal.ts'
import {
  BROKER_INFO,
  CONNECTION_CONTROL,
  CONNECTION_INFO,
  CONSUMER_CONTROL,
  CONSUMER_INFO,
  DESTINATION_INFO,
  FLUSH,
  MESSAGE_ACK,
  MESSAGE_PULL,
  PRODUCER_INFO,
  REMOVE_INFO,
  REMOVE_SUBSCRIPTION,
  RESPONSE,
  SESSION_INFO,
  TRANSACTION_INFO,
} from '../codec/commands.ts'
import { malformed, type Reader } from '../codec/reader.ts'
import type { Shape, ValueOf } from '../codec/shape.ts'
import { isMessage } from '../codec/type-codes.ts'
import { acknowledge } from './acks.ts'
import type { ClientState } from './client-state.ts'
import { subscribe } from './subscribe.ts'

type Handler<T> = (state: ClientState, command: T, token: number | undefined) => void

/** For a handler that answers by itself. */
function answering<T>(of: Pick<Shape<T>, 'read' | 'type'>, handle: Handler<T>): [number, Handler<Reader>] {
  return [of.type, (state, reader, token) => handle(state, of.read(reader), token)]
}

function confirmed<T>(
  of: Pick<Shape<T>, 'read' | 'type'>,
  handle?: (state: ClientState, command: T) => void,
): [number, Handler<Reader>] {
  return answering(of, (state, command, token) => {
    handle?.(state, command)
    state.client.confirm(token)
  })
}

const HANDLERS: ReadonlyMap<number, Handler<Reader>> = new Map([
  confirmed({ type: MESSAGE_ACK.type, read: (reader) => reader }, acknowledge),
  answering(CONSUMER_INFO, subscribe),
  answering(TRANSACTION_INFO, ({ transactions }, info, token) => transactions.handle(info, token)),
  confirmed(PRODUCER_INFO, ({ producers }, info) => producers.add(info)),
  confirmed(MESSAGE_PULL, ({ consumers }, { consumerId, timeoutMs }) =>
    consumers.get(consumerId.session, consumerId.value)?.pull(timeoutMs),
  ),
  confirmed(CONSUMER_CONTROL, ({ consumers }, { consumerId, prefetch }) =>
    consumers.get(consumerId.session, consumerId.value)?.setPrefetch(prefetch),
  ),
  confirmed(DESTINATION_INFO, ({ client }, { destinations, isRemoval }) => {
    if (isRemoval && destinations.some(({ kind }) => kind === 'topic'))
      client.ignore('the removal of a topic by OpenWire')
    for (const destination of destinations) client.destinations[isRemoval ? 'delete' : 'create'](destination)
  }),
  answering(REMOVE_SUBSCRIPTION, ({ client }, { name = '' }, token) => {
    client.subscriptions.delete({ name, isDurable: true, isGlobal: false })
    client.confirm(token, true)
  }),
  confirmed(REMOVE_INFO, remove),
  // a failover during the login repeats it
  confirmed(CONNECTION_INFO, ({ client }, { connectionId }) => {
    if (connectionId?.connection !== client.greeting.connectionId)
      throw new Refusal('unsupported', 'a socket can have only one connection')
  }),
  confirmed(BROKER_INFO, () => {
    throw new Refusal('unsupported', 'networks of brokers are not supported')
  }),
  // with a transaction whose end was under way, a failover replays the client's own placeholder for the response
  ...[RESPONSE, SESSION_INFO, CONNECTION_CONTROL, FLUSH].map((each) => confirmed(each)),
])

/** @throws MqError badFrame. All other errors only refuse their command */
export function handleCommand(
  state: ClientState,
  type: number,
  reader: Reader,
  token: number | undefined,
  cutBytes: number,
): void {
  if (isMessage(type)) {
    state.producers.send(type, reader, token, cutBytes)
    return
  }
  const handle = HANDLERS.get(type)
  if (!handle) throw malformed(`a command has the type ${type}`)
  try {
    handle(state, reader, token)
  } catch (error) {
    if (error instanceof MqError && error.kind === 'badFrame') throw error
    state.client.refuse(token, error)
  }
}

function remove(state: ClientState, { id, lastDelivered }: ValueOf<typeof REMOVE_INFO>): void {
  const scope = id.consumer ?? id.producer ?? id.session ?? (id.connection && {})
  if (!scope) throw malformed('RemoveInfo has no id')
  if (!id.producer) state.closeConsumers(scope, state.ids.lastSeen(lastDelivered))
  if (!id.consumer) state.producers.close(scope)
  if (id.connection) state.client.end()
}
