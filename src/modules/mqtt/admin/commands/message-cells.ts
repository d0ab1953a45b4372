import { bodyCells } from '../../../../admin/messages/content-cells.ts'
import { timeCells } from '../../../../admin/output/rows.ts'
import type { VerbContext } from '../../../../admin/verb.ts'
import type { JsonTable } from '../../../amqp/model/types/vhost-reports.ts'
import type { DeviceMessage } from '../../model/types/admin-reports.ts'

export function messageCells(
  { clock }: VerbContext,
  { bodyBase64, receivedMs, ...message }: DeviceMessage,
  bytesMax: number,
): JsonTable {
  return {
    ...timeCells('received', receivedMs, clock),
    ...bodyCells(Buffer.from(bodyBase64, 'base64'), bytesMax),
    ...message,
  }
}
