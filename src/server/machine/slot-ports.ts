import { endpointOf, endpointText } from '../../base/written/address.ts'
import {
  type ListenerSpec,
  type ListenerValues,
  listenerValues,
  type NamedPort,
  namedPorts,
} from '../../modules/contract/protocol.ts'
import { PORT_DISTANCE } from '../../protocol/catalogue/machines.ts'
import { otherListeners, reservedUseOf } from '../config/ports.ts'
import type { Config } from '../config/settings.ts'
import { protocols } from '../protocols.ts'
import { addressInSlot } from './command-line-members.ts'
import type { MachineMember, MachineState } from './machine-state.ts'
import { isReplica } from './member-places.ts'

/** Setting values as text, by name, as on a command line. */
export type SettingTexts = Readonly<Record<string, string>>

/** Returns the configured ports whose broker has left this machine, by `portSetting`. Clients still use them. */
export function orphanedPortsOf(
  config: Config,
  { isSpanning, members }: Pick<MachineState, 'isSpanning' | 'members'>,
): Record<string, NamedPort[]> {
  const entries = otherListeners.flatMap((listener) => {
    const values = listenerValues(listener, config)
    const isOrphaned = usesRankOffset(listener)
      ? isSpanning && members.every(({ rank }) => rank > 0)
      : members.every(({ slot }) => slot > 0)
    if (values.mode === 'disabled' || !isOrphaned) return []
    return [[listener.portSetting, namedPorts(listener, values).filter(({ port }) => port > 0)] as const]
  })
  return Object.fromEntries(entries)
}

/** Picks the port settings that depend on a broker's port offset (`rank`). A running broker can apply them. */
export function rankedPortsOf(settings: SettingTexts): Record<string, number | string> {
  const values: Record<string, number | string> = {}
  for (const listener of otherListeners) {
    const { addressSetting = '', morePorts = [], portSetting } = listener
    const [address, port] = [settings[addressSetting], Number(settings[portSetting] ?? -1)]
    if (!usesRankOffset(listener) || port < 0) continue
    values[portSetting] = port
    if (address) values[addressSetting] = address
    for (const { setting } of morePorts) if (settings[setting]) values[setting] = Number(settings[setting])
  }
  return values
}

/** Replaces an optional port with 0 (any free port) if a broker requires that port; brokers start concurrently. */
export function withoutPortClashes(config: Config, all: readonly SettingTexts[]): SettingTexts[] {
  return all.map((given) => {
    const settings = { ...given }
    for (const { addressSetting = '', portSetting } of listenersInMode('optional', config)) {
      if (!all.some((other) => needsPort(config, other, Number(settings[portSetting])))) continue
      Object.assign(settings, { [portSetting]: '0' }, settings[addressSetting] && { [addressSetting]: '' })
    }
    return settings
  })
}

function listenersInMode(mode: ListenerValues['mode'], config: Config): ListenerSpec[] {
  return otherListeners.filter((listener) => listenerValues(listener, config).mode === mode)
}

/** Whether a broker cannot start without this port. */
function needsPort(config: Config, settings: SettingTexts, port: number): boolean {
  const own: Config = {
    ...config,
    listenPort: Number(settings.listenPort),
    haListenPort: Number(settings.haListenPort ?? 0),
    dLegerPeers: settings.dLegerPeers ?? '',
    dLegerSelfId: settings.dLegerSelfId ?? '',
    enableDLegerCommitLog: settings.dLegerSelfId !== undefined,
  }
  const required = listenersInMode('required', config)
    .flatMap((listener) => namedPorts(listener, listenerValues(listener, config)))
    .map(({ setting }) => settings[setting])
  return [settings.httpPort, ...required].includes(String(port)) || reservedUseOf(own, port) !== undefined
}

/** Returns the settings for the ports at which a member serves clients. */
export function memberPortSettings(config: Config, member: MachineMember, isSpanning: boolean): SettingTexts {
  const { advertisedAddress, httpPort, listenPort } = config
  const { slot } = member
  const others = otherListeners.map((listener) =>
    listener.brokerDistance === undefined
      ? consecutivePort(listener, config, portOffsetOf(listener, member, isSpanning))
      : portOfEachBroker(listener, config, slot),
  )
  const settings = {
    listenPort: shiftPort(listenPort, PORT_DISTANCE * slot),
    ...(slot > 0 &&
      advertisedAddress !== '' && { advertisedAddress: addressInSlot(advertisedAddress, slot) }),
    httpPort: shiftPort(httpPort, 1 + slot),
    ...(config.metricsExporterType === 'PROM' && {
      metricsPromExporterPort: shiftPort(config.metricsPromExporterPort, slot),
    }),
    ...Object.fromEntries(others.flatMap((texts) => Object.entries(texts))),
  }
  return slot === 0 ? settings : withPublishedPorts(settings, config)
}

/** Gives the advertised addresses of a broker the ports that `publishedPorts` lists for its own ones. */
function withPublishedPorts(given: SettingTexts, { publishedPorts }: Config): SettingTexts {
  const pairs = publishedPorts.split(/,\s*/).map((pair) => pair.split(':'))
  const settings = { ...given }
  for (const { addressSetting = '', portSetting } of protocols.map(({ listener }) => listener)) {
    const [published] = pairs.find(([, own]) => own !== undefined && own === given[portSetting]) ?? []
    const address = given[addressSetting]
    if (published && address) settings[addressSetting] = address.replace(/\d+$/, published)
  }
  return settings
}

function usesRankOffset(listener: ListenerSpec): boolean {
  return listener.brokerDistance === undefined && !crossesGroups(listener)
}

function crossesGroups(listener: ListenerSpec): boolean {
  return protocols.some((each) => each.listener === listener && each.crossesGroups)
}

/** Returns a broker's port offset for a listener, or undefined for no port. Cross-group protocols use port slot 0. */
function portOffsetOf(
  listener: ListenerSpec,
  member: MachineMember,
  isSpanning: boolean,
): number | undefined {
  const { rank, slot, traits } = member
  if (!crossesGroups(listener)) return isSpanning || traits.isFirst ? rank : undefined
  return slot === 0 || (traits.isFirst && isReplica(member)) ? slot : undefined
}

/** Returns a listener's port settings, shifted by `distance`. Undefined turns the listener off for this broker. */
function consecutivePort(listener: ListenerSpec, config: Config, distance: number | undefined): SettingTexts {
  const { address, mode, more, port } = listenerValues(listener, config)
  if (port < 0 && more.length === 0) return {}
  if (distance === undefined && listener.modeSetting)
    return listenerSettingsOf(listener, { mode: 'disabled' })
  const step = listener.countsDown ? -1 : 1
  const own = (first: number): string =>
    distance === undefined || first < 0 ? '-1' : shiftPort(first, step * distance)
  const given = address === '' || distance === undefined ? undefined : endpointOf(address)
  const moved = given && endpointText({ ...given, port: given.port + step * (distance ?? 0) })
  return {
    ...listenerSettingsOf(listener, { port: own(port), mode, address: moved }),
    ...Object.fromEntries(more.map((each) => [each.setting, own(each.port)])),
  }
}

/** Returns the settings of a port that every broker has. Brokers after the first derive it from their `listenPort`. */
function portOfEachBroker(listener: ListenerSpec, config: Config, slot: number): SettingTexts {
  const { advertisedAddress, listenPort } = config
  const { address, mode, port } = listenerValues(listener, config)
  const distance = PORT_DISTANCE * slot + (listener.brokerDistance ?? 0)
  const own = slot === 0 || port <= 0 ? String(port) : shiftPort(listenPort, distance)
  if (slot === 0 || (address === '' && advertisedAddress === ''))
    return listenerSettingsOf(listener, { port: own, mode })
  const first = advertisedAddress === '' ? listenPort : endpointOf(advertisedAddress).port
  const mapped = endpointText({ host: endpointOf(address || advertisedAddress).host, port: first + distance })
  return listenerSettingsOf(listener, { port: own, mode, address: Number(own) > 0 ? mapped : '' })
}

/** Maps a port, mode and address to the listener's setting names, omitting settings that the listener lacks. */
function listenerSettingsOf(
  { addressSetting, modeSetting, portSetting }: ListenerSpec,
  { address, mode, port }: Partial<Record<keyof ListenerValues, string | undefined>>,
): SettingTexts {
  return {
    ...(port !== undefined && { [portSetting]: port }),
    ...(modeSetting && mode !== undefined && { [modeSetting]: mode }),
    ...(addressSetting && address !== undefined && { [addressSetting]: address }),
  }
}

/** Adds an offset to a port. Port 0, which means any free port, stays 0. */
export function shiftPort(first: number, distance: number): string {
  return String(first === 0 ? 0 : first + distance)
}
