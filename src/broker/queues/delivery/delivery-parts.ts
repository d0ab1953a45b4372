import type { Logger } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import type { JournalWriter } from '../journal/journal-writer.ts'
import type { ListEdits } from '../journal/list-edits.ts'
import type { QueueTotals } from '../model/queue-counts.ts'
import type { QueueOwner } from '../model/queue-owner.ts'
import type { QueueState } from '../model/queue-state.ts'
import type { MessageSource } from './message-source.ts'
import type { ReadyQueues } from './ready-queues.ts'

/** The services that the dispatchers of all queues share. Unlike a `QueueOwner`'s, its `deadLetter` never throws. */
export interface DeliveryParts extends QueueOwner {
  readonly state: QueueState
  readonly journal: JournalWriter
  readonly edits: ListEdits
  readonly readyQueues: ReadyQueues
  readonly source: MessageSource
  readonly totals: QueueTotals
  readonly scope: Scope
  readonly log: Logger
  /** The engine time: the wall clock without its jumps. */
  nowMs(): number
}
