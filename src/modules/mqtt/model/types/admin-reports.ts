// Responses about MQTT's sessions and messages (docs/protocol/requests.md#mqtt-sessions). They are plain JSON.

import type { JsonTable, MessageContent } from '../../../amqp/model/types/host-reports.ts'

export const SESSION_ORDERS = ['name', 'backlog', 'bytes', 'dropped', 'subscriptions'] as const

export const SESSION_STATES = ['connected', 'offline'] as const

export type SessionRow = Readonly<Record<Exclude<(typeof SESSION_ORDERS)[number], 'name'>, number>> & {
  readonly session: string
  readonly state: (typeof SESSION_STATES)[number]
  readonly sinceMs: number
} & JsonTable

export type DeviceMessage = MessageContent & {
  readonly topicName: string
  readonly qos: number
  readonly isRetained: boolean
  readonly receivedMs: number
}

/** What has arrived since the previous request of a tail. */
export interface TailPart {
  /** For the next request. It changes if the broker had to begin a new tail. */
  readonly tail: string
  readonly brokerName: string
  readonly items: readonly DeviceMessage[]
  /** Messages for which the tail had no room. */
  readonly leftOut: number
}

export interface RetainedDeletion {
  readonly messages: number
  /** False if the request has stopped at its limit, and must be repeated. */
  readonly isComplete: boolean
}

/** The state of all sessions of a broker. */
export type SessionsReport = {
  readonly sessions: number
  readonly connected: number
  readonly subscriptions: number
  readonly retained: number
  readonly retainedBytes: number
  readonly memoryBytes: number
  readonly received: number
  readonly sent: number
  /** By reason. */
  readonly drops: Readonly<Record<string, number>>
  readonly refusals: Readonly<Record<string, number>>
  /** Time since a limit has dropped or refused a message. Undefined if none has. */
  readonly limitAgeMs: number | undefined
}
