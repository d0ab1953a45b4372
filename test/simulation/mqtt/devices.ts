export const MQTT_PORT = 1883

/** Gets the messages whose names begin with it. */
export const TOPIC = 'sensors'

export const WILL_GRACE_MS = 3000

/** Settings of the brokers. */
export const MQTT_FLAGS = {
  mqttListenPort: String(MQTT_PORT),
  mqttWillGraceMs: String(WILL_GRACE_MS),
} as const

export const FOREVER_SECONDS = 0xffff_ffff

export const RECEIVE_MAX = 20

/** Matches all messages of devices. */
export const ALL = '+/+'

export interface Device {
  readonly clientId: string
  readonly level: 4 | 5
  readonly qos: 1 | 2
  readonly isClean?: boolean
}

export interface Subscriber extends Device {
  readonly filter: string
  /** The group of a shared subscription. */
  readonly share?: string
}

export const PUBLISHERS: readonly Device[] = [
  { clientId: 'meter', level: 5, qos: 1 },
  { clientId: 'till', level: 4, qos: 2 },
  { clientId: 'scale', level: 5, qos: 2 },
]

export const SUBSCRIBERS: readonly Subscriber[] = [
  { clientId: 'display', level: 4, qos: 1, filter: ALL },
  { clientId: 'billing', level: 5, qos: 2, filter: ALL },
  { clientId: 'exact-1', level: 4, qos: 2, filter: ALL, share: 'exact' },
  { clientId: 'exact-2', level: 5, qos: 2, filter: ALL, share: 'exact' },
  { clientId: 'mixed-1', level: 5, qos: 1, filter: ALL, share: 'mixed' },
  { clientId: 'mixed-2', level: 4, qos: 1, filter: ALL, share: 'mixed', isClean: true },
]

/** Is offline during all faults. Its backlog shares the bodies of the topic. */
export const SLEEPER: Subscriber = { clientId: 'sleeper', level: 5, qos: 2, filter: `${TOPIC}/#` }

/** The filter in its SUBSCRIBE. */
export function filterOf({ filter, share }: Subscriber): string {
  return share ? `$share/${share}/${filter}` : filter
}
