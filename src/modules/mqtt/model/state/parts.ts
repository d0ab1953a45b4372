import type { HeapBudget, MemoryKind, Requester } from '../../../../base/heap-budget.ts'
import type { Clock, Logger } from '../../../../base/host.ts'
import type { Scope } from '../../../../base/scope.ts'
import type { TimingWheel } from '../../../../base/timing-wheel.ts'
import type { QueueShape } from '../../../../broker/queues/model/queue.ts'
import type { QueueEngine } from '../../../../broker/queues/queue-engine.ts'
import type { Crossing } from '../types/crossing.ts'
import type { SessionLimits } from '../types/limits.ts'
import type { Identity, SessionPermit } from '../types/permit.ts'
import type { SessionTotals } from '../types/reports.ts'

/** The kinds of `Definitions`. Each text is a JSON array, which has only the key of an item that is deleted. */
export const KINDS = {
  session: 30,
  subscription: 31,
  packetId: 32,
  retained: 33,
  will: 34,
  broadcast: 35,
} as const

export const SPACES = {
  sessions: '\0sessions',
  shares: '\0shares',
  retained: '\0retained',
  broadcasts: '\0broadcasts',
} as const

/** What other layers set. */
export interface SessionSetup {
  readonly limits: SessionLimits
  readonly crossing: Crossing | undefined
  permitOf(identity: Identity): SessionPermit
}

export interface BaseParts {
  readonly clock: Clock
  readonly scope: Scope
  /** A `SparseLog`. */
  readonly log: Logger
  readonly engine: QueueEngine
  readonly wheel: TimingWheel
  readonly totals: SessionTotals
  readonly setup: SessionSetup
  readonly memory: HeapBudget
  /** Like `HeapBudget.admits`, and within `SessionLimits.memoryBytesMax`. @param factor scales that limit */
  hasMemory(kind: MemoryKind, bytes: number, requester: Requester, factor?: number): boolean
}

export function shapeOf(space: string, isStored: boolean): QueueShape {
  return { space, lifetime: isStored ? 'durable' : 'connection', isAutoDelete: false, details: '' }
}
