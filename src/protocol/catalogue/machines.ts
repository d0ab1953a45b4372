import { endpointText } from '../../base/written/address.ts'
import type { JsonFields } from '../json/json-fields.ts'
import type { Kind } from './entry.ts'
import { readSafeguards, type Safeguards } from './safeguards.ts'

/** Part of the refusal to forget a machine. */
export const MACHINE_RUNS = 'runs, and would register again'

/** Distance between the ports of two slots. It leaves room for the VIP port, replication and other protocols. */
export const PORT_DISTANCE = 10

/** What all members of a group must agree on. For a missing setting, a machine uses its own. */
export type GroupTraits = {
  readonly brokerClusterName?: string | undefined
  /** Default: the name of the group. */
  readonly dLegerGroup?: string | undefined
  readonly mappedFileSizeCommitLog?: number | undefined
  /** Whether the group serves the protocols that only one group has below `SPANNING_LEVEL`. */
  readonly isFirst: boolean
}

/** A broker that a machine runs. A new assignment begins with an empty store. */
export type Assignment = {
  readonly group: string
  /** `dLegerSelfId`. Empty outside of Raft groups. */
  readonly name: string
  /** Differs from that of an earlier assignment with the same names. 0 if it comes from the command line. */
  readonly serial: number
  /** Selects its ports. */
  readonly slot: number
  /** `dLegerPeers` until the catalogue lists the members of the group. Empty outside of Raft groups. */
  readonly peers: string
  /** Limits the copy of the group's messages. 0: the setting of the machine applies. */
  readonly copyBytesPerSecond: number
  readonly traits: GroupTraits
  /** Why it cannot start; otherwise empty. The machine writes it. */
  readonly problem: string
}

/** A supervisor. It writes its zone and its address. Operations write its state and its members. */
export type Machine = {
  readonly zone: string
  /** Where members of other machines reach it. */
  readonly host: string
  /** The port of slot 0 for other members. 0: it uses free ports, so its groups cannot span machines. */
  readonly peerPort: number
  /** Its NameServer, with which all joined brokers register. */
  readonly namesrvAddr?: string | undefined
  /** What its new members start with. */
  readonly safeguards?: Safeguards | undefined
  /** Those from flags and variables. At each start, they override what was set at run time. */
  readonly overrides?: Safeguards | undefined
  readonly state: 'active' | 'draining'
  readonly lastSerial: number
  readonly members: readonly Assignment[]
}

/** The machines of a cluster, by name. */
export const MACHINES: Kind<Machine> = {
  name: 'machine',
  // a removed machine that returns must not start its former members
  keepsDeletions: true,
  read: (fields) => ({
    zone: fields.text('zone'),
    host: fields.text('host'),
    peerPort: fields.int32('peerPort'),
    namesrvAddr: fields.optionalText('namesrvAddr'),
    safeguards: readSafeguards(fields, 'safeguards'),
    overrides: readSafeguards(fields, 'overrides'),
    state: fields.word('state', ['active', 'draining']),
    lastSerial: fields.integer('lastSerial'),
    members: fields.objects('members', readAssignment),
  }),
}

/** @throws MqError badBody */
export function readAssignment(fields: JsonFields): Assignment {
  return {
    group: fields.text('group'),
    name: fields.text('name'),
    serial: fields.integer('serial'),
    slot: fields.int32('slot'),
    peers: fields.text('peers'),
    copyBytesPerSecond: fields.integer('copyBytesPerSecond'),
    traits: readTraits(fields.object('traits')),
    problem: fields.text('problem'),
  }
}

/** @throws MqError badBody */
export function readTraits(fields: JsonFields): GroupTraits {
  return {
    brokerClusterName: fields.optionalText('brokerClusterName'),
    dLegerGroup: fields.optionalText('dLegerGroup'),
    mappedFileSizeCommitLog: fields.optionalInteger('mappedFileSizeCommitLog'),
    isFirst: fields.flag('isFirst'),
  }
}

/** Returns the slot of the next member. Only an empty machine has slot 0 free: a remaining member takes over its ports. */
export function freeSlot({ members }: Pick<Machine, 'members'>): number {
  const taken = new Set(members.map(({ slot }) => slot))
  let slot = Math.min(members.length, 1)
  while (taken.has(slot)) slot++
  return slot
}

/** Returns `host:port` of a slot for the other members of its group. */
export function peerAddressOf({ host, peerPort }: Pick<Machine, 'host' | 'peerPort'>, slot: number): string {
  return endpointText({ host, port: peerPort && peerPort + PORT_DISTANCE * slot })
}

/** Returns the machine with one more member, in its `freeSlot`. */
export function withMember(
  machine: Machine,
  member: Omit<Assignment, 'problem' | 'serial' | 'slot'>,
): Machine {
  const { copyBytesPerSecond, group, name, peers, traits } = member
  const [serial, slot] = [machine.lastSerial + 1, freeSlot(machine)]
  const added = { group, name, serial, slot, peers, copyBytesPerSecond, traits, problem: '' }
  return { ...machine, lastSerial: serial, members: [...machine.members, added] }
}
