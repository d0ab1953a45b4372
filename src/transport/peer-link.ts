import type { Clock, Connection, Logger } from '../base/host.ts'
import type { Turn } from '../base/turn.ts'
import type { BufferPool } from './buffer-pool.ts'
import type { ConnectionBudget } from './connection-budget.ts'

/** Limits of one connection, which protect the server from hostile or broken clients. */
export interface PeerLimits {
  /** Reading pauses at this many requests in flight. Long polls do not count. */
  readonly inFlightMax: number
  /** Reading pauses when pipelined requests in flight exceed this total size, and resumes when all are answered. */
  readonly inFlightBytesMax: number
  /**
   * Reading pauses when this many bytes of output are not read by the peer. At twice as many, the
   * connection is closed. While a single larger write is unread, three times as many are allowed.
   */
  readonly unreadBytesMax: number
}

export const PEER_LIMITS: PeerLimits = {
  inFlightMax: 4096,
  inFlightBytesMax: 16 * 1024 * 1024,
  unreadBytesMax: 8 * 1024 * 1024,
}

/** The dependencies that all connections of a gateway share. */
export interface PeerParts {
  readonly clock: Clock
  readonly turn: Turn
  readonly log: Logger
  readonly pool: BufferPool
  readonly limits: PeerLimits
  /** The memory and time budgets of all connections. Without it, only `limits` apply. */
  readonly budget?: ConnectionBudget | undefined
}

/** An accepted byte stream, with the dependencies that its `PeerConnection` needs. */
export interface PeerLink extends PeerParts {
  readonly id: number
  readonly connection: Connection
  /** Called once when the connection is closed. */
  readonly onClosed: () => void
}
