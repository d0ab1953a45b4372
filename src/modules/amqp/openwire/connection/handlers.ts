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

/** Registers a handler that sends its own reply. */
function withOwnReply<T>(of: Pick<Shape<T>, 'read' | 'type'>, handle: Handler<T>): [number, Handler<Reader>] {
  return [of.type, (state, reader, token) => handle(state, of.read(reader), token)]
}

function withConfirm<T>(
  of: Pick<Shape<T>, 'read' | 'type'>,
  handle?: (state: ClientState, command: T) => void,
): [number, Handler<Reader>] {
  return withOwnReply(of, (state, command, token) => {
    handle?.(state, command)
    state.client.confirm(token)
  })
}

const HANDLERS: ReadonlyMap<number, Handler<Reader>> = new Map([
  withConfirm({ type: MESSAGE_ACK.type, read: (reader) => reader }, acknowledge),
  withOwnReply(CONSUMER_INFO, subscribe),
  withOwnReply(TRANSACTION_INFO, ({ transactions }, info, token) => transactions.handle(info, token)),
  withConfirm(PRODUCER_INFO, ({ producers }, info) => producers.add(info)),
  withConfirm(MESSAGE_PULL, ({ consumers }, { consumerId, timeoutMs }) =>
    consumers.get(consumerId.session, consumerId.value)?.pull(timeoutMs),
  ),
  withConfirm(CONSUMER_CONTROL, ({ consumers }, { consumerId, prefetch }) =>
    consumers.get(consumerId.session, consumerId.value)?.setPrefetch(prefetch),
  ),
  withConfirm(DESTINATION_INFO, ({ client }, { destinations, isRemoval }) => {
    if (isRemoval && destinations.some(({ kind }) => kind === 'topic'))
      client.logIgnored('the removal of a topic by OpenWire')
    for (const destination of destinations) client.destinations[isRemoval ? 'delete' : 'create'](destination)
  }),
  withOwnReply(REMOVE_SUBSCRIPTION, ({ client }, { name = '' }, token) => {
    client.subscriptions.delete({ name, isDurable: true, isGlobal: false })
    client.confirm(token, true)
  }),
  withConfirm(REMOVE_INFO, remove),
  // A client repeats `ConnectionInfo` if it fails over during the login.
  withConfirm(CONNECTION_INFO, ({ client }, { connectionId }) => {
    if (connectionId?.connection !== client.greeting.connectionId)
      throw new Refusal('unsupported', 'a socket can have only one connection')
  }),
  withConfirm(BROKER_INFO, () => {
    throw new Refusal('unsupported', 'networks of brokers are not supported')
  }),
  // `RESPONSE`: after a failover in the middle of a commit or rollback, a client replays its own placeholder response.
  ...[RESPONSE, SESSION_INFO, CONNECTION_CONTROL, FLUSH].map((each) => withConfirm(each)),
])

/** Handles a command after the login. @throws MqError badFrame; any other error refuses only the command */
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
