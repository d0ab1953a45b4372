import { MqError } from '../../base/errors.ts'
import { endpointOf } from '../../base/written/address.ts'
import { raftPeersOf } from '../../cluster/raft/raft-peers.ts'
import {
  hasMainPort,
  type ListenerSpec,
  listenerValues,
  type Protocol,
} from '../../modules/contract/protocol.ts'
import { protocols } from '../protocols.ts'
import { isProtocolListed } from './protocol-choice.ts'
import type { Config } from './settings.ts'

type IsSet = (name: string) => boolean

/** The listeners of the built-in protocols, except the one on the broker's main port. */
export const otherListeners: readonly ListenerSpec[] = protocols
  .filter((protocol) => !hasMainPort(protocol))
  .map(({ listener }) => listener)

/**
 * Returns the defaults of port settings. A protocol listed in `protocols` gets its usual port, or any free port with
 * `listenPort` 0 or `areFree`. An optional port becomes required once it is set.
 */
export function portDefaultsOf(
  list: readonly Protocol[],
  config: Config,
  isSet: IsSet,
  areFree: boolean,
): object {
  const defaults: Record<string, number | string> = {}
  const isAnyPort = areFree || config.listenPort === 0
  for (const protocol of list) {
    const { modeSetting, portSetting } = protocol.listener
    const port = isSet(portSetting) ? undefined : defaultPortOf(protocol, config, isAnyPort)
    if (port !== undefined) defaults[portSetting] = port
    if (isSet(portSetting) && modeSetting !== undefined && !isSet(modeSetting))
      defaults[modeSetting] = 'required'
  }
  return defaults
}

/** Returns a protocol's derived port. Undefined if the port setting's own default applies. */
function defaultPortOf(protocol: Protocol, config: Config, isAnyPort: boolean): number | undefined {
  const { modeSetting, usual } = protocol.listener
  if (modeSetting !== undefined) return isAnyPort ? 0 : undefined
  if (!usual || !isProtocolListed(protocol, config.protocols)) return undefined
  return isAnyPort ? 0 : usual.port
}

/**
 * Refuses the same port for two listeners of a broker. Otherwise the second one would report that
 * another program uses it.
 * @throws MqError badSetting
 */
export function checkPortConflicts(list: readonly Protocol[], config: Config, isSet: IsSet): void {
  const names = new Map<number, string>()
  const claim = (name: string, port: number): void => {
    const other = names.get(port)
    if (other && port > 0)
      throw new MqError('badSetting', `${other} and ${name} are both ${port}: choose another port for one`)
    names.set(port, name)
  }
  for (const name of ['listenPort', 'haListenPort', 'namesrvDirectPort', 'httpPort'] as const)
    if (isSet(name)) claim(name, config[name])
  for (const protocol of list) {
    const { mode, more, port } = listenerValues(protocol.listener, config)
    if (mode === 'required' && !hasMainPort(protocol)) claim(protocol.listener.portSetting, port)
    for (const each of more) claim(each.setting, each.port)
    const direct = more.find(({ isDirect }) => isDirect)
    if (direct && port < 0)
      throw new MqError(
        'badSetting',
        `${direct.setting} is a second port: also set ${protocol.listener.portSetting}`,
      )
  }
}

/**
 * Describes the broker's own use of `port`, or returns undefined. The broker binds most such ports after the protocol
 * ports, and the replication port perhaps only after a role change.
 */
export function reservedUseOf(config: Config, port: number): string | undefined {
  if (port === 0) return undefined
  const { dLegerSelfId, enableDLegerCommitLog, haListenPort, listenPort } = config
  if (port === listenPort) return 'the port of the broker'
  if (port === listenPort - 2) return "the port of the broker's VIP listener"
  if (!enableDLegerCommitLog)
    return port === (haListenPort || listenPort + 1) ? 'the port for slaves' : undefined
  const own = raftPeersOf(config).get(dLegerSelfId)
  return own !== undefined && port === endpointOf(own).port ? 'the port for the other members' : undefined
}
