import { X509Certificate } from 'node:crypto'
import { MqError } from '../../../../../base/errors.ts'
import type { Call } from './call.ts'
import { listenersOf } from './overview.ts'
import { json } from './responses.ts'
import { type Route, route } from './route.ts'

const DAY_MS = 86_400_000
const DAYS = new Map(Object.entries({ days: 1, weeks: 7, months: 30, years: 365 }))

/** A check has failed if it has a reason. */
type Result = { readonly reason?: string | undefined; readonly [field: string]: unknown }

export const healthRoutes: readonly Route[] = [
  ...['health/checks/alarms', 'health/checks/local-alarms'].map((path) => check(path, alarms)),
  ...['virtual-hosts', 'is-in-service', 'ready-to-serve-clients'].map((name) =>
    check(`health/checks/${name}`, serving),
  ),
  // the request would not have come this far otherwise
  ...[
    'below-node-connection-limit',
    'metadata-store/initialized',
    'metadata-store/initialized/with-data',
  ].map((name) => check(`health/checks/${name}`, () => ({}))),
  check('aliveness-test/:vhost', (call) => call.host && serving(call)),
  check('health/checks/node-is-quorum-critical', quorum),
  check('health/checks/certificate-expiration/:count/:unit', certificate),
  check('health/checks/port-listener/:port', (call) => {
    const [port, ports] = [Number(call.name('port')), listenersOf(call).map((each) => each.port)]
    return ports.includes(port) ? { port } : { reason: 'No active listener', missing: port, ports }
  }),
  check('health/checks/protocol-listener/:protocols', (call) => {
    const protocols = listenersOf(call).map(({ protocol }) => protocol)
    const wanted = call.name('protocols').toLowerCase().split(',')
    const missing = wanted.filter((name) => !protocols.includes(name.replace(/^amqp0.?9.?1$/, 'amqp')))
    return { protocols, ...(missing.length > 0 && { reason: 'No active listener', missing }) }
  }),
]

function check(path: string, resultOf: (call: Call) => Result): Route {
  return route(`GET ${path}`, 'management', (call) => {
    const result = resultOf(call)
    return result.reason === undefined
      ? json({ status: 'ok', ...result })
      : json({ status: 'failed', ...result }, 503)
  })
}

function alarms(call: Call): Result {
  const { confirmations, queues } = call.broker
  return { reason: serving(call).reason ?? queues.refusal ?? confirmations.shortage }
}

function serving({ broker }: Call): Result {
  return broker.queues.isServing ? {} : { reason: 'this broker is a slave' }
}

/** The leader responds for all members, so this says whether any one of them may stop. */
function quorum({ parts }: Call): Result {
  const members = parts.cluster.memberChanges
    ? parts.cluster.nodes().filter(({ isInRoster }) => isInRoster)
    : []
  const { length: ready } = members.filter(({ isHeard, isInSync, isSelf }) => isSelf || (isHeard && isInSync))
  if (members.length <= 1 || 2 * (ready - 1) > members.length) return {}
  return { reason: `only ${ready} of ${members.length} members are in sync` }
}

function certificate(call: Call): Result {
  const days = Number(call.name('count')) * (DAYS.get(call.name('unit')) ?? Number.NaN)
  if (!(days >= 0))
    throw new MqError('invalidParameter', 'the period must be a number of days, weeks, months or years')
  const pem = call.parts.server.certificate()
  const validTo = pem && new X509Certificate(pem).validTo
  const isEnding = validTo && Date.parse(validTo) < call.broker.host.clock.nowMs() + days * DAY_MS
  return isEnding ? { reason: `the certificate expires on ${validTo}` } : {}
}
