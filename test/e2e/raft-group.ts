import type { TestContext } from 'node:test'
import type { RaftStatus } from '#ternmq/protocol/body/replication-status.ts'
import { freePorts } from '../free-ports.ts'
import { GroupBroker } from './broker-group.ts'
import { TestSystem, until } from './test-system.ts'

/** Members of a Raft group in this process, each with its store in memory, and their NameServer. */
export class RaftGroup {
  readonly members: GroupBroker[] = []
  readonly test: TestSystem
  readonly #settings: Readonly<Record<string, string>>
  readonly #peers: string[] = []

  private constructor(test: TestSystem, settings: Readonly<Record<string, string>>) {
    this.test = test
    this.#settings = settings
  }

  /** Prepares members without starting them. */
  static async create(
    t: TestContext,
    count = 3,
    settings: Readonly<Record<string, string>> = {},
  ): Promise<RaftGroup> {
    const test = await TestSystem.start(t)
    await test.stopBroker()
    const group = new RaftGroup(test, settings)
    t.after(() => Promise.all(group.members.map((member) => member.stop())))
    for (let index = 0; index < count; index++) await group.#reserve()
    for (let index = 0; index < count; index++) await group.prepare(index)
    return group
  }

  /** Starts a group, and waits until all members vote. */
  static async start(
    t: TestContext,
    count = 3,
    settings: Readonly<Record<string, string>> = {},
  ): Promise<RaftGroup> {
    const group = await RaftGroup.create(t, count, settings)
    for (const member of group.members) await member.start()
    await group.settled()
    return group
  }

  get leader(): GroupBroker | undefined {
    return this.members.find(({ status }) => status?.role === 'SYNC_MASTER')
  }

  get followers(): GroupBroker[] {
    return this.members.filter((member) => member.system && member !== this.leader)
  }

  /** The group as its leader sees it. */
  get status(): RaftStatus | undefined {
    return this.leader?.status?.raft
  }

  /** Gives a member an empty store and a new port for clients. The next index adds a member. */
  async prepare(index: number): Promise<GroupBroker> {
    if (index === this.#peers.length) await this.#reserve()
    const member = new GroupBroker({
      enableDLegerCommitLog: 'true',
      dLegerPeers: this.#peers.join(';'),
      dLegerSelfId: `n${index}`,
      raftLingerMs: '0',
      brokerName: 'group',
      listenPort: String((await freePorts()).broker),
      namesrvAddr: this.test.namesrv,
      storePathRootDir: '/store',
      mappedFileSizeCommitLog: String(256 * 1024),
      mappedFileSizeConsumeQueue: '60000',
      maxHashSlotNum: '1000',
      maxIndexNum: '4000',
      ...this.#settings,
    })
    this.members[index] = member
    return member
  }

  /** Waits until there is a leader, and the running members are voters with all its messages. */
  async settled(): Promise<GroupBroker> {
    await until(() => {
      const { leader, status } = this
      const running = this.members.filter(({ system }) => system)
      const end = leader?.system?.broker?.store.log.end
      const voters = status?.members.filter(({ role }) => role === 'LEADER' || role === 'FOLLOWER')
      const isWhole =
        status !== undefined &&
        status.voterCount <= status.members.length &&
        voters?.length === running.length
      return (
        isWhole &&
        running.every(({ system }) => system?.broker?.store.confirmedEnd === end && !system?.refusal)
      )
    }, 20_000)
    return this.leader as GroupBroker
  }

  async #reserve(): Promise<void> {
    this.#peers.push(`n${this.#peers.length}-127.0.0.1:${(await freePorts()).broker}`)
  }
}
