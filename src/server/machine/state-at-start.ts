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
import { givenMembers } from './given-members.ts'
import { isOwn, keyOf, type MachineState, type Member } from './machine-state.ts'
import { type IsEmpty, isReplica, withPlaced } from './member-places.ts'

/** The values of `--shards`, `--replicas` and `--join`. */
export interface StartOptions {
  readonly shards?: string | undefined
  readonly replicas?: string | undefined
  readonly joins?: boolean
}

interface Start {
  readonly host: Pick<Host, 'disk' | 'log' | 'random'>
  readonly config: Config
  readonly options: StartOptions
  readonly isEmpty: IsEmpty
}

/**
 * Decides which brokers a start runs. It changes no file.
 * @param saved undefined unless the machine is in a catalogue
 * @throws MqError badSetting
 */
export function stateAtStart(start: Start, saved: MachineState | undefined): MachineState {
  const { config, options } = start
  const known = saved ?? firstState(start)
  // the catalogue knows a machine by its first recorded name
  const state = { ...known, name: (known.seen.clusterId === '' && config.machineName) || known.name }
  const getsShards = options.shards !== undefined && state.members.some(isOwn)
  if (state.isManaged || options.joins || getsShards) return continued(start, state)
  const count = new Set(state.members.map(({ group }) => group)).size
  const shards = shardsToStart(
    start.host.disk,
    config,
    options.shards === 'auto' && count > 0 ? String(count) : options.shards,
  )
  const replicas = replicasToStart(start.host.disk, config, { replicas: options.replicas, shards })
  if (config.enableDLegerCommitLog && replicas === undefined) raftIdentityOf(config)
  const members = givenMembers(config, { shards, replicas })
  refuseLeftOut(start, state, members)
  const founder = shards === undefined ? undefined : members[0]?.group
  return {
    ...state,
    ...givenOf(config),
    brokerName: config.brokerName,
    members:
      replicas === undefined ? members.map((member) => withKnownPeers(member, state, config)) : members,
    replicas: replicas ?? 0,
    keeper: state.keeper || (founder ?? ''),
  }
}

function firstState({ config, host, options }: Start): MachineState {
  const { brokerName, catalogueGroup: keeper, namesrvAddr, storePathRootDir } = config
  const wasBlank = isBlank(host.disk, config)
  if (options.joins && !wasBlank)
    throw bad(
      `--join is for an empty machine, but ${storePathRootDir} has a store: start without --join, and run ternmq cluster upgrade`,
    )
  if (options.joins && namesrvAddr === '')
    throw bad('--join needs the NameServers of the cluster: add -n host:9876')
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
      // new shards found a catalogue at the newest level. Any other machine learns the level from its catalogue
      isSpanning: wasBlank && options.shards !== undefined,
      replicas: 0,
    },
    ...{ givenPeers: '', givenAddress: '', seen: { clusterId: '', revision: 0, keys: [] }, knownGroups: [] },
  }
}

/** The cluster also needs a group that has no messages. */
function refuseLeftOut({ config, isEmpty }: Start, state: MachineState, members: readonly Member[]): void {
  const leftOut = state.members.find(
    ({ folder, group }) =>
      state.knownGroups.includes(group) &&
      !isEmpty(folder) &&
      members.every((each) => each.folder !== folder && each.group !== group),
  )
  if (leftOut && !config.acceptFewerShards)
    throw bad(
      `this start would leave out ${leftOut.group}: start as before, and run ternmq cluster drain-group ${leftOut.group}`,
    )
}

function givenOf(config: Config): Pick<MachineState, 'givenAddress' | 'givenPeers'> {
  if (!config.enableDLegerCommitLog) return { givenPeers: '', givenAddress: '' }
  return { givenPeers: config.dLegerPeers, givenAddress: ownAddressOf(config) }
}

/** `dLegerPeers` becomes outdated when members move, so it counts only at the start after an edit. */
function withKnownPeers(given: Member, { givenPeers, members }: MachineState, config: Config): Member {
  const known = givenPeers === config.dLegerPeers && members.find((each) => keyOf(each) === keyOf(given))
  return known ? { ...given, peers: known.peers } : given
}

/** The saved members run. The command line can only add new ones. */
function continued(start: Start, state: MachineState): MachineState {
  const { config, isEmpty, options } = start
  if (options.replicas !== undefined && state.replicas === 0)
    throw bad(
      'this machine has its members from the catalogue, and began without --replicas: remove that option',
    )
  const replicas = Math.max(
    state.replicas,
    options.replicas === undefined ? 0 : replicaCount(options.replicas),
  )
  const shards = (options.shards ?? 'auto') === 'auto' ? 0 : shardCount(String(options.shards))
  const kept = state.members.map((member) => withSettings(member, state, config))
  const isNew = ({ group, traits }: Member): boolean =>
    !traits.isFirst && !state.knownGroups.includes(group) && kept.every((each) => each.group !== group)
  const groups = givenMembers(config, { shards, replicas: replicas || undefined }).filter(isNew)
  const added = inFreeSlots([...groups, ...moreReplicas(state, replicas)], kept)
  const given = givenOf(config)
  warnOfLowerNumbers(start, state)
  return {
    ...state,
    ...(given.givenAddress !== '' && (state.givenAddress !== '' || kept.some(isOwn)) && given),
    members: withPlaced({ ...state, members: kept }, added, isEmpty),
    isManaged: true,
    replicas,
  }
}

function warnOfLowerNumbers({ host: { log }, options }: Start, { members, replicas }: MachineState): void {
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

/** The broker in the supervisor's process follows the settings. The shards take only corrected peers from them. */
function withSettings(member: Member, state: MachineState, config: Config): Member {
  const shards = isOwn(member) ? undefined : member.slot + 1
  const given = givenMembers(config, { shards, replicas: undefined }).at(-1)
  if (given && isOwn(member)) return withKnownPeers(given, state, config)
  if (!given || keyOf(given) !== keyOf(member)) return member
  return { ...member, peers: withKnownPeers(given, state, config).peers }
}

function moreReplicas({ members, replicas }: MachineState, count: number): Member[] {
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

function inFreeSlots(added: readonly Member[], present: readonly Member[]): Member[] {
  const members = [...present]
  for (const member of added) {
    const holder = members.find(({ slot }) => slot === member.slot)
    // the other machines derive its port from dLegerPeers
    if (holder && member.name !== '' && !isReplica(member))
      throw bad(
        `--shards would add ${member.group} on the ports of ${holder.group}: start as before, and run ternmq cluster add-group`,
      )
    members.push(holder ? { ...member, slot: freeSlot({ members }) } : member)
  }
  return members.slice(present.length)
}

function bad(message: string): MqError {
  return new MqError('badSetting', message)
}
