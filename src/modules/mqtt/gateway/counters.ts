import type { Reason } from './codec/mqtt-error.ts'

/** What the gateways of a process have counted. The sessions count all messages that reach them. */
export class MqttCounters {
  /** Connections that the broker has refused or closed. */
  readonly closed: Partial<Record<Reason, number>> = {}
  /** Publishes that got no acknowledgement, and that the store could not take. */
  discarded = 0
  /** Connections whose packets wait for the store, a quota or disk space. */
  waiting = 0
}
