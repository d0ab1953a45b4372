import type { Reason } from './codec/mqtt-error.ts'

/** The connection counters of a process's MQTT gateways. `SessionTotals` counts the accepted messages. */
export class MqttCounters {
  /** The number of connections that the broker has refused or closed, by reason. */
  readonly closed: Partial<Record<Reason, number>> = {}
  /** The number of unacknowledged publishes that were dropped because the store could not take them. */
  discarded = 0
  /** The number of connections whose packets wait for the store, a quota or disk space. */
  waiting = 0
}
