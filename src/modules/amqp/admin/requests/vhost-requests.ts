import { jsonHandlers } from '../../../contract/admin-handlers.ts'
import type { AdminRequests } from '../../../contract/management.ts'
import { queueCensus } from '../../model/queue-census.ts'
import type { QueueReport } from '../../model/types/vhost-reports.ts'
import { amqpCalls } from '../calls.ts'
import { AdminRequest, type VhostOperation } from './admin-request.ts'
import { bindingOperations } from './binding-operations.ts'
import { definitionOperations } from './definition-operations.ts'
import { exchangeOperations } from './exchange-operations.ts'
import { messageOperations } from './message-operations.ts'
import { moveOperations } from './move-operations.ts'
import { vhostVerdict } from './permission-verdict.ts'
import { queueOperations } from './queue-operations.ts'
import { vhostOperations } from './vhost-operations.ts'

type RequestName = keyof typeof amqpCalls

const operations: Readonly<Record<RequestName, VhostOperation>> = {
  ...vhostOperations,
  ...queueOperations,
  ...messageOperations,
  ...moveOperations,
  ...exchangeOperations,
  ...bindingOperations,
  ...definitionOperations,
  async TERN_REPORT_QUEUES(_, adminRequest): Promise<QueueReport> {
    const report = await queueCensus(adminRequest.broker)
    const unattended = report.largest.filter(({ consumers, ready }) => ready > 0 && consumers === 0)
    return {
      ...report,
      largest: unattended.filter(({ queue, vhost }) =>
        adminRequest.sees({ kind: 'queue', vhost, name: queue }),
      ),
    }
  },
}

export const amqpRequests: AdminRequests = {
  calls: Object.values(amqpCalls),
  handlers: (parts) =>
    jsonHandlers(parts.broker, amqpCalls, (name, request) =>
      operations[name](request, new AdminRequest(parts, request)),
    ),
  verdict: vhostVerdict,
  visibility: (parts, request) => new AdminRequest(parts, request),
}
