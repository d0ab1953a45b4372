import { X509Certificate } from 'node:crypto'
import { MqError } from '../../../../../base/errors.ts'
import type { ApiRequest } from './api-request.ts'
import { listenersOf } from './overview.ts'
import { json } from './responses.ts'
import { type Route, route } from './route.ts'

const DAY_MS = 86_400_000
const DAYS_PER_UNIT = new Map(Object.entries({ days: 1, weeks: 7, months: 30, years: 365 }))

/** The result of a health check. A `reason` means that the check has failed. */
type Result = { readonly reason?: string | undefined; readonly [field: string]: unknown }

export const healthRoutes: readonly Route[] = [
  ...['health/checks/alarms', 'health/checks/local-alarms'].map((path) => healthRoute(path, checkAlarms)),
  ...['virtual-hosts', 'is-in-service', 'ready-to-serve-clients'].map((name) =>
    healthRoute(`health/checks/${name}`, checkServing),
  ),
  // These checks always pass, because the request could not have arrived otherwise.
  ...[
    'below-node-connection-limit',
    'metadata-store/initialized',
    'metadata-store/initialized/with-data',
  ].map((name) => healthRoute(`health/checks/${name}`, () => ({}))),
  healthRoute('aliveness-test/:vhost', (call) => call.host && checkServing(call)),
  healthRoute('health/checks/node-is-quorum-critical', checkQuorum),
  healthRoute('health/checks/certificate-expiration/:count/:unit', checkCertificateExpiry),
  healthRoute('health/checks/port-listener/:port', (call) => {
    const [port, ports] = [Number(call.name('port')), listenersOf(call).map((each) => each.port)]
    return ports.includes(port) ? { port } : { reason: 'No active listener', missing: port, ports }
  }),
  healthRoute('health/checks/protocol-listener/:protocols', (call) => {
    const protocols = listenersOf(call).map(({ protocol }) => protocol)
    const wanted = call.name('protocols').toLowerCase().split(',')
    const missing = wanted.filter((name) => !protocols.includes(name.replace(/^amqp0.?9.?1$/, 'amqp')))
    return { protocols, ...(missing.length > 0 && { reason: 'No active listener', missing }) }
  }),
]

function healthRoute(path: string, resultOf: (call: ApiRequest) => Result): Route {
  return route(`GET ${path}`, 'management', (call) => {
    const result = resultOf(call)
    return result.reason === undefined
      ? json({ status: 'ok', ...result })
      : json({ status: 'failed', ...result }, 503)
  })
}

function checkAlarms(call: ApiRequest): Result {
  const { confirmations, queues } = call.broker
  return { reason: checkServing(call).reason ?? queues.refusal ?? confirmations.shortage }
}

function checkServing({ broker }: ApiRequest): Result {
  return broker.queues.isServing ? {} : { reason: 'this broker is a slave' }
}

/** Checks that the Raft group keeps its quorum if any one member stops. The leader responds for all members. */
function checkQuorum({ parts }: ApiRequest): Result {
  const members = parts.cluster.memberChanges
    ? parts.cluster.nodes().filter(({ isInRoster }) => isInRoster)
    : []
  const { length: ready } = members.filter(({ isHeard, isInSync, isSelf }) => isSelf || (isHeard && isInSync))
  if (members.length <= 1 || 2 * (ready - 1) > members.length) return {}
  return { reason: `only ${ready} of ${members.length} members are in sync` }
}

function checkCertificateExpiry(call: ApiRequest): Result {
  const days = Number(call.name('count')) * (DAYS_PER_UNIT.get(call.name('unit')) ?? Number.NaN)
  if (!(days >= 0))
    throw new MqError('invalidParameter', 'the period must be a number of days, weeks, months or years')
  const pem = call.parts.server.certificate()
  const validTo = pem && new X509Certificate(pem).validTo
  const isEnding = validTo && Date.parse(validTo) < call.broker.host.clock.nowMs() + days * DAY_MS
  return isEnding ? { reason: `the certificate expires on ${validTo}` } : {}
}
