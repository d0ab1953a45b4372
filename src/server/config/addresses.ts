import { isIP, isIPv4 } from 'node:net'
import { networkInterfaces } from 'node:os'
import { MqError, messageOf } from '../../base/errors.ts'
import type { Endpoint, Host, Logger } from '../../base/host.ts'
import { isLoopback } from '../../base/written/address.ts'
import type { Config } from './settings.ts'

/** Longest time for which a start waits for the address of its host name. */
const LOOKUP_MS_MAX = 3000

const PORT_NAMES = ['listenPort', 'haListenPort', 'httpPort', 'grpcServerPort'] as const
type PortName = (typeof PORT_NAMES)[number]

/** Warns if any client counts as a load balancer. */
export function warnOfOpenProxyRange({ proxyProtocolAddresses }: Config, log: Logger): void {
  const range = proxyProtocolAddresses.split(',').find((each) => /\/0+$/.test(each))
  if (range !== undefined)
    log.warn(
      {},
      `proxyProtocolAddresses has ${range}, so every client can choose its own address, and pass rules for addresses. List only your load balancers`,
    )
}

/** Whether other machines reach the broker: directly, or through a load balancer on this one. */
export function isOpenToOthers({ bindAddress, brokerIP1, proxyProtocolAddresses }: Config): boolean {
  return (
    !isLoopback(bindAddress) || (proxyProtocolAddresses !== '' && brokerIP1 !== '' && !isLoopback(brokerIP1))
  )
}

/**
 * Refuses to listen on other addresses than loopback without authentication, unless the user has
 * allowed it.
 * @throws MqError badSetting with the settings to change
 */
export function checkBindAddress(config: Config, isInsecureOpen: boolean): void {
  const { bindAddress, brokerIP1, authenticationEnabled, authorizationEnabled, aclEnable } = config
  const isGuarded = authenticationEnabled ? authorizationEnabled : aclEnable
  const isOpen = isOpenToOthers(config)
  if (isOpen && !isInsecureOpen && !isGuarded) {
    const place = isLoopback(bindAddress) ? `brokerIP1 ${brokerIP1}` : `bindAddress ${bindAddress}`
    throw new MqError(
      'badSetting',
      `${place} can be reached from other machines, and authentication is off: anyone who can connect could read, write and ` +
        'delete messages. Set authenticationEnabled and authorizationEnabled, or add --insecure-open to allow it',
    )
  }
  if (!isOpen && brokerIP1 !== '' && !isLoopback(brokerIP1)) {
    throw new MqError(
      'badSetting',
      `clients would connect to brokerIP1 ${brokerIP1}, but bindAddress ${bindAddress} can only be reached from this machine. ` +
        'Set bindAddress too',
    )
  }
}

/**
 * Refuses the same port for two listeners of a broker. Otherwise the second one would report that
 * another program uses it.
 * @throws MqError badSetting
 */
export function checkPorts(config: Config, isSet: (name: PortName) => boolean): void {
  const names = new Map<number, PortName>()
  for (const name of PORT_NAMES) {
    const port = config[name]
    if (port === 0 || !isSet(name)) continue
    const other = names.get(port)
    if (other)
      throw new MqError('badSetting', `${other} and ${name} are both ${port}: choose another port for one`)
    names.set(port, name)
  }
}

/** `127.0.0.1:9876`, `[::1]:9876` */
export function endpointText({ host, port }: Endpoint): string {
  return `${isIP(host) === 6 ? `[${host}]` : host}:${port}`
}

/**
 * Address that clients use to connect to a listener. If it listens on all addresses, one of this
 * machine.
 */
export function dialText({ host, port }: Endpoint, { brokerIP1 }: Config): string {
  const isWildcard = host === '0.0.0.0' || host === '::'
  return endpointText({ host: isWildcard ? brokerIP1 || (outerAddress() ?? '127.0.0.1') : host, port })
}

/**
 * Host that the broker registers for clients.
 * @throws MqError badSetting when none can be found
 */
export function advertisedHost({ bindAddress, brokerIP1 }: Config): string {
  if (brokerIP1 !== '') return brokerIP1
  if (bindAddress === 'localhost') return '127.0.0.1'
  if (bindAddress !== '0.0.0.0' && bindAddress !== '::') return bindAddress
  const outer = outerAddress()
  if (outer !== undefined) return outer
  throw new MqError(
    'badSetting',
    `no address for clients was found for bindAddress ${bindAddress}: set brokerIP1`,
  )
}

/** The address of a broker for clients. */
export interface Advertised extends Endpoint {
  /** IP address of `host`. Ids of messages contain it, and tools connect to it. */
  readonly ip: string
}

/**
 * Returns the address of a broker, and looks up its host name.
 * @throws MqError badSetting
 */
export async function advertisedOf(machine: Host, config: Config, port: number): Promise<Advertised> {
  const host = advertisedHost(config)
  if (isIP(host) > 0) return { host, port, ip: host }
  const { bindAddress } = config
  const isWildcard = bindAddress === '0.0.0.0' || bindAddress === '::'
  const own = (isWildcard ? outerAddress() : isIP(bindAddress) > 0 && bindAddress) || '127.0.0.1'
  try {
    const found = await lookUp(machine, host)
    return { host, port, ip: found.find((each) => each === own) ?? found.find(isIPv4) ?? found[0] ?? own }
  } catch (error) {
    machine.log.warn(
      { error: messageOf(error) },
      `${host} has no address on this machine, so ids of messages contain ${own}. If tools cannot reach that, set brokerIP1 to an IP address`,
    )
    return { host, port, ip: own }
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
