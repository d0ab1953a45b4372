import { counter, gauge, type Metric, singleSample } from '../../../base/metric.ts'
import type { Broker } from '../../../broker/broker.ts'
import { mqttModel } from '../model/mqtt-model.ts'
import type { BacklogTotals } from '../model/session-census.ts'
import type { SessionCounts, SessionTotals } from '../model/types/reports.ts'

interface Source {
  readonly broker: Broker
  readonly backlogs: Promise<BacklogTotals>
}

type TotalsFieldByKind = 'dropped' | 'refused'
type NumericTotalsField = {
  [Name in keyof SessionTotals]: SessionTotals[Name] extends number ? Name : never
}[keyof SessionTotals]

/** The metrics for MQTT sessions (docs/reference/mqtt.md#metrics). No label contains text from a client. */
export const sessionMetrics: readonly Metric<Source>[] = [
  sessionGauge('sessions', 'MQTT sessions, connected or offline', 'sessions'),
  sessionGauge('connected_sessions', 'MQTT sessions with a connection', 'connected'),
  sessionGauge('subscriptions', 'Subscriptions of MQTT sessions', 'subscriptions'),
  sessionGauge('retained_messages', 'Retained messages', 'retained'),
  sessionGauge('retained_bytes', 'Bytes of the bodies of retained messages', 'retainedBytes'),
  sessionGauge('memory_bytes', 'Estimated memory of MQTT sessions, wills and retained names', 'memoryBytes'),
  backlogGauge('backlog_messages', 'Stored messages of all MQTT sessions', 'messages'),
  backlogGauge('backlog_bytes', 'Bytes of the bodies in all MQTT sessions', 'bytes'),
  backlogGauge(
    'longest_backlog_messages',
    'Stored messages of the MQTT session that has the most',
    'longest',
  ),
  backlogGauge(
    'shared_backlog_messages',
    'Messages that wait for a member of a shared subscription',
    'shared',
  ),
  backlogGauge('inflight_messages', 'Messages that MQTT clients have not acknowledged', 'inFlight'),
  totalCounter('connects', 'Accepted connections of MQTT clients', 'connects'),
  totalCounter(
    'takeovers',
    'MQTT connections that were replaced by one with the same client id',
    'takeovers',
  ),
  totalCounter('expired_sessions', 'MQTT sessions that have expired', 'expiredSessions'),
  totalCounter('wills', 'Published wills', 'wills'),
  totalCounter('received', 'Messages from MQTT clients', 'received'),
  totalCounter('received_bytes', 'Bytes of the bodies from MQTT clients', 'receivedBytes'),
  totalCounter('sent', 'Messages to MQTT clients', 'sent'),
  totalCounter('sent_bytes', 'Bytes of the bodies to MQTT clients', 'sentBytes'),
  counter(
    'ternmq_bridge_unmapped_names_total',
    'Names and reply addresses of messages that had no exact form in another protocol',
    [],
    ({ broker }) => singleSample(broker.feature(mqttModel).sessions.totals.unmappedNames),
  ),
  counterByKind('dropped', 'Messages that an MQTT subscriber did not get'),
  counterByKind('refused', 'Publishes and wills of MQTT clients that were refused'),
]

/** Defines a gauge that is 0 at replicas, so that a sum over the cluster does not count their session copies. */
function sessionGauge(name: string, help: string, field: keyof SessionCounts): Metric<Source> {
  return gauge(`ternmq_mqtt_${name}`, help, [], ({ broker }) => {
    const { queues } = broker
    const { sessions } = broker.feature(mqttModel)
    return singleSample(queues.isServing ? sessions.counts[field] : 0)
  })
}

function backlogGauge(name: string, help: string, field: keyof BacklogTotals): Metric<Source> {
  return gauge(`ternmq_mqtt_${name}`, help, [], async ({ backlogs }) => singleSample((await backlogs)[field]))
}

function totalCounter(name: string, help: string, field: NumericTotalsField): Metric<Source> {
  return counter(`ternmq_mqtt_${name}_total`, help, [], ({ broker }) =>
    singleSample(broker.feature(mqttModel).sessions.totals[field]),
  )
}

function counterByKind(field: TotalsFieldByKind, help: string): Metric<Source> {
  return counter(`ternmq_mqtt_${field}_total`, help, ['kind'], ({ broker }) =>
    Object.entries(broker.feature(mqttModel).sessions.totals[field]).map(([kind, value]) => ({
      labels: { kind },
      value,
    })),
  )
}
