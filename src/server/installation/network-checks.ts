import { ownAddressOf } from '../../cluster/raft/member-mesh.ts'
import { listenerValues, type NamedPort, namedPorts } from '../../modules/contract/protocol.ts'
import { openPortsOf, outerSettingOf, unguardedSettingOf } from '../config/addresses.ts'
import { listenFor } from '../config/listening.ts'
import type { LiveConfig } from '../config/live-config.ts'
import type { Config } from '../config/settings.ts'
import { protocols } from '../protocols.ts'
import type { Examination } from './examination.ts'

const OPEN = 'add bindAddress=0.0.0.0, and switch on authentication or start with --insecure-open'
const NO_NEW_TOPICS = 'Sends then create no topics, unless autoCreateTopicEnable=true is set'

/** Reports who can reach the server. RocketMQ listens on all addresses, also without authentication. */
export function checkReach(
  { report }: Examination,
  { sources, values }: LiveConfig,
  isNamesrv: boolean,
): void {
  const open = isNamesrv ? OPEN : `${OPEN}. ${NO_NEW_TOPICS}`
  const places = new Set(openPortsOf(values).map(([, place]) => place.replace(/^bindAddress /, '')))
  const unguarded = unguardedSettingOf(values)?.replace(/^bindAddress /, '')
  if (sources.get('bindAddress') === 'flag')
    report(
      'network',
      `${outerSettingOf({ ...values, bindAddress: '127.0.0.1' })?.replace(' ', ' is ')}, but TernMQ listens on this machine only, so the start is refused`,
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

/** Listens on each port of loopback for a moment. That fails too if a program listens on all addresses. */
export async function checkPorts(
  examination: Examination,
  config: Config,
  isNamesrv: boolean,
): Promise<void> {
  const free: number[] = []
  for (const use of portsOf(config, isNamesrv).filter(({ port }) => port > 0)) {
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

function portsOf(config: Config, isNamesrv: boolean): NamedPort[] {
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
