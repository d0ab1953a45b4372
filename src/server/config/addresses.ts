import { isIP, isIPv4 } from 'node:net'
import { networkInterfaces } from 'node:os'
import { MqError, messageOf } from '../../base/errors.ts'
import type { Endpoint, Host, Logger } from '../../base/host.ts'
import { endpointOf, endpointText, isLoopback, isWildcard } from '../../base/written/address.ts'
import type { Advertised } from '../../cluster/process-parts.ts'
import { raftPeersOf } from '../../cluster/raft/raft-peers.ts'
import { bindSettingOf, hasMainPort, listenerValues, type Protocol } from '../../modules/contract/protocol.ts'
import { protocols } from '../protocols.ts'
import { type Config, type SettingName, settingOf } from './settings.ts'

/** Longest time for which a start waits for the address of its host name. */
const LOOKUP_MS_MAX = 3000

/** Warns if any client counts as a load balancer. */
export function warnOfOpenProxyRange({ proxyProtocolAddresses }: Config, log: Logger): void {
  const range = proxyProtocolAddresses.split(',').find((each) => /\/0+$/.test(each))
  if (range !== undefined)
    log.warn(
      {},
      `proxyProtocolAddresses has ${range}, so every client can choose its own address, and pass rules for addresses. List only your load balancers`,
    )
}

/** Returns where the ports of a protocol listen, and the setting that decides it. */
export function bindingOf(protocol: Protocol, config: Config): { host: string; addressSetting: string } {
  const own = bindSettingOf(protocol)
  const addressSetting = config[own as SettingName] ? own : 'bindAddress'
  const host = String(config[addressSetting as SettingName])
  // on some systems localhost is ::1, which many clients do not try
  return { host: host === 'localhost' ? '127.0.0.1' : host, addressSetting }
}

/** Returns the settings from which the hosts for the clients of a protocol follow. */
export function configFor(protocol: Protocol, config: Config): Config {
  const { host } = bindingOf(protocol, config)
  if (host === config.bindAddress) return config
  // the hosts of the broker lead to the port only if it listens on all addresses
  if (!isWildcard(host)) return { ...config, bindAddress: host, brokerIP1: '', advertisedAddress: '' }
  const outer = isLoopback(config.bindAddress) ? outerAddress() : undefined
  return outer === undefined ? config : { ...config, bindAddress: outer }
}

/** Returns the protocols that other machines reach, each with the setting that opens it, as `bindAddress 0.0.0.0`. */
export function openPortsOf(config: Config, list: readonly Protocol[] = protocols): [Protocol, string][] {
  return list.flatMap((protocol): [Protocol, string][] => {
    const { addressSetting, host } = bindingOf(protocol, config)
    const isOn = listenerValues(protocol.listener, config).mode !== 'disabled'
    if (isOn && !isLoopback(host)) return [[protocol, `${addressSetting} ${host}`]]
    // a load balancer on this machine
    const outer = config.proxyProtocolAddresses === '' ? undefined : outerSettingOf(config, [protocol])
    return outer === undefined ? [] : [[protocol, outer]]
  })
}

/** The first setting that names a host beyond loopback for a port on loopback, as `brokerIP1 10.0.0.1`. */
export function outerSettingOf(config: Config, list: readonly Protocol[] = protocols): string | undefined {
  for (const protocol of list) {
    if (!isLoopback(bindingOf(protocol, config).host)) continue
    const { address } = listenerValues(protocol.listener, config)
    if (address !== '' && !isLoopback(endpointOf(address).host))
      return `${protocol.listener.addressSetting} ${address}`
    const { brokerIP1 } = config
    if (hasMainPort(protocol) && brokerIP1 !== '' && !isLoopback(brokerIP1)) return `brokerIP1 ${brokerIP1}`
  }
  return undefined
}
/** Like `openPortsOf`, for those that accept any client. Returns the first setting. */
export function unguardedSettingOf(config: Config, list?: readonly Protocol[]): string | undefined {
  if (config.authenticationEnabled ? config.authorizationEnabled : config.aclEnable) return undefined
  return openPortsOf(config, list).find(([{ listener }]) => !listener.requiresLogin?.(config))?.[1]
}

/**
 * Refuses to listen on other addresses than loopback without authentication, unless the user has
 * allowed it.
 * @throws MqError badSetting with the settings to change
 */
export function checkBindAddress(
  config: Config,
  isInsecureOpen: boolean,
  list: readonly Protocol[] = protocols,
): void {
  const place = isInsecureOpen ? undefined : unguardedSettingOf(config, list)
  if (place !== undefined)
    throw new MqError(
      'badSetting',
      `${place} can be reached from other machines, and authentication is off: anyone who can connect could read, write and ` +
        'delete messages. Set authenticationEnabled and authorizationEnabled, or add --insecure-open to allow it',
    )
  for (const protocol of config.proxyProtocolAddresses === '' ? list : []) {
    const [outer, { addressSetting, host }] = [
      outerSettingOf(config, [protocol]),
      bindingOf(protocol, config),
    ]
    if (outer !== undefined)
      throw new MqError(
        'badSetting',
        `clients would connect to ${outer}, but ${addressSetting} ${host} can only be reached from this machine. ` +
          `Set ${addressSetting} too`,
      )
  }
}

/**
 * Address that clients use to connect to a listener. If it listens on all addresses, one of this
 * machine.
 */
export function dialText({ host, port }: Endpoint, config: Config): string {
  return endpointText({
    host: isWildcard(host) ? namedHost(config) || (outerAddress() ?? '127.0.0.1') : host,
    port,
  })
}

/** The host for clients that the settings name. Empty if they name none. */
export function namedHost({ advertisedAddress, brokerIP1 }: Config): string {
  return advertisedAddress === '' ? brokerIP1 : endpointOf(advertisedAddress).host
}

/** Host at which a process reaches the listeners of its own machine. */
export function localHostOf(bindAddress: string): string {
  return isWildcard(bindAddress) ? '127.0.0.1' : bindAddress
}

/**
 * Host that the broker registers for clients.
 * @throws MqError badSetting when none can be found
 */
export function advertisedHost(config: Config): string {
  const { bindAddress } = config
  const named = namedHost(config)
  if (named !== '') return named
  if (bindAddress === 'localhost') return '127.0.0.1'
  if (!isWildcard(bindAddress)) return bindAddress
  const outer = outerAddress()
  if (outer !== undefined) return outer
  throw new MqError(
    'badSetting',
    `no address for clients was found for bindAddress ${bindAddress}: set brokerIP1 or advertisedAddress`,
  )
}

/**
 * Returns the name of a `ternmq start` in the catalogue. Several on one host get different ones.
 * @throws as `advertisedHost`
 */
export function machineNameOf({ random }: Pick<Host, 'random'>, config: Config): string {
  const { listenPort: port, machineName } = config
  if (machineName !== '') return machineName
  const host = advertisedHost(config)
  if (port === 0) return `${host}-${random.u32().toString(36)}`
  return port === settingOf('listenPort').fallback ? host : endpointText({ host, port })
}

/**
 * Returns the address of a broker, and looks up its host name.
 * @param port the one that it listens on
 * @throws MqError badSetting
 */
export async function advertisedOf(machine: Host, config: Config, port: number): Promise<Advertised> {
  const host = advertisedHost(config)
  const ip = await ipOf(machine, config, host)
  if (config.advertisedAddress === '') return { host, port, ip }
  const own = directHostOf(config)
  const direct = {
    host: own,
    port,
    ip: config.enableDLegerCommitLog ? await ipOf(machine, config, own) : own,
  }
  return { ...endpointOf(config.advertisedAddress), ip, direct }
}

/**
 * An address of the machine is no default here: containers on two machines often have the same one.
 * But members that clients reach through loopback share a machine, and so the network of `dLegerPeers`.
 */
export function directHostOf(config: Config): string {
  const { bindAddress, brokerIP1, dLegerSelfId, enableDLegerCommitLog } = config
  if (brokerIP1 !== '') return brokerIP1
  const isBesideOthers = enableDLegerCommitLog && isWildcard(bindAddress) && isLoopback(namedHost(config))
  const asMember = isBesideOthers ? raftPeersOf(config).get(dLegerSelfId) : undefined
  return asMember === undefined ? localHostOf(bindAddress) : endpointOf(asMember).host
}

/** The address that a master registers for its slaves. */
export function haAddressOf(
  { brokerIP2, haListenPort }: Config,
  {
    advertised,
    direct = advertised,
  }: { readonly advertised: Endpoint; readonly direct?: Endpoint | undefined },
): Endpoint {
  const { host, port } =
    brokerIP2 === '' && isLoopback(direct.host) && !isLoopback(advertised.host) ? advertised : direct
  return { host: brokerIP2 || host, port: haListenPort || port + 1 }
}

async function ipOf(
  machine: Host,
  { advertisedAddress, bindAddress }: Config,
  host: string,
): Promise<string> {
  if (isIP(host) > 0) return host
  const own = (isWildcard(bindAddress) ? outerAddress() : isIP(bindAddress) > 0 && bindAddress) || '127.0.0.1'
  try {
    const found = await lookUp(machine, host)
    return found.find((each) => each === own) ?? found.find(isIPv4) ?? found[0] ?? own
  } catch (error) {
    machine.log.warn(
      { error: messageOf(error) },
      `${host} has no address on this machine, so ids of messages contain ${own}. If tools cannot reach that, set ${advertisedAddress === '' ? 'brokerIP1' : 'advertisedAddress'} to an IP address`,
    )
    return own
  }
}

function lookUp({ clock, lookup }: Host, name: string): Promise<readonly string[]> {
  return new Promise((resolve, reject) => {
    if (!lookup) return resolve([])
    const timer = clock.after(LOOKUP_MS_MAX, () => reject(new MqError('timeout', 'DNS does not respond')))
    lookup(name)
      .finally(() => timer.cancel())
      .then(resolve, reject)
  })
}

/** The first address of this machine that is not internal. */
function outerAddress(): string | undefined {
  return Object.values(networkInterfaces())
    .flat()
    .find((one) => one !== undefined && !one.internal && isIP(one.address) === 4)?.address
}
