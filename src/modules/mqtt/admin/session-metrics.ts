import { counter, gauge, type Metric, one } from '../../../base/metric.ts'
import type { Broker } from '../../../broker/broker.ts'
import { mqttModel } from '../model/mqtt-model.ts'
import type { Backlogs } from '../model/session-census.ts'
import type { SessionCounts, SessionTotals } from '../model/types/reports.ts'

interface Source {
  readonly broker: Broker
  readonly backlogs: Promise<Backlogs>
}

type ByKind = 'dropped' | 'refused'
type Plain = {
  [Name in keyof SessionTotals]: SessionTotals[Name] extends number ? Name : never
}[keyof SessionTotals]

/** Metrics of MQTT's sessions (docs/mqtt/tools.md#metrics). No label has a text of a client. */
export const sessionMetrics: readonly Metric<Source>[] = [
  count('sessions', 'MQTT sessions, connected or offline', 'sessions'),
  count('connected_sessions', 'MQTT sessions with a connection', 'connected'),
  count('subscriptions', 'Subscriptions of MQTT sessions', 'subscriptions'),
  count('retained_messages', 'Retained messages', 'retained'),
  count('retained_bytes', 'Bytes of the bodies of retained messages', 'retainedBytes'),
  count('memory_bytes', 'Estimated memory of MQTT sessions, wills and retained names', 'memoryBytes'),
  backlog('backlog_messages', 'Stored messages of all MQTT sessions', 'messages'),
  backlog('backlog_bytes', 'Bytes of the bodies in all MQTT sessions', 'bytes'),
  backlog('longest_backlog_messages', 'Stored messages of the MQTT session that has the most', 'longest'),
  backlog('shared_backlog_messages', 'Messages that wait for a member of a shared subscription', 'shared'),
  backlog('inflight_messages', 'Messages that MQTT clients have not acknowledged', 'inFlight'),
  total('connects', 'Accepted connections of MQTT clients', 'connects'),
  total('takeovers', 'MQTT connections that were replaced by one with the same client id', 'takeovers'),
  total('expired_sessions', 'MQTT sessions that have expired', 'expiredSessions'),
  total('wills', 'Published wills', 'wills'),
  total('received', 'Messages from MQTT clients', 'received'),
  total('received_bytes', 'Bytes of the bodies from MQTT clients', 'receivedBytes'),
  total('sent', 'Messages to MQTT clients', 'sent'),
  total('sent_bytes', 'Bytes of the bodies to MQTT clients', 'sentBytes'),
  byKind('dropped', 'Messages that an MQTT subscriber did not get'),
  byKind('refused', 'Publishes and wills of MQTT clients that were refused'),
]

/** Replicas have the sessions too, which a sum over a cluster must not count. */
function count(name: string, help: string, field: keyof SessionCounts): Metric<Source> {
  return gauge(`ternmq_mqtt_${name}`, help, [], ({ broker }) => {
    const { queues } = broker
    const { sessions } = broker.feature(mqttModel)
    return one(queues.isServing ? sessions.counts[field] : 0)
  })
}

function backlog(name: string, help: string, field: keyof Backlogs): Metric<Source> {
  return gauge(`ternmq_mqtt_${name}`, help, [], async ({ backlogs }) => one((await backlogs)[field]))
}

function total(name: string, help: string, field: Plain): Metric<Source> {
  return counter(`ternmq_mqtt_${name}_total`, help, [], ({ broker }) =>
    one(broker.feature(mqttModel).sessions.totals[field]),
  )
}

function byKind(field: ByKind, help: string): Metric<Source> {
  return counter(`ternmq_mqtt_${field}_total`, help, ['kind'], ({ broker }) =>
    Object.entries(broker.feature(mqttModel).sessions.totals[field]).map(([kind, value]) => ({
      labels: { kind },
      value,
    })),
  )
}
