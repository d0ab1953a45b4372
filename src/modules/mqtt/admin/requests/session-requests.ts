import type { HandlersByCode } from '../../../../protocol/frame/request.ts'
import { jsonHandlers } from '../../../contract/admin-handlers.ts'
import type { AdminParts, AdminRequests } from '../../../contract/management.ts'
import { sessionsReport } from '../../model/session-census.ts'
import { deviceCalls, sessionCalls } from '../calls.ts'
import { deviceHandlers, mqttVerdict } from './device-requests.ts'
import { messageOperations } from './message-operations.ts'
import { SessionAdminRequest, type SessionOperations, sessionVisibility } from './session-admin-request.ts'
import { sessionOperations } from './session-operations.ts'
import { Tails } from './tails.ts'

export const mqttRequests: AdminRequests = {
  calls: Object.values({ ...sessionCalls, ...deviceCalls }),
  handlers: (parts) => ({ ...sessionHandlers(parts), ...deviceHandlers(parts) }),
  verdict: mqttVerdict,
  visibility: sessionVisibility,
}

function sessionHandlers(parts: AdminParts): HandlersByCode {
  const { broker } = parts
  const tails = new Tails(broker)
  const operations: SessionOperations<Exclude<keyof typeof sessionCalls, 'TERN_REPORT_SESSIONS'>> = {
    ...sessionOperations,
    ...messageOperations,
    TERN_TAIL_FILTER: (request, adminRequest) => tails.poll(request, adminRequest),
  }
  // The report needs no MQTT permissions: like the metrics, its totals reveal nothing about a single client.
  return jsonHandlers(broker, sessionCalls, (name, request) =>
    name === 'TERN_REPORT_SESSIONS'
      ? sessionsReport(broker)
      : operations[name](request, new SessionAdminRequest(parts, request)),
  )
}
