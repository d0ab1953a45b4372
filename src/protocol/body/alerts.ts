// Alerts as brokers store them, and the response to TERN_GET_ALERTS (docs/tools/alerts.md).

import { JsonFields } from '../json/json-fields.ts'
import { type DestinationName, TROUBLE_KINDS } from '../model/destinations.ts'

export const CATALOGUE_ALERT_KINDS = [
  'keeperDown',
  'brokerGroupDown',
  'awaitsCatalogue',
  'machineDown',
  'startFailed',
  'catalogueBehind',
  'brokenLink',
  'operationStuck',
  'singleKeeper',
] as const

/** Kinds of alerts. The command `cluster problems` reports them too, except for `backlog` and `queueBacklog`. */
export const ALERT_KINDS = [
  'noMaster',
  'refusesMessages',
  'brokerDown',
  'disk',
  'memory',
  'stuck',
  'noMembers',
  'backlog',
  'replicaBehind',
  'damage',
  'damagedObjects',
  'tieredStorage',
  'slowDisk',
  'wrongClock',
  'certificates',
  'identityProvider',
  'deadLetters',
  'queuesDown',
  'blockedPublishers',
  'lostMessages',
  'recoveredMessages',
  'noConsumers',
  'queueBacklog',
  'droppedMessages',
  ...TROUBLE_KINDS,
  ...CATALOGUE_ALERT_KINDS,
] as const

export type AlertKind = (typeof ALERT_KINDS)[number]

/** Bucket upload lag from which tools report a problem, and the default of alertUploadLagMs. */
export const UPLOAD_LAG_MS = 60_000

/** Why an alert has ended. `gone`: its group, queue or replica does not exist any more. */
const ALERT_ENDS = ['solved', 'gone', 'ignored'] as const

export type AlertEnd = (typeof ALERT_ENDS)[number]

/** One occurrence of a problem. Its values are those at the time it was raised; only a full-disk alert is updated. */
export type Alert = {
  /** An `AlertKind`, or a kind of a later version. */
  readonly kind: string
  /** What the alert is about: a group, a queue, or a broker (by its Raft member name, or else its address). */
  readonly subject: string
  readonly severity: 'critical' | 'warning'
  readonly value?: number | undefined
  readonly limit?: number | undefined
  readonly unit?: string | undefined
  readonly finding: string
  readonly command: string
  /** The brokerId of the slave that the alert is about. */
  readonly slaveId?: number | undefined
  /** When the problem was first seen. */
  readonly sinceMs: number
  /** Whether the webhook has accepted the notification that the alert was raised. */
  readonly isSent: boolean
  /** When the alert ended. Undefined, like `end`, while the alert is open. */
  readonly endedMs?: number | undefined
  readonly end?: AlertEnd | undefined
}

/** The open alerts of a broker. */
export interface AlertList {
  /** The open alerts, oldest first, up to the request's limit. */
  readonly alerts: readonly Alert[]
  readonly count: number
  readonly hasWebhook: boolean
  /** Why the last webhook delivery failed. Undefined if it did not. */
  readonly failure: string | undefined
}

export function encodeAlertList(list: AlertList): Buffer {
  return Buffer.from(JSON.stringify(list))
}

/** @throws MqError badBody */
export function decodeAlertList(body: Buffer): AlertList {
  const fields = JsonFields.ofBody(body, 'alerts')
  return {
    alerts: fields.objects('alerts', readAlert),
    count: fields.integer('count'),
    hasWebhook: fields.flag('hasWebhook'),
    failure: fields.optionalText('failure'),
  }
}

/** @throws MqError badBody */
export function readAlert(fields: JsonFields): Alert {
  return {
    kind: fields.text('kind'),
    subject: fields.text('subject'),
    severity: fields.word('severity', ['critical', 'warning']),
    value: fields.optionalInteger('value'),
    limit: fields.optionalInteger('limit'),
    unit: fields.optionalText('unit'),
    finding: fields.text('finding'),
    command: fields.text('command'),
    slaveId: fields.optionalInteger('slaveId'),
    sinceMs: fields.integer('sinceMs'),
    isSent: fields.flag('isSent'),
    endedMs: fields.optionalInteger('endedMs'),
    end: fields.has('end') ? fields.word('end', ALERT_ENDS) : undefined,
  }
}

export const QUEUE_PROBLEM_KINDS = ['noConsumers', 'recoveredMessages'] as const satisfies AlertKind[]

export function isAboutQueue(alert: Alert): alert is Alert & { readonly kind: AlertKind } {
  return [...QUEUE_PROBLEM_KINDS, 'queueBacklog'].includes(alert.kind)
}

/** Returns the queue, exchange or session that an alert is about, whose name not every user may see. */
export function destinationOfAlert(alert: Alert): DestinationName | undefined {
  const { kind, subject } = alert
  if (kind === 'stuckSession' || kind === 'takeovers') return { kind: 'session', name: subject }
  if (kind !== 'stuckConsumer' && kind !== 'unroutable' && !isAboutQueue(alert)) return undefined
  const [vhost, name] = queueOfSubject(subject)
  return { kind: kind === 'unroutable' ? 'exchange' : 'queue', vhost, name }
}

/** Formats a queue as an alert subject: `shop/orders`, or `/orders` in the default virtual host. */
export function subjectOfQueue({ queue, vhost }: { readonly queue: string; readonly vhost: string }): string {
  return `${vhost === '/' ? '' : vhost.replace(/[%/]/g, encodeURIComponent)}/${queue}`
}

export function queueOfSubject(subject: string): [vhost: string, queue: string] {
  const [vhost = '', ...name] = subject.split('/')
  return [decodeURIComponent(vhost) || '/', name.join('/')]
}
