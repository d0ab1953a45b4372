import { availableParallelism } from 'node:os'
import { MqError } from '../../base/errors.ts'
import { endpointOf, endpointText } from '../../base/written/address.ts'
import { raftPeersOf } from '../../cluster/raft/raft-peers.ts'
import { shardFolder } from '../../cluster/shard-folder.ts'
import {
  type ListenerSpec,
  type ListenerValues,
  listenerValues,
  namedPorts,
} from '../../gateways/contract/protocol.ts'
import { replicaFolder } from '../../replication/replica-folder.ts'
import { localHostOf } from '../config/addresses.ts'
import { foldersOf } from '../config/broker-config.ts'
import { otherListeners, otherUseOf } from '../config/ports.ts'
import type { Config } from '../config/settings.ts'

/**
 * Distance between the ports of two brokers, also on the machine of their masters. Leaves room for
 * the VIP port of each, and for its port for slaves or other members, and for other protocols.
 */
const PORT_DISTANCE = 10

const SHARDS_MAX = 256
const REPLICAS_MAX = 9

/** The brokers of `ternmq start`. A count is undefined without its option. */
export interface Layout {
  readonly shards: number | undefined
  readonly replicas: number | undefined
}

/** A broker in its own process. */
export interface BrokerPlan {
  /** Counted from 0. Undefined without `--shards`. */
  readonly shard: number | undefined
  /** Its name in its Raft group. Undefined without `--replicas`. */
  readonly member: string | undefined
  /** The settings that differ from the supervisor's. */
  readonly settings: OwnSettings
}

/** Settings for the place of a store. */
type Place = Pick<Config, 'storePathRootDir' | 'storePathCommitLog' | 'readOnlyCommitLogStorePaths'>

type Texts = Readonly<Record<string, string>>

type OwnSettings = Texts & Place

/** A broker by its number among all brokers, its shard, and its number in its Raft group. */
interface Position {
  readonly index: number
  readonly shard: number
  readonly member: number
}

/**
 * Number of shards for `--shards`: a number, or `auto` for one per core.
 * @throws MqError badSetting
 */
export function shardCount(text: string): number {
  if (text === 'auto') return availableParallelism()
  const count = /^\d{1,3}$/.test(text) ? Number(text) : 0
  if (count >= 1 && count <= SHARDS_MAX) return count
  throw new MqError('badSetting', `--shards must be auto or a number from 1 to ${SHARDS_MAX}, got "${text}"`)
}

/**
 * Number of members of each group for `--replicas`.
 * @throws MqError badSetting
 */
export function replicaCount(text: string): number {
  const count = /^\d{1,3}$/.test(text) ? Number(text) : 0
  if (count >= 1 && count <= REPLICAS_MAX) return count
  throw new MqError('badSetting', `--replicas must be a number from 1 to ${REPLICAS_MAX}, got "${text}"`)
}

/**
 * The brokers to start, by shard and then by member.
 * @param memberPorts for each group of `--replicas`, the ports of its members for each other
 */
export function brokerPlans(
  config: Config,
  { replicas, shards }: Layout,
  memberPorts: readonly (readonly number[])[] = [],
): BrokerPlan[] {
  const plans = Array.from({ length: shards ?? 1 }).flatMap((_, shard): BrokerPlan[] =>
    replicas === undefined
      ? [{ shard, member: undefined, settings: shardSettings(config, shard) }]
      : memberPlans(config, shards === undefined ? undefined : shard, memberPorts[shard] ?? []),
  )
  return plans.map((plan) => {
    const settings = { ...plan.settings }
    // the brokers start at the same time, and an optional port must not be one that a later broker needs
    for (const { addressSetting = '', portSetting } of listenersIn('optional', config)) {
      if (!plans.some((other) => needsPort(config, other, Number(settings[portSetting])))) continue
      Object.assign(settings, { [portSetting]: '0' }, settings[addressSetting] && { [addressSetting]: '' })
    }
    return { ...plan, settings }
  })
}

function listenersIn(mode: ListenerValues['mode'], config: Config): ListenerSpec[] {
  return otherListeners.filter((listener) => listenerValues(listener, config).mode === mode)
}

/** Whether a broker cannot start without this port. */
function needsPort(config: Config, { member, settings }: BrokerPlan, port: number): boolean {
  const own: Config = {
    ...config,
    listenPort: Number(settings.listenPort),
    haListenPort: Number(settings.haListenPort ?? 0),
    dLegerPeers: settings.dLegerPeers ?? '',
    ...(member !== undefined && { enableDLegerCommitLog: true, dLegerSelfId: member }),
  }
  const required = listenersIn('required', config)
    .flatMap((listener) => namedPorts(listener, listenerValues(listener, config)))
    .map(({ setting }) => settings[setting])
  return [settings.httpPort, ...required].includes(String(port)) || otherUseOf(own, port) !== undefined
}

/** The port for other members of broker `index`: the next after that for clients. Undefined if that is 0. */
export function defaultMemberPort({ listenPort }: Config, index: number): number | undefined {
  return listenPort === 0 ? undefined : listenPort + PORT_DISTANCE * index + 1
}

/** The settings with the folders of each shard; without shards, the settings themselves. */
export function groupConfigs(config: Config, shards: number | undefined): Config[] {
  if (shards === undefined) return [config]
  return Array.from({ length: shards }, (_, shard) => withStoreOf(config, 'shard', shard))
}

/** The settings with the store of a shard, or of a member of `--replicas`, in place of their own. */
export function withStoreOf(config: Config, kind: 'shard' | 'replica', index: number): Config {
  const folderIn = kind === 'shard' ? shardFolder : replicaFolder
  const inEach = (text: string): string =>
    foldersOf(config, text)
      .map((dir) => folderIn(dir, index))
      .join(',')
  return {
    ...config,
    storePathRootDir: folderIn(config.storePathRootDir, index),
    storePathCommitLog: inEach(config.storePathCommitLog),
    readOnlyCommitLogStorePaths: inEach(config.readOnlyCommitLogStorePaths),
  }
}

/** Settings of shard `index`, counted from 0, that differ from those of other shards. */
export function shardSettings(config: Config, index: number): OwnSettings {
  const { brokerName, dLegerGroup, enableDLegerCommitLog, haListenPort, haMasterAddress } = config
  const peers = [...raftPeersOf(config)].map(([name, address]) => `${name}-${addressOf(address, index)}`)
  return {
    brokerName: `${brokerName}-${index}`,
    ...portsOf(config, { index, shard: index, member: 0 }),
    haListenPort: portOf(haListenPort, PORT_DISTANCE * index),
    haMasterAddress: haMasterAddress && addressOf(haMasterAddress, index),
    ...(enableDLegerCommitLog && {
      dLegerGroup: `${dLegerGroup || brokerName}-${index}`,
      dLegerPeers: peers.join(';'),
    }),
    ...placeOf(withStoreOf(config, 'shard', index)),
  }
}

function memberPlans(config: Config, shard: number | undefined, ports: readonly number[]): BrokerPlan[] {
  const brokerName = shard === undefined ? config.brokerName : `${config.brokerName}-${shard}`
  const ofGroup = shard === undefined ? config : withStoreOf(config, 'shard', shard)
  const members = ports.map((port, number) => {
    const index = (shard ?? 0) * ports.length + number
    return {
      index,
      number,
      name: `n${number}`,
      address: endpointText({ host: localHostOf(config.bindAddress), port }),
    }
  })
  return members.map(({ index, name, number }) => ({
    shard,
    member: name,
    settings: {
      brokerName,
      ...portsOf(config, { index, shard: shard ?? 0, member: number }),
      enableDLegerCommitLog: 'true',
      dLegerGroup: brokerName,
      dLegerPeers: members.map((each) => `${each.name}-${each.address}`).join(';'),
      dLegerSelfId: name,
      // all members stop together, so none could take the requests of another
      raftLingerMs: '0',
      ...placeOf(withStoreOf(ofGroup, 'replica', number)),
    },
  }))
}

function portsOf(config: Config, position: Position): Texts {
  const { advertisedAddress, httpPort, listenPort } = config
  const { index } = position
  const others = otherListeners.map((listener) =>
    listener.brokerDistance === undefined
      ? portOfFirstShard(listener, config, position)
      : portOfEachBroker(listener, config, index),
  )
  return {
    listenPort: portOf(listenPort, PORT_DISTANCE * index),
    ...(index > 0 && advertisedAddress !== '' && { advertisedAddress: addressOf(advertisedAddress, index) }),
    httpPort: portOf(httpPort, 1 + index),
    ...(config.metricsExporterType === 'PROM' && {
      metricsPromExporterPort: portOf(config.metricsPromExporterPort, index),
    }),
    ...Object.fromEntries(others.flatMap((texts) => Object.entries(texts))),
  }
}

/** The members of the first shard have consecutive ports. */
function portOfFirstShard(listener: ListenerSpec, config: Config, { member, shard }: Position): Texts {
  const { address, mode, more, port } = listenerValues(listener, config)
  if (port < 0 && more.length === 0) return {}
  if (shard > 0 && listener.modeSetting) return textsOf(listener, { mode: 'disabled' })
  const own = (first: number): string => (shard > 0 || first < 0 ? '-1' : portOf(first, member))
  const given = address === '' || shard > 0 ? undefined : endpointOf(address)
  const moved = given && endpointText({ ...given, port: given.port + member })
  return {
    ...textsOf(listener, { port: own(port), mode, address: moved }),
    ...Object.fromEntries(more.map((each) => [each.setting, own(each.port)])),
  }
}

/** The ports of the later brokers follow `listenPort`, so they are mapped by the same distance as that. */
function portOfEachBroker(listener: ListenerSpec, config: Config, index: number): Texts {
  const { advertisedAddress, listenPort } = config
  const { address, mode, port } = listenerValues(listener, config)
  const distance = PORT_DISTANCE * index + (listener.brokerDistance ?? 0)
  const own = index === 0 || port <= 0 ? String(port) : portOf(listenPort, distance)
  if (index === 0 || (address === '' && advertisedAddress === ''))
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

function portOf(first: number, distance: number): string {
  return String(first === 0 ? 0 : first + distance)
}

/** The address of shard `index` on the machine whose first shard has this `host:port`. */
function addressOf(first: string, index: number): string {
  const portAt = first.lastIndexOf(':') + 1
  return first.slice(0, portAt) + portOf(Number(first.slice(portAt)), PORT_DISTANCE * index)
}

function placeOf({ readOnlyCommitLogStorePaths, storePathCommitLog, storePathRootDir }: Config): Place {
  return { storePathRootDir, storePathCommitLog, readOnlyCommitLogStorePaths }
}
