import type { JsonTable } from '../../protocol/body/host-reports.ts'
import type { DeviceMessage } from '../../protocol/body/session-reports.ts'
import { bodyCells } from '../messages/content-cells.ts'
import { timeCells } from '../output/rows.ts'
import type { VerbContext } from '../verb.ts'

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
