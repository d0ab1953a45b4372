import { decodeReplicationStatus, type RaftStatus } from '#ternmq/protocol/body/replication-status.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { pause } from '../peer/interruption.ts'
import { MeasuredServer } from '../peer/measured-server.ts'
import { Remoting } from '../peer/remoting.ts'
import type { ServerPlan } from '../peer/server-plan.ts'
import type { ServerCommand } from '../peer/server-processes.ts'
import { isDledger } from './group-plans.ts'

const WHOLE_MS_MAX = 90_000
const POLL_MS = 25

/** A running Raft group of TernMQ or RocketMQ, seen from outside. */
export class MeasuredGroup {
  readonly server: MeasuredServer
  readonly members: readonly ServerCommand[]

  private constructor(server: MeasuredServer) {
    this.server = server
    this.members = server.plan.commands.filter(({ name }) => name !== 'namesrv')
  }

  /** Starts the processes, and waits until the group has stored a message. */
  static async start(plan: ServerPlan): Promise<MeasuredGroup> {
    return new MeasuredGroup(await MeasuredServer.start(plan))
  }

  /** Ids of the processes of all members. */
  pids(): number[] {
    return this.members.flatMap(({ name }) => this.server.plan.processes.pids(name))
  }

  /**
   * Waits until all members run, vote and have the messages of the leader.
   * @returns the leader
   * @throws Error with the last obstacle if that takes too long
   */
  whole(): Promise<ServerCommand> {
    const { label, plan } = this.server
    return plan.processes.poll(() => this.#leaderOfWholeGroup(), {
      what: `the whole group of ${label}`,
      withinMs: WHOLE_MS_MAX,
      everyMs: POLL_MS,
    })
  }

  /** The group as this member sees it. Only TernMQ answers. */
  async status(member: ServerCommand): Promise<RaftStatus> {
    const { code, remark, body } = await ask(member, (broker) =>
      broker.call(RequestCode.TERN_GET_REPLICATION, {}),
    )
    const raft = code === 0 ? decodeReplicationStatus(body).raft : undefined
    if (!raft) throw new Error(`${member.name} reports no Raft group: ${code} ${remark}`)
    return raft
  }

  /** Creates a topic that each member can serve as the leader. */
  async createTopic(topic: string, queues: number): Promise<void> {
    const leader = await this.whole()
    // a follower of DLedger would copy the topic up to 40 s later
    for (const member of isDledger(this.server.label) ? this.members : [leader])
      await ask(member, (broker) => broker.createTopic(topic, queues))
  }

  /** Kills the processes, because a clean stop of three JVMs is slow, and deletes the stores. */
  async stop(): Promise<void> {
    await this.server.end('SIGKILL')
    await this.server.stop()
  }

  async #leaderOfWholeGroup(): Promise<ServerCommand> {
    const port = await this.server.brokerPort()
    const leader = this.members.find((member) => member.port === port)
    if (!leader) throw new Error(`the route has the port ${port}, which no member has`)
    if (!isDledger(this.server.label)) await this.#checkVoters(leader)
    const end = await ask(leader, (broker) => broker.logEnd())
    // followers learn with the next heartbeat or entry what is committed
    await pause(isDledger(this.server.label) ? 1000 : 100)
    for (const member of this.members) {
      const copied = await ask(member, (broker) => broker.logEnd())
      if (copied < end) throw new Error(`${member.name} has ${copied} of ${end} bytes`)
    }
    return leader
  }

  async #checkVoters(leader: ServerCommand): Promise<void> {
    const status = await this.status(leader)
    if (status.leader !== leader.name)
      throw new Error(`the route has ${leader.name}, which is not the leader`)
    const slow = status.members.find(({ isSlow }) => isSlow)
    if (slow) throw new Error(`${slow.name} has a slow disk`)
    const voters = status.members.filter(({ role }) => role === 'LEADER' || role === 'FOLLOWER')
    if (voters.length < this.members.length)
      throw new Error(status.members.map(({ name, role }) => `${name} is ${role}`).join(', '))
  }
}

async function ask<T>(member: ServerCommand, request: (broker: Remoting) => Promise<T>): Promise<T> {
  const broker = await Remoting.open(member.port)
  try {
    return await request(broker)
  } finally {
    broker.close()
  }
}
