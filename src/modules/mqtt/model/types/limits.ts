export interface SessionLimits {
  /** Of a name or filter. */
  readonly levelsMax: number
  /** Of one session. */
  readonly subscriptionsMax: number
  /** Of one session or shared subscription. Newer messages are dropped. */
  readonly backlogCountMax: number
  readonly backlogBytesMax: number
  /** Messages with QoS 0 are dropped at this backlog already. */
  readonly qos0BacklogMax: number
  /** Unacknowledged messages to one client. */
  readonly inFlightMax: number
  readonly sessionsMax: number
  readonly retainedMax: number
  /** For the estimated memory of all sessions, subscriptions, retained names and wills. New ones are refused. */
  readonly memoryBytesMax: number
  /** The time for clients to return after a restart or leader change, before their wills are published. */
  readonly willGraceMs: number
  /** Whether overlapping subscriptions with different identifiers share one copy, which Node-RED would drop. */
  readonly mergesOverlaps: boolean
}

/** The settings that can refuse a message. */
export const PUBLISH_LIMITS = 'mqttLevelsMax, mqttRetainedMax, mqttStateBytesMax or memoryBytesMax'

export const DEFAULT_LIMITS: SessionLimits = {
  levelsMax: 128,
  subscriptionsMax: 100_000,
  backlogCountMax: 1_000_000,
  backlogBytesMax: 2 ** 30,
  qos0BacklogMax: 10_000,
  inFlightMax: 1024,
  sessionsMax: 2_000_000,
  retainedMax: 2_000_000,
  memoryBytesMax: 2 ** 30,
  willGraceMs: 30_000,
  mergesOverlaps: false,
}
