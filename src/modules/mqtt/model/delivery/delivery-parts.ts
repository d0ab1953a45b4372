import type { BaseParts } from '../state/parts.ts'
import type { RetainedTable } from '../state/retained-table.ts'
import type { SessionTable } from '../state/session-table.ts'
import type { Backlogs } from './backlogs.ts'

/** The retry delay after the store has refused a message that no client can resend. */
export const RETRY_MS = 100

export interface DeliveryParts extends BaseParts {
  readonly table: SessionTable
  readonly retained: RetainedTable
  readonly backlogs: Backlogs
}
