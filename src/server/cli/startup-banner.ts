import type { Endpoint } from '../../base/host.ts'
import { pushAll } from '../../base/lists.ts'
import { RELEASE } from '../../base/release.ts'
import { endpointText, isLoopback } from '../../base/written/address.ts'
import { raftPeersOf } from '../../cluster/raft/raft-peers.ts'
import type { Protocol } from '../../modules/contract/protocol.ts'
import { bindingOf, connectAddressOf } from '../config/addresses.ts'
import type { Config } from '../config/settings.ts'
import type { BrokerPlan } from '../machine/broker-plans.ts'

/** A protocol's port, as reported after startup. */
export interface StartedPort {
  readonly protocol: Protocol
  /** Where this process listens. */
  readonly endpoint: Endpoint | undefined
  /** The `host:port` of each broker, joined as the protocol's clients expect. Empty if there is none. */
  readonly addresses: string
  readonly offReason: string | undefined
}

/** The servers and ports that a process has started, for the startup report. */
export interface StartupReport {
  readonly config: Config
  readonly namesrv: Endpoint | undefined
  readonly broker: Endpoint | undefined
  readonly http: Endpoint | undefined
  /** The advertised `host:port` of each broker, joined by `;`. */
  readonly advertised?: string | undefined
  /** The ports of the protocols that do not use the main port. */
  readonly ports: readonly StartedPort[]
  /** The Raft members that `--replicas` has started. Default: none. */
  readonly members?: readonly BrokerPlan[]
  /** The time from the process start until the ports were open. */
  readonly startMs: number
  /** Why clients cannot find the broker. Undefined if they can. */
  readonly registrationProblem: string | undefined
}

/** The text for a terminal after the start: addresses, and what to do next. */
export function startupBanner({
  advertised,
  broker,
  config,
  registrationProblem,
  http,
  ports,
  members = [],
  namesrv,
  startMs,
}: StartupReport): string {
  const rows: (readonly [string, string])[] = []
  if (namesrv) rows.push(['NameServer', endpointText(namesrv)])
  if (broker) pushAll(rows, brokerRows(broker, config))
  pushAll(rows, members.map(memberRow))
  if (config.tieredStoreUrl !== '' && (broker || members.length > 0))
    rows.push(['bucket', `${config.tieredStoreUrl} (ternmq doctor tests it)`])
  if (advertised && advertised !== (broker && endpointText(broker)))
    rows.push(['advertised', `${advertised} (clients get this from the NameServer, and must reach it)`])
  pushAll(
    rows,
    ports.flatMap((port) => portRows(port, config)),
  )
  const dashboard = dashboardAddress({ config, http })
  if (dashboard) rows.push(['dashboard', dashboard])
  if (http) rows.push(['HTTP', `http://${endpointText(http)}/healthz, /readyz, /metrics`])
  const next = nextStepText({ config, registrationProblem, namesrv })
  const state = registrationProblem === undefined ? 'is ready' : 'is running, but not registered'
  return [
    `TernMQ ${RELEASE.version} ${state} (${startMs} ms)`,
    ...rows.map(([name, value]) => `  ${name.padEnd(12)}${value}`),
    next,
    'Press Ctrl+C to stop.',
    '',
  ].join('\n')
}

/** Returns the dashboard's URL, or undefined if there is no dashboard. */
export function dashboardAddress({
  config,
  http,
}: Pick<StartupReport, 'config' | 'http'>): string | undefined {
  if (!http || config.dashboardMode === 'disabled') return undefined
  const { tlsServerCertPath, tlsServerMode } = config
  const hasTls = tlsServerCertPath !== '' && tlsServerMode !== 'disabled'
  const isHttps = tlsServerMode === 'enforcing' || (hasTls && !isLoopback(http.host))
  return `${isHttps ? 'https' : 'http'}://${connectAddressOf(http, config)}`
}

function portRows(
  { addresses, offReason, protocol }: StartedPort,
  config: Config,
): (readonly [string, string])[] {
  const { clients, listener, title } = protocol
  const { addressSetting, host } = bindingOf(protocol, config)
  const own = addressSetting === 'bindAddress' ? '' : `; listens on ${host}`
  if (addresses !== '') return [[title, `${addresses} (${listener.shown?.hint ?? `for ${clients}`}${own})`]]
  return offReason ? [[title, `off: ${offReason}`]] : []
}

function brokerRows(broker: Endpoint, config: Config): (readonly [string, string])[] {
  const { brokerClusterName, brokerName, enableDLegerCommitLog, flushDiskType, storePathRootDir } = config
  const safety = enableDLegerCommitLog ? `raftAckFrom=${config.raftAckFrom}` : flushDiskType
  return [
    ['broker', `${endpointText(broker)} (${brokerName} of ${brokerClusterName}, ${safety})`],
    ...(enableDLegerCommitLog ? [['Raft group', raftGroupText(config)] as const] : []),
    ['store', storePathRootDir],
  ]
}

function raftGroupText(config: Config): string {
  const names = [...raftPeersOf(config).keys()].join(', ')
  return `${config.dLegerGroup}, as member ${config.dLegerSelfId} of ${names}. Messages are accepted while it has a leader`
}

function memberRow({ member, settings }: BrokerPlan): readonly [string, string] {
  const { brokerName, listenPort, storePathRootDir } = settings
  const port = listenPort === '0' ? '' : `port ${listenPort}, `
  return [`member ${member}`, `of ${brokerName}: ${port}store ${storePathRootDir}`]
}

function nextStepText({
  config,
  registrationProblem,
  namesrv,
}: Pick<StartupReport, 'config' | 'registrationProblem' | 'namesrv'>): string {
  if (registrationProblem !== undefined)
    return `${registrationProblem.charAt(0).toUpperCase()}${registrationProblem.slice(1)}`
  if (namesrv) return `Clients connect with NAMESRV_ADDR=${connectAddressOf(namesrv, config)}`
  return config.namesrvAddr === ''
    ? 'Clients cannot find this broker: no NameServer is set. Add -n host:9876.'
    : `Registers with NameServer ${config.namesrvAddr}`
}
