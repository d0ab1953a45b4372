import type { ConnectionDetails } from './client.ts'
import type { FilterOptions } from './options.ts'

/** Why a subscriber does not get a message. `slow` and `offline` apply only to QoS 0. */
export type DropReason = 'backlog' | 'slow' | 'offline' | 'expired' | 'denied' | 'tooLarge' | 'sessionEnded'

/** MQTT's counters since the broker has opened. */
export class SessionTotals {
  connects = 0
  takeovers = 0
  expiredSessions = 0
  /** The number of messages accepted from clients. `receivedBytes` is the size of their bodies. */
  received = 0
  receivedBytes = 0
  sent = 0
  sentBytes = 0
  wills = 0
  /** The number of times that a message's name, or its reply address, had no exact form in another protocol. */
  unmappedNames = 0
  /** The wall-clock time at which a limit last dropped or refused a message; 0 if none has. */
  lastLimitMs = 0
  /** The number of refused publishes and wills, by reason. `notStored` counts those that the store did not take. */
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
  /** The estimated memory of all sessions, subscriptions, retained names and wills. */
  readonly memoryBytes: number
}

export interface SubscriptionReport extends Omit<FilterOptions, 'retainHandling'> {
  readonly filter: string
}

export interface SessionReport {
  readonly clientId: string
  readonly user: string
  /** The connection's details. Undefined while the client is offline. */
  readonly link: ConnectionDetails | undefined
  /** The wall-clock time of the last connect or disconnect. */
  readonly sinceMs: number
  readonly expirySeconds: number
  readonly subscriptionCount: number
  /** The number of stored messages, including those in flight. */
  readonly backlog: number
  readonly backlogBytes: number
  readonly inFlight: number
  /** The rates at which the connected client publishes and gets messages. */
  readonly inPerSecond: number
  readonly outPerSecond: number
  /** The number of messages dropped for this session since this broker's takeover. */
  readonly dropped: number
  /** How many connections in a row have replaced another, and the address of the last replaced one. */
  readonly takeovers?: number | undefined
  readonly takenFrom?: string | undefined
  readonly hasWill: boolean
}

export interface ShareReport {
  /** The full filter, including `$share/GROUP/`. */
  readonly filter: string
  readonly members: number
  readonly connected: number
  readonly backlog: number
}

/** One topic level in the tree of retained messages. */
export interface RetainedBranch {
  /** The full topic name, including all levels above. */
  readonly name: string
  /** The number of retained messages at and below this level. */
  readonly count: number
  /** The body size of the retained message with exactly this name; 0 if there is none. */
  readonly bytes: number
}
