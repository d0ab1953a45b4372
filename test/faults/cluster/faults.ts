import { setTimeout as pause } from 'node:timers/promises'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Random } from '#ternmq/base/host.ts'
import type { Group, Member } from './group.ts'
import { HUB, type Machine, type Network } from './network.ts'

/** Longer than the timeouts of clients and members. */
const SUSPENDED_MS = 20_000

/** Free space of a disk that is about to be full. */
const LEFT_BYTES = 256 * 1024

/** Longer than an election. */
const ELECTION_MS = 2000

/** A whole group under load. */
export interface Scene {
  readonly group: Group
  readonly load: { untilAcked(count: number): Promise<void> }
  readonly network: Network
  readonly random: Random
}

export interface Fault {
  readonly title: string
  /** Causes the fault and ends it. */
  readonly run: (scene: Scene) => Promise<void>
  /** How often it happens in a round of the long form. */
  readonly weight: number
  /** Whether the short form leaves it out. */
  readonly isLong?: boolean
}

export const faults: readonly Fault[] = [
  { title: 'kill -9', weight: 16, run: killed },
  { title: 'clean stop', weight: 16, run: stopped },
  { title: 'SIGSTOP until the election', weight: 8, run: (scene) => suspended(scene, 0) },
  { title: 'SIGSTOP for 20 s', weight: 1, isLong: true, run: (scene) => suspended(scene, SUSPENDED_MS) },
  { title: 'full disk', weight: 2, run: full },
  { title: 'leader in the minority', weight: 3, run: cutOff((net, leader, rest) => net.cut(leader, rest)) },
  {
    title: 'leader without any connection',
    weight: 1,
    isLong: true,
    run: cutOff((net, leader, rest) => net.cut(leader, [...rest, HUB])),
  },
  { title: 'leader cannot send', weight: 2, run: cutOff((net, leader, rest) => net.cutOneWay(leader, rest)) },
  {
    title: 'leader cannot receive',
    weight: 2,
    run: cutOff((net, leader, rest) => net.cutOneWay(rest, leader)),
  },
  { title: 'leader in the majority', weight: 1, run: withMajority },
  { title: 'no majority', weight: 1, isLong: true, run: withoutMajority },
  { title: 'leader loses its disk, a follower is killed', weight: 1, run: (scene) => diskLost(scene, true) },
  {
    title: 'follower loses its disk, the leader is killed',
    weight: 1,
    isLong: true,
    run: (scene) => diskLost(scene, false),
  },
]

export async function killed({ group, random }: Scene): Promise<void> {
  const { site } = group.leader
  await site.broker.kill()
  // otherwise it returns during the election
  if (randomBelow(random, 4) > 0) await group.untilReplaced()
  await site.start()
}

export async function stopped({ group }: Scene): Promise<void> {
  const { site } = group.leader
  await site.broker.stop()
  await site.start()
}

export async function suspended({ group }: Scene, forMs: number): Promise<void> {
  const { broker } = group.leader.site
  broker.process.signal('SIGSTOP')
  await Promise.all([group.untilReplaced(), pause(forMs)])
  broker.process.signal('SIGCONT')
}

async function full({ group }: Scene): Promise<void> {
  const { disk } = group.leader.site
  if (!disk) throw new Error('the member has no disk of its own')
  disk.fill(LEFT_BYTES)
  await group.untilReplaced()
  disk.dropBallast()
}

/** The cut stays until the next leader has acknowledged messages. */
function cutOff(cut: (network: Network, leader: Machine[], followers: Machine[]) => void): Fault['run'] {
  return async ({ group, load, network }) => {
    cut(network, machinesOf([group.leader]), machinesOf(group.followers))
    await group.untilReplaced()
    await load.untilAcked(1)
    network.repair()
  }
}

async function withMajority({ group, load, network }: Scene): Promise<void> {
  network.cut(machinesOf([group.leader]), machinesOf(group.followers.slice(1)))
  await pause(ELECTION_MS)
  await load.untilAcked(1)
  network.repair()
}

async function withoutMajority({ group, network }: Scene): Promise<void> {
  const machines = machinesOf(group.members)
  for (const [index, machine] of machines.entries()) network.cut([machine], machines.slice(index + 1))
  await pause(ELECTION_MS)
  network.repair()
}

/**
 * Only two members have the last messages. One of them loses its disk, and the other one is killed. If the empty
 * one helped to elect the third, these messages would be lost.
 */
async function diskLost({ group, load, network }: Scene, isLeaderErased: boolean): Promise<void> {
  const { leader } = group
  const [follower, behind] = group.followers as [Member, Member]
  const [erased, other] = isLeaderErased ? [leader, follower] : [follower, leader]
  network.cut([behind.machine], machinesOf([leader, follower]))
  await load.untilAcked(20)
  await Promise.all([erased.site.broker.kill(), other.site.broker.kill()])
  erased.site.erase()
  network.repair()
  await erased.site.start()
  await pause(ELECTION_MS)
  for (const member of [erased, behind]) {
    if ((await group.statusAt(member))?.leader === member.name)
      throw new Error(`${member.name} leads, although only ${other.name} has all messages`)
  }
  await other.site.start()
}

function machinesOf(members: readonly Member[]): Machine[] {
  return members.map(({ machine }) => machine)
}
