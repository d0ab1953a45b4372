import { freePorts, type Ports } from '../../test/harness/free-ports.ts'
import type { Properties } from './properties.ts'
import type { ServerPlan } from './server-plan.ts'
import type { ServerCommand } from './server-processes.ts'

/** A member of a Raft group. Nothing runs yet. */
export interface RaftMember {
  readonly name: string
  readonly ports: Ports
  /** Settings that make a broker this member. TernMQ and RocketMQ read the same ones. */
  readonly settings: Properties
}

/** Three members on free loopback ports. */
export async function raftMembers(): Promise<RaftMember[]> {
  const members: { name: string; ports: Ports }[] = []
  for (const name of ['n0', 'n1', 'n2']) members.push({ name, ports: await freePorts() })
  const group = {
    brokerName: 'broker-a',
    enableDLegerCommitLog: true,
    dLegerGroup: 'broker-a',
    dLegerPeers: members.map(({ name, ports }) => `${name}-127.0.0.1:${ports.raft}`).join(';'),
  }
  return members.map((member) => ({ ...member, settings: { ...group, dLegerSelfId: member.name } }))
}

/**
 * Commands of a group in the order of their start.
 * @throws RangeError if there is no member
 */
export function groupCommands(
  namesrv: ServerCommand,
  members: readonly ServerCommand[],
): ServerPlan['commands'] {
  const last = members.at(-1)
  if (!last) throw new RangeError('a group has no member')
  return [namesrv, ...members.slice(0, -1), last]
}
