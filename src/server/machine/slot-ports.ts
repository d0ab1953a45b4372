import { endpointOf, endpointText } from '../../base/written/address.ts'
import {
  type ListenerSpec,
  type ListenerValues,
  listenerValues,
  type NamedPort,
  namedPorts,
} from '../../modules/contract/protocol.ts'
import { PORT_DISTANCE } from '../../protocol/catalogue/machines.ts'
import { otherListeners, otherUseOf } from '../config/ports.ts'
import type { Config } from '../config/settings.ts'
import { protocols } from '../protocols.ts'
import { addressInSlot } from './given-members.ts'
import type { MachineState, Member } from './machine-state.ts'
import { isReplica } from './member-places.ts'

/** Settings as on a command line. */
export type Texts = Readonly<Record<string, string>>

/** Returns the ports that no member has as its own any more, by `portSetting`. Clients have them in their settings. */
export function orphanedPortsOf(
  config: Config,
  { isSpanning, members }: Pick<MachineState, 'isSpanning' | 'members'>,
): Record<string, NamedPort[]> {
  const entries = otherListeners.flatMap((listener) => {
    const values = listenerValues(listener, config)
    const isOrphaned = isRanked(listener)
      ? isSpanning && members.every(({ rank }) => rank > 0)
      : members.every(({ slot }) => slot > 0)
    if (values.mode === 'disabled' || !isOrphaned) return []
    return [[listener.portSetting, namedPorts(listener, values).filter(({ port }) => port > 0)] as const]
  })
  return Object.fromEntries(entries)
}

/** Returns the settings of the ports that follow `Member.rank`. A running member can get them. */
export function rankedPortsOf(settings: Texts): Record<string, number | string> {
  const values: Record<string, number | string> = {}
  for (const listener of otherListeners) {
    const { addressSetting = '', morePorts = [], portSetting } = listener
    const [address, port] = [settings[addressSetting], Number(settings[portSetting] ?? -1)]
    if (!isRanked(listener) || port < 0) continue
    values[portSetting] = port
    if (address) values[addressSetting] = address
    for (const { setting } of morePorts) if (settings[setting]) values[setting] = Number(settings[setting])
  }
  return values
}

/** The brokers start at the same time, and an optional port must not be one that a later broker needs. */
export function withoutClashes(config: Config, all: readonly Texts[]): Texts[] {
  return all.map((given) => {
    const settings = { ...given }
    for (const { addressSetting = '', portSetting } of listenersIn('optional', config)) {
      if (!all.some((other) => needsPort(config, other, Number(settings[portSetting])))) continue
      Object.assign(settings, { [portSetting]: '0' }, settings[addressSetting] && { [addressSetting]: '' })
    }
    return settings
  })
}

function listenersIn(mode: ListenerValues['mode'], config: Config): ListenerSpec[] {
  return otherListeners.filter((listener) => listenerValues(listener, config).mode === mode)
}

/** Whether a broker cannot start without this port. */
function needsPort(config: Config, settings: Texts, port: number): boolean {
  const own: Config = {
    ...config,
    listenPort: Number(settings.listenPort),
    haListenPort: Number(settings.haListenPort ?? 0),
    dLegerPeers: settings.dLegerPeers ?? '',
    dLegerSelfId: settings.dLegerSelfId ?? '',
    enableDLegerCommitLog: settings.dLegerSelfId !== undefined,
  }
  const required = listenersIn('required', config)
    .flatMap((listener) => namedPorts(listener, listenerValues(listener, config)))
    .map(({ setting }) => settings[setting])
  return [settings.httpPort, ...required].includes(String(port)) || otherUseOf(own, port) !== undefined
}

/** Returns the settings for the ports at which a member serves clients. */
export function portsOf(config: Config, member: Member, isSpanning: boolean): Texts {
  const { advertisedAddress, httpPort, listenPort } = config
  const { slot } = member
  const others = otherListeners.map((listener) =>
    listener.brokerDistance === undefined
      ? consecutivePort(listener, config, distanceOf(listener, member, isSpanning))
      : portOfEachBroker(listener, config, slot),
  )
  return {
    listenPort: portOf(listenPort, PORT_DISTANCE * slot),
    ...(slot > 0 &&
      advertisedAddress !== '' && { advertisedAddress: addressInSlot(advertisedAddress, slot) }),
    httpPort: portOf(httpPort, 1 + slot),
    ...(config.metricsExporterType === 'PROM' && {
      metricsPromExporterPort: portOf(config.metricsPromExporterPort, slot),
    }),
    ...Object.fromEntries(others.flatMap((texts) => Object.entries(texts))),
  }
}

function isRanked(listener: ListenerSpec): boolean {
  return listener.brokerDistance === undefined && !crossesGroups(listener)
}

function crossesGroups(listener: ListenerSpec): boolean {
  return protocols.some((each) => each.listener === listener && each.crossesGroups)
}

/** Slot 0 has the port of a protocol whose clients any group passes on. */
function distanceOf(listener: ListenerSpec, member: Member, isSpanning: boolean): number | undefined {
  const { rank, slot, traits } = member
  if (!crossesGroups(listener)) return isSpanning || traits.isFirst ? rank : undefined
  return slot === 0 || (traits.isFirst && isReplica(member)) ? slot : undefined
}

/** @param distance undefined for a broker without this protocol */
function consecutivePort(listener: ListenerSpec, config: Config, distance: number | undefined): Texts {
  const { address, mode, more, port } = listenerValues(listener, config)
  if (port < 0 && more.length === 0) return {}
  if (distance === undefined && listener.modeSetting) return textsOf(listener, { mode: 'disabled' })
  const step = listener.countsDown ? -1 : 1
  const own = (first: number): string =>
    distance === undefined || first < 0 ? '-1' : portOf(first, step * distance)
  const given = address === '' || distance === undefined ? undefined : endpointOf(address)
  const moved = given && endpointText({ ...given, port: given.port + step * (distance ?? 0) })
  return {
    ...textsOf(listener, { port: own(port), mode, address: moved }),
    ...Object.fromEntries(more.map((each) => [each.setting, own(each.port)])),
  }
}

/** The ports of the later brokers follow `listenPort`, so they are mapped by the same distance as that. */
function portOfEachBroker(listener: ListenerSpec, config: Config, slot: number): Texts {
  const { advertisedAddress, listenPort } = config
  const { address, mode, port } = listenerValues(listener, config)
  const distance = PORT_DISTANCE * slot + (listener.brokerDistance ?? 0)
  const own = slot === 0 || port <= 0 ? String(port) : portOf(listenPort, distance)
  if (slot === 0 || (address === '' && advertisedAddress === ''))
    return textsOf(listener, { port: own, mode })
  const first = advertisedAddress === '' ? listenPort : endpointOf(advertisedAddress).port
  const mapped = endpointText({ host: endpointOf(address || advertisedAddress).host, port: first + distance })
  return textsOf(listener, { port: own, mode, address: Number(own) > 0 ? mapped : '' })
}

/** Returns the given values by the names of their settings, as far as a listener has these. */
function textsOf(
  { addressSetting, modeSetting, portSetting }: ListenerSpec,
  { address, mode, port }: Partial<Record<keyof ListenerValues, string | undefined>>,
): Texts {
  return {
    ...(port !== undefined && { [portSetting]: port }),
    ...(modeSetting && mode !== undefined && { [modeSetting]: mode }),
    ...(addressSetting && address !== undefined && { [addressSetting]: address }),
  }
}

/** Port 0 stays 0, which is any free port. */
export function portOf(first: number, distance: number): string {
  return String(first === 0 ? 0 : first + distance)
}
