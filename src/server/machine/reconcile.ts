import { MqError } from '../../base/errors.ts'
import { CLUSTER, SPANNING_LEVEL } from '../../protocol/catalogue/cluster.ts'
import type { EntryLog } from '../../protocol/catalogue/entry-log.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { type Assignment, MACHINES, type Machine, peerAddressOf } from '../../protocol/catalogue/machines.ts'
import { isOwn, keyOf, type MachineState, type Member } from './machine-state.ts'
import { type IsEmpty, withOwnRanks, withPlaced } from './member-places.ts'
import { recordedPeers } from './peer-lists.ts'

/** What a machine states about itself. */
export type Site = Pick<Machine, 'host' | 'namesrvAddr' | 'overrides' | 'peerPort' | 'safeguards' | 'zone'>

/**
 * Applies the changes of a machine's entry since the version that it has seen. Changes by the command line stay.
 * @param log a whole copy
 * @throws MqError badSetting if another machine has its name
 */
export function reconciled(state: MachineState, site: Site, log: EntryLog, isEmpty: IsEmpty): MachineState {
  const entry = log.get(MACHINES, state.name)
  const { clusterId } = log.position
  if (entry && state.seen.clusterId !== clusterId && peerAddressOf(entry, 0) !== peerAddressOf(site, 0))
    throw new MqError(
      'badSetting',
      `the machine at ${peerAddressOf(entry, 0)} has the name ${state.name} too: set another machineName`,
    )
  const listed = new Map(entry?.members.map((member) => [keyOf(member), member]))
  const seen = {
    clusterId,
    revision: log.entry(MACHINES.name, state.name)?.revision ?? 0,
    keys: [...listed.keys()],
  }
  const local = state.members.map(keyOf)
  const before = keysBefore(state, seen)
  if (!before) return state
  const removed = state.members.filter((each) => before.includes(keyOf(each)) && !listed.has(keyOf(each)))
  const added = [...listed.values()].filter((each) => ![...before, ...local].includes(keyOf(each)))
  const formerFolders = [...state.formerFolders, ...removed.map(({ folder }) => folder)]
  const promoted = state.members.filter(
    (each) => !each.traits.isFirst && listed.get(keyOf(each))?.traits.isFirst,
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
  const members = isSpanning && !state.isSpanning ? withOwnRanks(kept) : kept
  const machines = [...log.all(MACHINES)].map(([, machine]) => machine)
  const groups = [...log.entriesOf(GROUPS.name)].map(({ key }) => key)
  return {
    ...state,
    members: withPlaced({ members, formerFolders, isSpanning }, added, isEmpty).map((member) => ({
      ...member,
      peers: recordedPeers(member, log, machines),
      copyBytesPerSecond: listed.get(keyOf(member))?.copyBytesPerSecond ?? 0,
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
 * Returns the members against which an entry is compared.
 * @returns undefined if the entry is older than the store, or of another history. The machine then replaces it
 */
function keysBefore(
  { members, seen, wasBlank }: MachineState,
  next: MachineState['seen'],
): readonly string[] | undefined {
  if (seen.clusterId === next.clusterId && next.revision >= seen.revision) return seen.keys
  const local = members.map(keyOf)
  const hasNewDisk = wasBlank && seen.clusterId === '' && next.keys.length > 0 && !members.some(isOwn)
  const isEqual = local.length === next.keys.length && local.every((key) => next.keys.includes(key))
  return hasNewDisk || isEqual ? local : undefined
}

/** Returns the entry that describes a machine. It keeps what operations have written. */
export function entryOf(
  { members }: MachineState,
  site: Site,
  entry: Machine | undefined,
  problemOf: (member: Member) => string,
): Machine {
  const assignmentOf = (member: Member): Assignment => {
    const { group, name, serial, slot, traits } = member
    const { copyBytesPerSecond, peers } =
      entry?.members.find((each) => keyOf(each) === keyOf(member)) ?? member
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
