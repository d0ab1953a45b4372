import { ownAddressOf } from '../../cluster/raft/member-mesh.ts'
import { listenerValues, type NamedPort, namedPorts } from '../../modules/contract/protocol.ts'
import { exposedProtocolsOf, externalHostSettingOf, insecureExposureOf } from '../config/addresses.ts'
import { listenFor } from '../config/listening.ts'
import type { LiveConfig } from '../config/live-config.ts'
import type { Config } from '../config/settings.ts'
import { protocols } from '../protocols.ts'
import type { InstallationCheck } from './installation-check.ts'

const EXPOSE_SERVER_ADVICE =
  'add bindAddress=0.0.0.0, and switch on authentication or start with --insecure-open'
const NO_AUTO_CREATE_NOTICE = 'Sends then create no topics, unless autoCreateTopicEnable=true is set'

/** Reports who can reach the server. RocketMQ listens on all addresses, also without authentication. */
export function checkReachability(
  { report }: InstallationCheck,
  { sources, values }: LiveConfig,
  isNamesrv: boolean,
): void {
  const open = isNamesrv ? EXPOSE_SERVER_ADVICE : `${EXPOSE_SERVER_ADVICE}. ${NO_AUTO_CREATE_NOTICE}`
  const places = new Set(exposedProtocolsOf(values).map(([, place]) => place.replace(/^bindAddress /, '')))
  const unguarded = insecureExposureOf(values)?.replace(/^bindAddress /, '')
  if (sources.get('bindAddress') === 'flag')
    report(
      'network',
      `${externalHostSettingOf({ ...values, bindAddress: '127.0.0.1' })?.replace(' ', ' is ')}, but TernMQ listens on this machine only, so the start is refused`,
      open,
    )
  else if (places.size === 0)
    report('network', `only this machine can connect, unlike with RocketMQ. For other machines, ${open}`)
  else if (unguarded === undefined)
    report('network', `listens on ${[...places].join(' and ')}, with authentication`)
  else
    report(
      'network',
      `${unguarded} can be reached from other machines without authentication, so the start is refused`,
      'set authenticationEnabled and authorizationEnabled, or start with --insecure-open',
    )
}

/** Checks that each port is free by binding it briefly on loopback, which also detects wildcard listeners. */
export async function checkPortsAreFree(
  examination: InstallationCheck,
  config: Config,
  isNamesrv: boolean,
): Promise<void> {
  const free: number[] = []
  for (const use of requiredPortsOf(config, isNamesrv).filter(({ port }) => port > 0)) {
    const at = { host: '127.0.0.1', port: use.port }
    const listened = await examination.attempt(
      `port ${use.port}`,
      async ({ net }) => (await listenFor(use, at, () => net.listen(at, (each) => each.destroy()))).close(),
      'if that program is RocketMQ, stop it before the start',
    )
    if (listened) free.push(use.port)
  }
  if (free.length > 0) examination.report('ports', `free: ${free.join(', ')}`)
}

function requiredPortsOf(config: Config, isNamesrv: boolean): NamedPort[] {
  const { brokerRole, enableDLegerCommitLog, haListenPort, listenPort, namesrvPort } = config
  if (isNamesrv) return [{ what: 'the NameServer', setting: 'namesrvPort', port: namesrvPort }]
  const ports = protocols.flatMap(({ listener }) => {
    const values = listenerValues(listener, config)
    return values.mode === 'required' ? namedPorts(listener, values) : []
  })
  if (enableDLegerCommitLog) {
    const port = Number(ownAddressOf(config).split(':').at(-1))
    return [...ports, { what: 'the Raft group', setting: 'dLegerPeers', port }]
  }
  if (brokerRole === 'SLAVE' || (haListenPort === 0 && listenPort === 0)) return ports
  return [...ports, { what: 'replication', setting: 'haListenPort', port: haListenPort || listenPort + 1 }]
}
