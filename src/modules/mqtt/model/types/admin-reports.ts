// The JSON responses about MQTT sessions and messages (docs/protocol/requests.md#mqtt-sessions).

import type { JsonTable, MessageContent } from '../../../amqp/model/types/vhost-reports.ts'

export const SESSION_ORDERS = [
  'name',
  'backlog',
  'bytes',
  'dropped',
  'subscriptions',
  'inPerSecond',
  'outPerSecond',
] as const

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

/** One poll response for `ternmq mqtt tail`: the messages that have arrived since the previous poll. */
export interface TailPart {
  /** The tail's id, for the next request. It changes if the broker had to start a new tail. */
  readonly tail: string
  readonly brokerName: string
  readonly items: readonly DeviceMessage[]
  /** The number of messages that were skipped because the tail's buffer was full. */
  readonly leftOut: number
}

export interface RetainedDeletion {
  readonly messages: number
  /** False if the request stopped at its limit, and must be repeated. */
  readonly isComplete: boolean
}

/** The totals of all MQTT sessions of a broker. */
export type SessionsReport = {
  readonly sessions: number
  readonly connected: number
  readonly subscriptions: number
  readonly retained: number
  readonly retainedBytes: number
  readonly memoryBytes: number
  readonly received: number
  readonly sent: number
  /** The number of messages that subscribers did not get, by reason. */
  readonly drops: Readonly<Record<string, number>>
  readonly refusals: Readonly<Record<string, number>>
  /** The time since a limit last dropped or refused a message. Undefined if none has. */
  readonly limitAgeMs: number | undefined
}
