import { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { Request } from '../../../../protocol/frame/request.ts'
import { readEnumField } from '../../../amqp/admin/requests/vhost-fields.ts'
import { requestedPage } from '../../../amqp/admin/requests/vhost-page.ts'
import { mqttModel } from '../../model/mqtt-model.ts'
import { SESSION_ORDERS, SESSION_STATES, type SessionRow } from '../../model/types/admin-reports.ts'
import { NO_EXPIRY_SECONDS } from '../../model/types/client.ts'
import type { SessionReport } from '../../model/types/reports.ts'
import type { SessionOperations } from './session-admin-request.ts'

type RequestName =
  | `TERN_LIST_${'SESSIONS' | 'SESSION_FILTERS' | 'SHARED_FILTERS'}`
  | `TERN_${'GET' | 'DISCONNECT' | 'DELETE'}_SESSION`

const FIELD_BY_SORT_ORDER = {
  backlog: 'backlog',
  bytes: 'backlogBytes',
  dropped: 'dropped',
  subscriptions: 'subscriptionCount',
  inPerSecond: 'inPerSecond',
  outPerSecond: 'outPerSecond',
} as const

export const sessionOperations: SessionOperations<RequestName> = {
  TERN_LIST_SESSIONS(request, { broker }) {
    const { reports } = broker.feature(mqttModel).sessions
    const sort = readEnumField(request, 'sort', SESSION_ORDERS) ?? 'name'
    const [state, owner] = [readEnumField(request, 'state', SESSION_STATES), request.optionalText('owner')]
    return requestedPage(broker, request, {
      items: reports.ids(),
      nameOf: (id) => id,
      figureOf: sort === 'name' ? undefined : (id) => reports.session(id)?.[FIELD_BY_SORT_ORDER[sort]] ?? 0,
      isVisible: (id) =>
        (state === undefined || state === stateOf(reports.session(id))) &&
        (owner === undefined || owner === reports.session(id)?.user),
      rowOf(id) {
        const session = reports.session(id)
        return session && rowOf(session)
      },
    })
  },

  TERN_GET_SESSION: (request, { broker }) => rowOf(sessionOf(broker, request)),

  TERN_LIST_SESSION_FILTERS: (request, { broker }) =>
    filterPage(
      broker,
      request,
      broker.feature(mqttModel).sessions.reports.subscriptions(sessionOf(broker, request).clientId),
    ),

  TERN_LIST_SHARED_FILTERS: (request, { broker }) =>
    filterPage(broker, request, broker.feature(mqttModel).sessions.reports.shares()),

  TERN_DISCONNECT_SESSION: (request, { broker }) => ({
    wasConnected: broker.feature(mqttModel).sessions.disconnect(sessionOf(broker, request).clientId),
  }),

  TERN_DELETE_SESSION(request, { broker }) {
    const { sessions } = broker.feature(mqttModel)
    const id = request.text('session')
    const messages = sessions.reports.session(id)?.backlog
    return sessions.delete(id) ? { messages } : {}
  },
}

function filterPage(
  broker: Broker,
  request: Request,
  items: Iterable<{ readonly filter: string }>,
): Promise<object> {
  return requestedPage(broker, request, {
    items,
    nameOf: ({ filter }) => filter,
    isVisible: () => true,
    rowOf: (item) => item,
  })
}

function sessionOf(broker: Broker, request: Request): SessionReport {
  const { sessions } = broker.feature(mqttModel)
  const id = request.text('session')
  const session = sessions.reports.session(id)
  if (!session) throw new MqError('notFound', `session '${id}' does not exist`)
  return session
}

function stateOf(session: SessionReport | undefined): SessionRow['state'] {
  return session?.link ? 'connected' : 'offline'
}

function rowOf(session: SessionReport): SessionRow {
  const { backlog, dropped, expirySeconds, hasWill, inFlight, link, sinceMs, user } = session
  return {
    ...{ session: session.clientId, state: stateOf(session), sinceMs, user, ...link },
    ...{ subscriptions: session.subscriptionCount, backlog, bytes: session.backlogBytes, inFlight, dropped },
    ...{ inPerSecond: session.inPerSecond, outPerSecond: session.outPerSecond },
    ...(expirySeconds !== NO_EXPIRY_SECONDS && { expirySeconds }),
    ...(session.takeovers && { takeovers: session.takeovers, takenFrom: session.takenFrom }),
    hasWill,
  }
}
