import { MqError } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import { ownAddressOf } from '../../cluster/raft/member-mesh.ts'
import { freeSlot } from '../../protocol/catalogue/machines.ts'
import { machineNameOf } from '../config/addresses.ts'
import { raftIdentityOf } from '../config/raft-config.ts'
import type { Config } from '../config/settings.ts'
import { isBlank } from '../system/store-contents.ts'
import { replicaCount, replicasToStart } from '../system/stored-replicas.ts'
import { shardCount, shardsToStart } from '../system/stored-shards.ts'
import { commandLineMembers } from './command-line-members.ts'
import { isInProcess, type MachineMember, type MachineState, memberKeyOf } from './machine-state.ts'
import { type IsFolderEmpty, isReplica, withNewMembers } from './member-places.ts'

/** The values of `--shards`, `--replicas` and `--join`. */
export interface StartOptions {
  readonly shards?: string | undefined
  readonly replicas?: string | undefined
  readonly joins?: boolean
}

interface StartContext {
  readonly host: Pick<Host, 'disk' | 'log' | 'random'>
  readonly config: Config
  readonly options: StartOptions
  readonly isEmpty: IsFolderEmpty
}

/**
 * Decides which brokers to run at startup, without changing any file.
 * @param saved undefined unless the machine is in a catalogue
 * @throws MqError badSetting
 */
export function stateAtStart(start: StartContext, saved: MachineState | undefined): MachineState {
  const { config, options } = start
  const known = saved ?? initialState(start)
  // Keep the machine's name once a catalogue has recorded it, because the catalogue identifies the machine by it.
  const state = { ...known, name: (known.seen.clusterId === '' && config.machineName) || known.name }
  const getsShards = options.shards !== undefined && state.members.some(isInProcess)
  if (state.isManaged || options.joins || getsShards) return resumeManagedState(start, state)
  const count = new Set(state.members.map(({ group }) => group)).size
  const shards = shardsToStart(
    start.host.disk,
    config,
    options.shards === 'auto' && count > 0 ? String(count) : options.shards,
  )
  const replicas = replicasToStart(start.host.disk, config, { replicas: options.replicas, shards })
  if (config.enableDLegerCommitLog && replicas === undefined) raftIdentityOf(config)
  const members = commandLineMembers(config, { shards, replicas })
  refuseOmittedGroup(start, state, members)
  const founder = shards === undefined ? undefined : members[0]?.group
  return {
    ...state,
    ...configuredPeersOf(config),
    brokerName: config.brokerName,
    members:
      replicas === undefined ? members.map((member) => withSavedPeers(member, state, config)) : members,
    replicas: replicas ?? 0,
    keeper: state.keeper || (founder ?? ''),
  }
}

function initialState({ config, host, options }: StartContext): MachineState {
  const { brokerName, catalogueGroup: keeper, namesrvAddr, storePathRootDir } = config
  const wasBlank = isBlank(host.disk, config)
  if (options.joins && !wasBlank)
    throw badSettingError(
      `--join is for an empty machine, but ${storePathRootDir} has a store: start without --join, and run ternmq cluster upgrade`,
    )
  if (options.joins && namesrvAddr === '')
    throw badSettingError('--join needs the NameServers of the cluster: add -n host:9876')
  return {
    name: machineNameOf(host, config),
    ...{
      brokerName,
      keeper,
      wasBlank,
      members: [],
      leaving: [],
      formerFolders: [],
      isManaged: false,
      // New shards get the newest feature level, where all groups open protocol ports. Others ask their catalogue.
      isSpanning: wasBlank && options.shards !== undefined,
      replicas: 0,
    },
    ...{ givenPeers: '', givenAddress: '', seen: { clusterId: '', revision: 0, keys: [] }, knownGroups: [] },
  }
}

/** Refuses a start that omits one of the cluster's broker groups, even a group without messages. */
function refuseOmittedGroup(
  { config, isEmpty }: StartContext,
  state: MachineState,
  members: readonly MachineMember[],
): void {
  const leftOut = state.members.find(
    ({ folder, group }) =>
      state.knownGroups.includes(group) &&
      !isEmpty(folder) &&
      members.every((each) => each.folder !== folder && each.group !== group),
  )
  if (leftOut && !config.acceptFewerShards)
    throw badSettingError(
      `this start would leave out ${leftOut.group}: start as before, and run ternmq cluster drain-group ${leftOut.group}`,
    )
}

function configuredPeersOf(config: Config): Pick<MachineState, 'givenAddress' | 'givenPeers'> {
  if (!config.enableDLegerCommitLog) return { givenPeers: '', givenAddress: '' }
  return { givenPeers: config.dLegerPeers, givenAddress: ownAddressOf(config) }
}

/** Keeps the saved Raft peers unless `dLegerPeers` was just edited, as that setting goes stale when members move. */
function withSavedPeers(
  given: MachineMember,
  { givenPeers, members }: MachineState,
  config: Config,
): MachineMember {
  const known =
    givenPeers === config.dLegerPeers && members.find((each) => memberKeyOf(each) === memberKeyOf(given))
  return known ? { ...given, peers: known.peers } : given
}

/** Returns a catalogue-managed machine's state: all saved brokers run, and the command line can only add more. */
function resumeManagedState(start: StartContext, state: MachineState): MachineState {
  const { config, isEmpty, options } = start
  if (options.replicas !== undefined && state.replicas === 0)
    throw badSettingError(
      'this machine has its members from the catalogue, and began without --replicas: remove that option',
    )
  const replicas = Math.max(
    state.replicas,
    options.replicas === undefined ? 0 : replicaCount(options.replicas),
  )
  const shards = (options.shards ?? 'auto') === 'auto' ? 0 : shardCount(String(options.shards))
  const kept = state.members.map((member) => withSettings(member, state, config))
  const isNew = ({ group, traits }: MachineMember): boolean =>
    !traits.isFirst && !state.knownGroups.includes(group) && kept.every((each) => each.group !== group)
  const groups = commandLineMembers(config, { shards, replicas: replicas || undefined }).filter(isNew)
  const added = assignFreeSlots([...groups, ...addedReplicasOf(state, replicas)], kept)
  const given = configuredPeersOf(config)
  warnOfIgnoredCounts(start, state)
  return {
    ...state,
    ...(given.givenAddress !== '' && (state.givenAddress !== '' || kept.some(isInProcess)) && given),
    members: withNewMembers({ ...state, members: kept }, added, isEmpty),
    isManaged: true,
    replicas,
  }
}

function warnOfIgnoredCounts(
  { host: { log }, options }: StartContext,
  { members, replicas }: MachineState,
): void {
  const groups = [...new Set(members.map(({ group }) => group))]
  if (Number(options.shards) < groups.length)
    log.warn(
      {},
      `--shards ${options.shards} has no effect: the catalogue assigns ${groups.join(', ')} to this machine. To keep them, use --shards auto. To have fewer, run ternmq cluster drain-group`,
    )
  if (Number(options.replicas) < replicas)
    log.warn(
      {},
      `--replicas ${options.replicas} has no effect: the catalogue assigns the members of this machine`,
    )
}

/** Applies the current settings to a saved broker: all to the in-process one, but to shards only edited Raft peers. */
function withSettings(member: MachineMember, state: MachineState, config: Config): MachineMember {
  const shards = isInProcess(member) ? undefined : member.slot + 1
  const given = commandLineMembers(config, { shards, replicas: undefined }).at(-1)
  if (given && isInProcess(member)) return withSavedPeers(given, state, config)
  if (!given || memberKeyOf(given) !== memberKeyOf(member)) return member
  return { ...member, peers: withSavedPeers(given, state, config).peers }
}

function addedReplicasOf({ members, replicas }: MachineState, count: number): MachineMember[] {
  const groups = new Map(members.filter(isReplica).map((member) => [member.group, member]))
  return [...groups.values()].flatMap((member) => {
    const numbers = [...member.peers.matchAll(/(?:^|;)\D(\d+)-/g)].map(([, digits]) => Number(digits))
    const next = numbers.reduce((most, number) => Math.max(most, number + 1), replicas)
    return Array.from({ length: count - replicas }, (_, index) => ({
      ...member,
      name: `n${next + index}`,
      serial: 0,
    }))
  })
}

function assignFreeSlots(
  added: readonly MachineMember[],
  present: readonly MachineMember[],
): MachineMember[] {
  const members = [...present]
  for (const member of added) {
    const holder = members.find(({ slot }) => slot === member.slot)
    // A Raft member cannot move to another port slot, because other machines derive its port from dLegerPeers.
    if (holder && member.name !== '' && !isReplica(member))
      throw badSettingError(
        `--shards would add ${member.group} on the ports of ${holder.group}: start as before, and run ternmq cluster add-group`,
      )
    members.push(holder ? { ...member, slot: freeSlot({ members }) } : member)
  }
  return members.slice(present.length)
}

function badSettingError(message: string): MqError {
  return new MqError('badSetting', message)
}
