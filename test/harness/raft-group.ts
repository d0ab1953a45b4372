import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { realHost } from '#ternmq/base/host/real/real-host.ts'
import { testPem } from '#ternmq/base/host/test-kit/test-pem.ts'
import type { Net } from '#ternmq/base/host.ts'
import type { Client, ConnectOptions } from '#ternmq/client/index.ts'
import { MemberClocks } from '#ternmq/cluster/raft/member-clocks.ts'
import type { RaftStatus } from '#ternmq/protocol/body/replication-status.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { until } from './eventually.ts'
import { freePorts } from './free-ports.ts'
import { RaftMember } from './raft-member.ts'
import { SteadyClock } from './steady-clock.ts'
import { TestCli } from './test-cli.ts'
import { FaultLog, TestSystem, untilTopic } from './test-system.ts'

const WAIT_MS_MAX = 30_000

/** Members of a Raft group in this process, each with its store in memory, and their NameServer. */
export class RaftGroup {
  readonly members: RaftMember[] = []
  readonly test: TestSystem
  readonly #settings: Readonly<Record<string, string>>
  readonly #peers: string[] = []
  #client: Promise<Client> | undefined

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
    let close = async (): Promise<void> => undefined
    // before the NameServer stops
    t.after(() => close())
    const test = await TestSystem.start(t, { settings: tlsOf(settings) })
    await test.stopBroker()
    const group = new RaftGroup(test, settings)
    close = () => group.#close()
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
    await group.startAll()
    return group
  }

  /** Lets each member use its own clock, so that time can pass with a leader change. */
  static separateClocks(t: TestContext): void {
    t.mock.method(MemberClocks.prototype, 'recordReport', () => false)
  }

  /**
   * Starts a group whose leader is n0, and whose other members have a clock that is an hour ahead. So all
   * that waits for less becomes due with the next leader, and not before.
   */
  static async startSkewed(
    t: TestContext,
    settings: Readonly<Record<string, string>> = {},
  ): Promise<RaftGroup> {
    const group = await RaftGroup.create(t, 3, settings)
    RaftGroup.separateClocks(t)
    for (const member of group.members.slice(1)) member.aheadMs = 3_600_000
    await group.startAll()
    assert.equal(group.leader?.name, 'n0')
    return group
  }

  /**
   * Prepares a group for a test in which no request may fail. A member holds a request for 2 s at most, and on a
   * busy machine three members in one process need longer for an election.
   */
  static async createSteady(t: TestContext, settings: Record<string, string> = {}): Promise<RaftGroup> {
    const group = await RaftGroup.create(t, 3, settings)
    const clock = new SteadyClock()
    for (const member of group.members) member.clock = clock
    return group
  }

  /** `createSteady`, then `startAll`. */
  static async startSteady(t: TestContext, settings: Record<string, string> = {}): Promise<RaftGroup> {
    const group = await RaftGroup.createSteady(t, settings)
    await group.startAll()
    return group
  }

  /** Starts the members that do not run. @returns the leader */
  async startAll(): Promise<RaftMember> {
    for (const member of this.members) if (!member.system) await member.start()
    return this.settled()
  }

  member(index: number): RaftMember {
    return this.members[index] ?? assert.fail(`there is no member ${index}`)
  }

  /** A running member that is not the leader. */
  get follower(): RaftMember {
    return this.followers[0] ?? assert.fail('there is no follower')
  }

  get cli(): TestCli {
    return new TestCli(this.test)
  }

  /** Creates a topic. @returns a new client that knows it */
  async topic(topic = 'orders', queueCount = 1, options: Partial<ConnectOptions> = {}): Promise<Client> {
    const client = await this.#connect(options)
    await client.admin.createTopic({ topic, queueCount })
    await untilTopic(client, topic)
    return client
  }

  /** A client that reaches this member, whichever one it calls: like one with an outdated route. */
  clientVia(member: RaftMember, options: Partial<ConnectOptions> = {}): Promise<Client> {
    const host = realHost(new FaultLog())
    const isMember = (port: number): boolean =>
      this.members.some(({ address }) => address.endsWith(`:${port}`))
    const port = Number(member.settings.listenPort)
    const net: Net = {
      listen: (...given) => host.net.listen(...given),
      secured: (security) => host.net.secured(security),
      connect: (to, ...rest) => host.net.connect(isMember(to.port) ? { ...to, port } : to, ...rest),
    }
    return this.test.client({ ...options, host: { ...host, net } })
  }

  /** Kills the leader at once. @returns the next one */
  async crashLeader(): Promise<RaftMember> {
    await (this.leader ?? assert.fail('there is no leader')).crash()
    return this.settled()
  }

  /** Lets the leader hand over to a member. */
  async transfer(to: RaftMember): Promise<void> {
    await until(
      async () => {
        // a member that is behind for a moment is refused, and so is a repetition during the hand-over
        await this.change(RequestCode.TERN_TRANSFER_LEADER, to.name).catch((error) =>
          assert.match(error.message, /cannot take over now|is electing a leader/),
        )
        return this.leader === to
      },
      { withinMs: WAIT_MS_MAX },
    )
  }

  /** Sends a request about a member to the group. */
  async change(code: number, name: string, via = this.leader ?? this.follower): Promise<void> {
    const { admin } = await this.#ownClient()
    await admin.ask(via.address, { code, extFields: { name } })
  }

  /** Drops all that a member exchanges with the others, until `heal`. Clients still reach it. */
  isolate(member: RaftMember): void {
    member.cutOff(this.members.map(({ raftPort }) => raftPort))
  }

  heal(): void {
    for (const member of this.members) member.cutOff([])
  }

  /** Waits until the running members have settled, and checks that each has exactly these messages. */
  async expectTexts(expected: readonly string[], topic = 'orders'): Promise<void> {
    await this.settled()
    for (const member of this.members)
      if (member.system) assert.deepEqual(member.texts(topic), expected, `${topic} at ${member.name}`)
  }

  get leader(): RaftMember | undefined {
    return this.members.find(({ status }) => status?.role === 'SYNC_MASTER')
  }

  get followers(): RaftMember[] {
    return this.members.filter((member) => member.system && member !== this.leader)
  }

  /** The group as its leader sees it. */
  get status(): RaftStatus | undefined {
    return this.leader?.status?.raft
  }

  /** Gives a member an empty store and a new port for clients. The next index adds a member. */
  async prepare(index: number): Promise<RaftMember> {
    if (index === this.#peers.length) await this.#reserve()
    const member = new RaftMember({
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

  /** Waits until there is a leader that clients find, and the running members are voters with all its messages. */
  async settled(): Promise<RaftMember> {
    let leader: RaftMember | undefined
    const isSettled = async (): Promise<boolean> => {
      const { brokerAddrTable } = await (await this.#ownClient()).admin.clusterInfo()
      leader = this.leader
      const masters = [...brokerAddrTable.values()].map(({ brokerAddrs }) => brokerAddrs.get(0))
      return masters.includes(leader?.address ?? '') && this.#isWhole
    }
    await until(isSettled, { withinMs: WAIT_MS_MAX }).catch((cause) => {
      const logs = this.members.map(({ log, name }) => `${name}: ${log.slice(-12).join('\n    ')}`)
      throw new Error(`the group has not settled\n${logs.join('\n')}`, { cause })
    })
    return leader as RaftMember
  }

  get #isWhole(): boolean {
    const { leader, status } = this
    const running = this.members.filter(({ system }) => system)
    const end = leader?.broker?.store.log.end
    const voters = status?.members.filter(({ role }) => role === 'LEADER' || role === 'FOLLOWER')
    return (
      status !== undefined &&
      status.voterCount <= status.members.length &&
      voters?.length === running.length &&
      // followers learn of a new voter a little later, and may need that to elect a leader
      running.every((member) => member.status?.raft?.voterCount === status.voterCount) &&
      running.every(({ broker, system }) => broker?.store.confirmedEnd === end && !system?.refusal)
    )
  }

  #connect(options: Partial<ConnectOptions> = {}): Promise<Client> {
    const tls = { ca: testPem('ca.pem'), cert: testPem('client.pem'), key: testPem('client.key') }
    return this.test.client({ ...(this.#settings.tlsEnable && { tls }), ...options })
  }

  #ownClient(): Promise<Client> {
    this.#client ??= this.#connect()
    return this.#client
  }

  /** Fails the test if a member has logged an error that the test has not removed. */
  async #close(): Promise<void> {
    const errors = this.members.flatMap(({ errors, name }) => errors.map((text) => `${name}: ${text}`))
    await Promise.all(this.test.clients.map((client) => client.close({ drainMs: 1000 })))
    // the leader would hand over to a member that stops too, and wait for it
    await Promise.all(this.followers.map((member) => member.stop()))
    await Promise.all(this.members.map((member) => member.stop()))
    this.test.log.faults.push(...errors)
  }

  async #reserve(): Promise<void> {
    this.#peers.push(`n${this.#peers.length}-127.0.0.1:${(await freePorts()).broker}`)
  }
}

/** The settings that the NameServer must share. */
function tlsOf(settings: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(Object.entries(settings).filter(([name]) => name.startsWith('tls')))
}
