import { MqError } from '../../base/errors.ts'
import { CLUSTER, SPANNING_LEVEL } from '../../protocol/catalogue/cluster.ts'
import type { EntryLog } from '../../protocol/catalogue/entry-log.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { type Assignment, MACHINES, type Machine, peerAddressOf } from '../../protocol/catalogue/machines.ts'
import { isInProcess, type MachineMember, type MachineState, memberKeyOf } from './machine-state.ts'
import { type IsFolderEmpty, withDistinctRanks, withNewMembers } from './member-places.ts'
import { peersFromCatalogue } from './peer-lists.ts'

/** The addresses, zone and settings that a machine reports in its catalogue entry. */
export type MachineInfo = Pick<
  Machine,
  'host' | 'namesrvAddr' | 'overrides' | 'peerPort' | 'safeguards' | 'zone'
>

/**
 * Applies what changed in the machine's catalogue entry since it was last seen. Command-line changes are kept.
 * @param log a complete copy of the catalogue
 * @throws MqError badSetting if another machine has the same name
 */
export function reconcileWithCatalogue(
  state: MachineState,
  site: MachineInfo,
  log: EntryLog,
  isEmpty: IsFolderEmpty,
): MachineState {
  const entry = log.get(MACHINES, state.name)
  const { clusterId } = log.position
  if (entry && state.seen.clusterId !== clusterId && peerAddressOf(entry, 0) !== peerAddressOf(site, 0))
    throw new MqError(
      'badSetting',
      `the machine at ${peerAddressOf(entry, 0)} has the name ${state.name} too: set another machineName`,
    )
  const listed = new Map(entry?.members.map((member) => [memberKeyOf(member), member]))
  const seen = {
    clusterId,
    revision: log.entry(MACHINES.name, state.name)?.revision ?? 0,
    keys: [...listed.keys()],
  }
  const local = state.members.map(memberKeyOf)
  const before = baselineKeys(state, seen)
  if (!before) return state
  const removed = state.members.filter(
    (each) => before.includes(memberKeyOf(each)) && !listed.has(memberKeyOf(each)),
  )
  const added = [...listed.values()].filter((each) => ![...before, ...local].includes(memberKeyOf(each)))
  const formerFolders = [...state.formerFolders, ...removed.map(({ folder }) => folder)]
  const promoted = state.members.filter(
    (each) => !each.traits.isFirst && listed.get(memberKeyOf(each))?.traits.isFirst,
  )
  const kept = state.members
    .filter((each) => !removed.includes(each))
    .map((each) =>
      promoted.includes(each)
        ? {
            ...each,
            traits: { ...each.traits, isFirst: true },
            rank: state.isSpanning ? each.rank : promoted.indexOf(each),
          }
        : each,
    )
  const isSpanning = (log.get(CLUSTER, '')?.level ?? 0) >= SPANNING_LEVEL
  const members = isSpanning && !state.isSpanning ? withDistinctRanks(kept) : kept
  const machines = [...log.all(MACHINES)].map(([, machine]) => machine)
  const groups = [...log.entriesOf(GROUPS.name)].map(({ key }) => key)
  return {
    ...state,
    members: withNewMembers({ members, formerFolders, isSpanning }, added, isEmpty).map((member) => ({
      ...member,
      peers: peersFromCatalogue(member, log, machines),
      copyBytesPerSecond: listed.get(memberKeyOf(member))?.copyBytesPerSecond ?? 0,
    })),
    leaving: [...state.leaving, ...removed],
    formerFolders,
    isManaged: state.isManaged || added.length + removed.length + promoted.length > 0,
    keeper: log.get(CLUSTER, '')?.keeper ?? state.keeper,
    isSpanning,
    seen,
    knownGroups: [...new Set([...state.knownGroups, ...groups, ...removed.map(({ group }) => group)])],
  }
}

/**
 * Returns the broker keys last seen in the machine's catalogue entry, to find added and removed brokers.
 * @returns undefined if the entry is stale or from another catalogue. The machine then overwrites it
 */
function baselineKeys(
  { members, seen, wasBlank }: MachineState,
  next: MachineState['seen'],
): readonly string[] | undefined {
  if (seen.clusterId === next.clusterId && next.revision >= seen.revision) return seen.keys
  const local = members.map(memberKeyOf)
  const isListed = local.every((key) => next.keys.includes(key))
  // A broker in this process has opened its store before the machine begins, so `wasBlank` says nothing about it.
  const mayBeNewDisk = members.some(isInProcess) ? isListed : wasBlank
  const hasNewDisk = mayBeNewDisk && seen.clusterId === '' && next.keys.length > 0
  return hasNewDisk || (isListed && local.length === next.keys.length) ? local : undefined
}

/** Builds a machine's catalogue entry, keeping the fields that cluster operations have written. */
export function machineEntryOf(
  { members }: MachineState,
  site: MachineInfo,
  entry: Machine | undefined,
  problemOf: (member: MachineMember) => string,
): Machine {
  const assignmentOf = (member: MachineMember): Assignment => {
    const { group, name, serial, slot, traits } = member
    const { copyBytesPerSecond, peers } =
      entry?.members.find((each) => memberKeyOf(each) === memberKeyOf(member)) ?? member
    return { group, name, serial, slot, peers, copyBytesPerSecond, traits, problem: problemOf(member) }
  }
  return {
    namesrvAddr: undefined,
    safeguards: undefined,
    overrides: undefined,
    ...site,
    state: entry?.state ?? 'active',
    lastSerial: members.reduce((last, { serial }) => Math.max(last, serial), entry?.lastSerial ?? 0),
    members: members.map(assignmentOf),
  }
}
