import type { Logger } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import type { JournalWriter } from '../journal/journal-writer.ts'
import type { ListEdits } from '../journal/list-edits.ts'
import type { QueueTotals } from '../model/queue-counts.ts'
import type { QueueOwner } from '../model/queue-owner.ts'
import type { QueueState } from '../model/queue-state.ts'
import type { Agenda } from './agenda.ts'
import type { MessageSource } from './message-source.ts'

/** What the dispatchers of all queues share. Its `deadLetter` does not throw. */
export interface DeliveryParts extends QueueOwner {
  readonly state: QueueState
  readonly journal: JournalWriter
  readonly edits: ListEdits
  readonly agenda: Agenda
  readonly source: MessageSource
  readonly totals: QueueTotals
  readonly scope: Scope
  readonly log: Logger
  /** See `QueueEngine.nowMs`. */
  nowMs(): number
}
