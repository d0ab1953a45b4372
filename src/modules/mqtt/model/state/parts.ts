import type { HeapBudget, MemoryKind, MemoryRequester } from '../../../../base/heap-budget.ts'
import type { Clock, Logger } from '../../../../base/host.ts'
import type { RateIntervals } from '../../../../base/rate-counter.ts'
import type { Scope } from '../../../../base/scope.ts'
import type { TimingWheel } from '../../../../base/timing-wheel.ts'
import type { QueueShape } from '../../../../broker/queues/model/queue.ts'
import type { QueueEngine } from '../../../../broker/queues/queue-engine.ts'
import type { SessionLimits } from '../types/limits.ts'
import type { ClientIdentity, SessionPermit } from '../types/permit.ts'
import type { ProtocolBridge } from '../types/protocol-bridge.ts'
import type { SessionTotals } from '../types/reports.ts'

/** The kind codes of MQTT's state in the journal. Each value is a JSON array; one with only the key is a deletion. */
export const JOURNAL_KINDS = {
  session: 30,
  subscription: 31,
  packetId: 32,
  retained: 33,
  will: 34,
  broadcast: 35,
} as const

export const QUEUE_NAMESPACES = {
  sessions: '\0sessions',
  shares: '\0shares',
  retained: '\0retained',
  broadcasts: '\0broadcasts',
} as const

/** The limits and hooks that the gateway and the bridge set on the sessions. */
export interface SessionSetup {
  readonly limits: SessionLimits
  readonly bridge: ProtocolBridge | undefined
  permitOf(identity: ClientIdentity): SessionPermit
}

export interface BaseParts {
  readonly clock: Clock
  readonly scope: Scope
  /** A rate-limited logger. */
  readonly log: Logger
  readonly engine: QueueEngine
  readonly wheel: TimingWheel
  readonly totals: SessionTotals
  readonly intervals: RateIntervals
  readonly setup: SessionSetup
  readonly memory: HeapBudget
  /** Whether the heap budget and MQTT's own memory limit allow `bytes` more. @param factor scales MQTT's limit */
  hasMemory(kind: MemoryKind, bytes: number, requester: MemoryRequester, factor?: number): boolean
}

export function shapeOf(space: string, isStored: boolean): QueueShape {
  return { space, lifetime: isStored ? 'durable' : 'connection', isAutoDelete: false, details: '' }
}
