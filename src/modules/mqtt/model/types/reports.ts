import type { LinkFacts } from './client.ts'
import type { FilterOptions } from './options.ts'

/** Why a subscriber does not get a message. `slow` and `offline` apply only to QoS 0. */
export type DropReason = 'backlog' | 'slow' | 'offline' | 'expired' | 'denied' | 'tooLarge' | 'sessionEnded'

/** Since the broker has opened. */
export class SessionTotals {
  connects = 0
  takeovers = 0
  expiredSessions = 0
  /** Accepted from clients, and the size of their bodies. */
  received = 0
  receivedBytes = 0
  sent = 0
  sentBytes = 0
  wills = 0
  /** Wall clock at which a limit last cost a message; 0 if none has. */
  lastLimitMs = 0
  /** Publishes and wills. `notStored` counts only wills. */
  readonly refused = { denied: 0, invalid: 0, overLimit: 0, notStored: 0 }
  readonly dropped: Record<DropReason, number> = {
    backlog: 0,
    slow: 0,
    offline: 0,
    expired: 0,
    denied: 0,
    tooLarge: 0,
    sessionEnded: 0,
  }
}

export interface SessionCounts {
  readonly sessions: number
  readonly connected: number
  readonly subscriptions: number
  readonly retained: number
  readonly retainedBytes: number
  /** See `SessionLimits.memoryBytesMax`. */
  readonly memoryBytes: number
}

export interface SubscriptionReport extends Omit<FilterOptions, 'retainHandling'> {
  readonly filter: string
}

export interface SessionReport {
  readonly clientId: string
  readonly user: string
  /** Undefined while the client is offline. */
  readonly link: LinkFacts | undefined
  /** Wall clock of the last connect or disconnect. */
  readonly sinceMs: number
  readonly expirySeconds: number
  readonly subscriptionCount: number
  /** Stored messages, also those in flight. */
  readonly backlog: number
  readonly backlogBytes: number
  readonly inFlight: number
  /** Since this broker began to serve. */
  readonly dropped: number
  readonly hasWill: boolean
}

export interface ShareReport {
  /** With `$share/GROUP/`. */
  readonly filter: string
  readonly members: number
  readonly connected: number
  readonly backlog: number
}

/** A level of the tree of retained messages. */
export interface RetainedBranch {
  /** With all levels above it. */
  readonly name: string
  /** Messages at and below it. */
  readonly count: number
  /** Size of the body at this name; 0 if there is no message. */
  readonly bytes: number
}
