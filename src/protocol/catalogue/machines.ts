import { endpointText } from '../../base/written/address.ts'
import type { JsonFields } from '../json/json-fields.ts'
import type { EntryKind } from './entry.ts'
import { readSafeguards, type Safeguards } from './safeguards.ts'

/** Part of the error text when an operator tries to remove a machine that is still running. */
export const MACHINE_RUNNING_TEXT = 'runs, and would register again'

/** Distance between the ports of two brokers on a machine: room for the VIP port, replication and other protocols. */
export const PORT_DISTANCE = 10

/** Settings on which all members of a broker group must agree. If one is missing, each machine uses its own value. */
export type GroupTraits = {
  readonly brokerClusterName?: string | undefined
  /** The name of the Raft group. Default: the broker group's name. */
  readonly dLegerGroup?: string | undefined
  readonly mappedFileSizeCommitLog?: number | undefined
  /** Whether this broker group serves the protocols that only one group can serve at older feature levels. */
  readonly isFirst: boolean
}

/** A broker that the catalogue assigns to a machine. A newly assigned broker starts with an empty store. */
export type Assignment = {
  readonly group: string
  /** The member's `dLegerSelfId`. Empty outside of Raft groups. */
  readonly name: string
  /** Distinguishes this assignment from earlier ones with the same names. 0 if it comes from the command line. */
  readonly serial: number
  /** The broker's index on its machine, which selects its ports. */
  readonly slot: number
  /** `dLegerPeers` until the catalogue lists the members of the group. Empty outside of Raft groups. */
  readonly peers: string
  /** Rate limit for copying the group's messages to this broker. With 0, the machine's setting applies. */
  readonly copyBytesPerSecond: number
  readonly traits: GroupTraits
  /** Why the broker cannot start; otherwise empty. The machine writes this field. */
  readonly problem: string
}

/** A machine's supervisor process. It writes its zone and address; cluster operations write state and members. */
export type Machine = {
  readonly zone: string
  /** The host at which brokers on other machines reach this machine. */
  readonly host: string
  /** The Raft port of the machine's first broker. With 0, free ports are used, so groups cannot span machines. */
  readonly peerPort: number
  /** Address of the machine's NameServer, with which all brokers of the catalogue register. */
  readonly namesrvAddr?: string | undefined
  /** The durability and security settings with which the machine's new brokers start. */
  readonly safeguards?: Safeguards | undefined
  /** Durability and security settings from flags and the environment. At each start, they override run-time changes. */
  readonly overrides?: Safeguards | undefined
  readonly state: 'active' | 'draining'
  readonly lastSerial: number
  readonly members: readonly Assignment[]
}

/** The machines of a cluster, by name. */
export const MACHINES: EntryKind<Machine> = {
  name: 'machine',
  // Keep tombstones: a removed machine that returns must not start its former brokers.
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

/**
 * Returns the port slot for a machine's next broker. Only an empty machine gives out slot 0, because a remaining broker
 * inherits that slot's ports.
 */
export function freeSlot({ members }: Pick<Machine, 'members'>): number {
  const taken = new Set(members.map(({ slot }) => slot))
  let slot = Math.min(members.length, 1)
  while (taken.has(slot)) slot++
  return slot
}

/** Returns the `host:port` at which other group members reach the broker in a port slot. */
export function peerAddressOf({ host, peerPort }: Pick<Machine, 'host' | 'peerPort'>, slot: number): string {
  return endpointText({ host, port: peerPort && peerPort + PORT_DISTANCE * slot })
}

/** Returns the machine's entry with one more broker, which gets a free port slot. */
export function withMember(
  machine: Machine,
  member: Omit<Assignment, 'problem' | 'serial' | 'slot'>,
): Machine {
  const { copyBytesPerSecond, group, name, peers, traits } = member
  const [serial, slot] = [machine.lastSerial + 1, freeSlot(machine)]
  const added = { group, name, serial, slot, peers, copyBytesPerSecond, traits, problem: '' }
  return { ...machine, lastSerial: serial, members: [...machine.members, added] }
}
