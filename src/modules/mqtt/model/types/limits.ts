export interface SessionLimits {
  /** The most levels in a topic name or filter. */
  readonly levelsMax: number
  /** The most subscriptions of one session. */
  readonly subscriptionsMax: number
  /** The backlog limit of one session or shared subscription. Newer messages are dropped. */
  readonly backlogCountMax: number
  readonly backlogBytesMax: number
  /** The lower backlog limit at which QoS 0 messages are dropped. */
  readonly qos0BacklogMax: number
  /** The most unacknowledged messages to one client. */
  readonly inFlightMax: number
  readonly sessionsMax: number
  readonly retainedMax: number
  /** The memory limit for all sessions, subscriptions, retained names and wills. Above it, new ones are refused. */
  readonly memoryBytesMax: number
  /** The time for clients to return after a restart or leader change, before their wills are published. */
  readonly willGraceMs: number
  /** Whether overlapping subscriptions get one copy with all their identifiers. Node-RED drops such a copy. */
  readonly mergesOverlaps: boolean
}

/** The names of the settings that can refuse a message, for error texts. */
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
