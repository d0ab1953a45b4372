import { asChange, asQuery, type Declarations } from '../../../../auth/requests/declaration.ts'
import { anyUser, onCluster } from '../../../../auth/requests/rights.ts'
import { queueCensus } from '../../model/queue-census.ts'
import type { QueueReport } from '../../model/types/host-reports.ts'
import type { HandlerFamily } from '../../../../protocol/frame/request.ts'
import { bindingOperations } from './binding-operations.ts'
import { exchangeOperations } from './exchange-operations.ts'
import { messageOperations } from './message-operations.ts'
import { queueOperations } from './queue-operations.ts'
import { reportHandlers } from './report-handlers.ts'
import { vhostOperations } from './vhost-operations.ts'
import { type HostOperation, Visit, type VisitParts } from './visit.ts'

// the handlers check the permissions of the virtual host
const QUERY = asQuery(anyUser, { audit: 'lookups' })
const CHANGE = asChange(anyUser)

export const hostRequests = {
  TERN_LIST_VHOSTS: QUERY,
  TERN_LOCATE_VHOST: QUERY,
  TERN_CREATE_VHOST: CHANGE,
  TERN_DELETE_VHOST: CHANGE,
  TERN_LIST_QUEUES: QUERY,
  TERN_GET_QUEUE: QUERY,
  TERN_GET_QUEUE_TREND: asQuery(anyUser, { audit: 'lookups', atMember: 'own' }),
  TERN_LIST_QUEUE_CONSUMERS: QUERY,
  TERN_CREATE_QUEUE: CHANGE,
  TERN_DELETE_QUEUE: CHANGE,
  TERN_PURGE_QUEUE: CHANGE,
  TERN_MOVE_QUEUE: CHANGE,
  TERN_BROWSE_QUEUE: asQuery(anyUser, { audit: 'reads', atSlave: 'change' }),
  TERN_PUBLISH: asChange(anyUser, { hasLargeBody: true }),
  TERN_LIST_EXCHANGES: QUERY,
  TERN_GET_EXCHANGE: QUERY,
  TERN_CREATE_EXCHANGE: CHANGE,
  TERN_DELETE_EXCHANGE: CHANGE,
  TERN_LIST_BINDINGS: QUERY,
  TERN_CREATE_BINDING: CHANGE,
  TERN_DELETE_BINDING: CHANGE,
  TERN_REPORT_QUEUES: asQuery(onCluster('Get')),
} satisfies Declarations

type Name = keyof typeof hostRequests

const operations: Readonly<Record<Name, HostOperation>> = {
  ...vhostOperations,
  ...queueOperations,
  ...messageOperations,
  ...exchangeOperations,
  ...bindingOperations,
  async TERN_REPORT_QUEUES(_, visit): Promise<QueueReport> {
    const report = await queueCensus(visit.broker)
    const unattended = report.largest.filter(({ consumers, ready }) => ready > 0 && consumers === 0)
    return { ...report, largest: unattended.filter(({ queue, vhost }) => visit.sees(vhost, queue)) }
  },
}

/** The requests of the tools about virtual hosts (docs/protocol/requests.md#virtual-hosts). */
export function hostHandlers(parts: VisitParts): HandlerFamily {
  return reportHandlers(parts.broker, hostRequests, (name, request) =>
    operations[name](request, new Visit(parts, request)),
  )
}
