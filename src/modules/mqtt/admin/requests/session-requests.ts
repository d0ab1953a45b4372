import { asChange, asQuery, type Declarations } from '../../../../auth/requests/declaration.ts'
import { anyUser, onCluster } from '../../../../auth/requests/rights.ts'
import { sessionsReport } from '../../model/session-census.ts'
import type { HandlerFamily } from '../../../../protocol/frame/request.ts'
import { reportHandlers } from '../../../amqp/admin/requests/report-handlers.ts'
import type { VisitParts } from '../../../amqp/admin/requests/visit.ts'
import { messageOperations } from './message-operations.ts'
import { sessionOperations } from './session-operations.ts'
import { type SessionOperations, SessionVisit } from './session-visit.ts'
import { Tails } from './tails.ts'

const INSPECT = asQuery(onCluster('Get'), { audit: 'lookups', atSlave: 'change' })
const CHANGE = asChange(onCluster('Update'))
// with anyUser, the handler checks each topic name
const READ = asQuery(anyUser, { audit: 'reads', atSlave: 'change' })

export const sessionRequests = {
  TERN_REPORT_SESSIONS: asQuery(onCluster('Get')),
  TERN_LIST_SESSIONS: INSPECT,
  TERN_GET_SESSION: INSPECT,
  TERN_LIST_SESSION_FILTERS: INSPECT,
  TERN_LIST_SHARED_FILTERS: INSPECT,
  TERN_DISCONNECT_SESSION: CHANGE,
  TERN_DELETE_SESSION: CHANGE,
  TERN_LIST_RETAINED_BRANCHES: { ...READ, audit: 'lookups' },
  TERN_LIST_RETAINED: READ,
  TERN_DELETE_RETAINED: asChange(anyUser),
  TERN_TAIL_FILTER: READ,
  TERN_PUBLISH_TO_SESSIONS: asChange(anyUser, { hasLargeBody: true }),
} satisfies Declarations

/** The requests of the tools about MQTT (docs/protocol/requests.md#mqtt-sessions). */
export function sessionHandlers(parts: VisitParts): HandlerFamily {
  const { broker } = parts
  const tails = new Tails(broker)
  const operations: SessionOperations<Exclude<keyof typeof sessionRequests, 'TERN_REPORT_SESSIONS'>> = {
    ...sessionOperations,
    ...messageOperations,
    TERN_TAIL_FILTER: (request, visit) => tails.poll(request, visit),
  }
  // like the metrics, the sums have nothing of a single client
  return reportHandlers(broker, sessionRequests, (name, request) =>
    name === 'TERN_REPORT_SESSIONS'
      ? sessionsReport(broker)
      : operations[name](request, new SessionVisit(parts, request)),
  )
}
