import { isIP, isIPv4 } from 'node:net'
import { hostname, networkInterfaces } from 'node:os'
import { MqError, messageOf } from '../../base/errors.ts'
import type { Endpoint, Host, Logger } from '../../base/host.ts'
import { endpointOf, endpointText, isLoopback, isWildcard } from '../../base/written/address.ts'
import type { AdvertisedAddress } from '../../cluster/process-parts.ts'
import { raftPeersOf } from '../../cluster/raft/raft-peers.ts'
import { bindSettingOf, hasMainPort, listenerValues, type Protocol } from '../../modules/contract/protocol.ts'
import { protocols } from '../protocols.ts'
import { type Config, type SettingName, settingOf } from './settings.ts'

/** Timeout for the DNS lookup of the broker's host name at startup. */
const LOOKUP_MS_MAX = 3000

/** Warns if `proxyProtocolAddresses` has a /0 range, which lets every client claim any source address. */
export function warnOfOpenProxyRange({ proxyProtocolAddresses }: Config, log: Logger): void {
  const range = proxyProtocolAddresses.split(',').find((each) => /\/0+$/.test(each))
  if (range !== undefined)
    log.warn(
      {},
      `proxyProtocolAddresses has ${range}, so every client can choose its own address, and pass rules for addresses. List only your load balancers`,
    )
}

/** Returns the address that a protocol's ports bind to, and the name of the setting that gives it. */
export function bindingOf(protocol: Protocol, config: Config): { host: string; addressSetting: string } {
  const own = bindSettingOf(protocol)
  const addressSetting = config[own as SettingName] ? own : 'bindAddress'
  const host = String(config[addressSetting as SettingName])
  // On some systems localhost resolves to ::1, which many clients do not try.
  return { host: host === 'localhost' ? '127.0.0.1' : host, addressSetting }
}

/** Returns the config with its address settings adjusted for a protocol that has its own bind address. */
export function configForProtocol(protocol: Protocol, config: Config): Config {
  const { host } = bindingOf(protocol, config)
  if (host === config.bindAddress) return config
  // The broker's advertised hosts reach this port only if the port listens on all addresses.
  if (!isWildcard(host)) return { ...config, bindAddress: host, brokerIP1: '', advertisedAddress: '' }
  const outer = isLoopback(config.bindAddress) ? externalAddress() : undefined
  return outer === undefined ? config : { ...config, bindAddress: outer }
}

/** Returns the protocols that other machines can reach, each with the cause, such as `bindAddress 0.0.0.0`. */
export function exposedProtocolsOf(
  config: Config,
  list: readonly Protocol[] = protocols,
): [Protocol, string][] {
  return list.flatMap((protocol): [Protocol, string][] => {
    const { addressSetting, host } = bindingOf(protocol, config)
    const isOn = listenerValues(protocol.listener, config).mode !== 'disabled'
    if (isOn && !isLoopback(host)) return [[protocol, `${addressSetting} ${host}`]]
    // A loopback port can still be exposed through a load balancer on this machine.
    const outer = config.proxyProtocolAddresses === '' ? undefined : externalHostSettingOf(config, [protocol])
    return outer === undefined ? [] : [[protocol, outer]]
  })
}

/** Returns the first setting that advertises an external host for a loopback port, such as `brokerIP1 10.0.0.1`. */
export function externalHostSettingOf(
  config: Config,
  list: readonly Protocol[] = protocols,
): string | undefined {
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
/** Returns the first setting that exposes a protocol to other machines without access control. */
export function insecureExposureOf(config: Config, list?: readonly Protocol[]): string | undefined {
  if (config.authenticationEnabled ? config.authorizationEnabled : config.aclEnable) return undefined
  return exposedProtocolsOf(config, list).find(([{ listener }]) => !listener.requiresLogin?.(config))?.[1]
}

/**
 * Refuses to listen beyond loopback without authentication, unless the user has allowed it.
 * @throws MqError badSetting with the settings to change
 */
export function checkBindAddress(
  config: Config,
  isInsecureOpen: boolean,
  list: readonly Protocol[] = protocols,
): void {
  const place = isInsecureOpen ? undefined : insecureExposureOf(config, list)
  if (place !== undefined)
    throw new MqError(
      'badSetting',
      `${place} can be reached from other machines, and ${config.authenticationEnabled ? 'authorization is off: each user' : 'authentication is off: anyone who can connect'} could read, write and ` +
        'delete messages. Set authenticationEnabled and authorizationEnabled, or add --insecure-open to allow it',
    )
  for (const protocol of config.proxyProtocolAddresses === '' ? list : []) {
    const [outer, { addressSetting, host }] = [
      externalHostSettingOf(config, [protocol]),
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

/** Returns the `host:port` at which clients reach a listener. A wildcard is replaced by a host of this machine. */
export function connectAddressOf({ host, port }: Endpoint, config: Config): string {
  return endpointText({
    host: isWildcard(host) ? configuredHost(config) || (externalAddress() ?? '127.0.0.1') : host,
    port,
  })
}

/** Returns the host in `advertisedAddress`, or else `brokerIP1`. Empty if neither is set. */
export function configuredHost({ advertisedAddress, brokerIP1 }: Config): string {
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
  const named = configuredHost(config)
  if (named !== '') return named
  if (bindAddress === 'localhost') return '127.0.0.1'
  if (!isWildcard(bindAddress)) return bindAddress
  const outer = externalAddress()
  if (outer !== undefined) return outer
  throw new MqError(
    'badSetting',
    `no address for clients was found for bindAddress ${bindAddress}: set brokerIP1 or advertisedAddress`,
  )
}

/**
 * Returns this machine's name in the catalogue, unique for each `ternmq start` on a host.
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
 * Returns the address that a broker advertises, with its host name resolved to an IP.
 * @param port the broker's listening port
 * @throws MqError badSetting
 */
export async function resolveAdvertised(
  machine: Host,
  config: Config,
  port: number,
): Promise<AdvertisedAddress> {
  const host = advertisedHost(config)
  const ip = await resolveIp(machine, config, host)
  if (config.advertisedAddress === '') return { host, port, ip }
  const own = directHostOf(config)
  const direct = {
    host: own,
    port,
    ip: config.enableDLegerCommitLog ? await resolveIp(machine, config, own) : own,
  }
  return { ...endpointOf(config.advertisedAddress), ip, direct }
}

/**
 * Returns the host at which other brokers reach this one. It never defaults to an interface address, which containers
 * on two machines often share. Raft members advertised on loopback use their `dLegerPeers` entry.
 */
export function directHostOf(config: Config): string {
  const { bindAddress, brokerIP1, dLegerSelfId, enableDLegerCommitLog } = config
  if (brokerIP1 !== '') return brokerIP1
  const isBesideOthers =
    enableDLegerCommitLog && isWildcard(bindAddress) && isLoopback(configuredHost(config))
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

async function resolveIp(
  machine: Host,
  { advertisedAddress, bindAddress }: Config,
  host: string,
): Promise<string> {
  if (isIP(host) > 0) return host
  const own =
    (isWildcard(bindAddress) ? externalAddress() : isIP(bindAddress) > 0 && bindAddress) || '127.0.0.1'
  try {
    const found = await lookUpWithTimeout(machine, host)
    return found.find((each) => each === own) ?? found.find(isIPv4) ?? found[0] ?? own
  } catch (error) {
    machine.log.warn(
      { error: messageOf(error) },
      `${host} has no address on this machine, so ids of messages contain ${own}. If tools cannot reach that, set ${advertisedAddress === '' ? 'brokerIP1' : 'advertisedAddress'} to an IP address`,
    )
    return own
  }
}

function lookUpWithTimeout({ clock, lookup }: Host, name: string): Promise<readonly string[]> {
  return new Promise((resolve, reject) => {
    if (!lookup) return resolve([])
    const timer = clock.after(LOOKUP_MS_MAX, () => reject(new MqError('timeout', 'DNS does not respond')))
    lookup(name)
      .finally(() => timer.cancel())
      .then(resolve, reject)
  })
}

/** Returns this machine's host name and all its addresses. */
export function ownHosts(): string[] {
  const interfaces = Object.values(networkInterfaces()).flatMap((list) => list ?? [])
  return [hostname(), ...interfaces.map(({ address }) => address)]
}

/** Returns this machine's first non-loopback IPv4 address. */
function externalAddress(): string | undefined {
  return Object.values(networkInterfaces())
    .flat()
    .find((one) => one !== undefined && !one.internal && isIP(one.address) === 4)?.address
}
