import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import type { Broker } from '#ternmq/broker/broker.ts'
import type { Client, ConnectOptions } from '#ternmq/client/index.ts'
import { GROUPS } from '#ternmq/protocol/catalogue/groups.ts'
import { eventually } from './eventually.ts'
import { freePorts } from './free-ports.ts'
import { RaftMember } from './raft-member.ts'
import { TestCli } from './test-cli.ts'
import { TestSystem } from './test-system.ts'

type Settings = Readonly<Record<string, string>>

/** Groups that share a catalogue, in this process and with their stores in memory. Their NameServer has no users. */
export class JoinedCluster {
  readonly test: TestSystem
  readonly #settings: Settings
  readonly #groups = new Map<string, RaftMember[]>()

  private constructor(test: TestSystem, settings: Settings) {
    this.test = test
    this.#settings = settings
  }

  /**
   * Starts all groups at once, and waits until they have settled. The first one is the keeper.
   * @param sizes by broker name: 1 for a master, or the size of a Raft group
   */
  static async start(
    t: TestContext,
    sizes: Readonly<Record<string, number>>,
    settings: Settings = {},
  ): Promise<JoinedCluster> {
    let close = async (): Promise<unknown> => undefined
    // before the NameServer stops
    t.after(() => close())
    const test = await TestSystem.start(t)
    await test.stopBroker()
    const cluster = new JoinedCluster(test, settings)
    close = async () => {
      await Promise.all(test.clients.splice(0).map((client) => client.close({ drainMs: 1000 })))
      await cluster.stop(...cluster.#groups.keys())
    }
    const [catalogueGroup = ''] = Object.keys(sizes)
    for (const [name, size] of Object.entries(sizes)) await cluster.prepare(name, size, { catalogueGroup })
    await cluster.start(...Object.keys(sizes))
    await cluster.settled()
    return cluster
  }

  get cli(): TestCli {
    return new TestCli(this.test)
  }

  client(options: Partial<ConnectOptions> = {}): Promise<Client> {
    return this.test.client(options)
  }

  members(group: string): RaftMember[] {
    return this.#groups.get(group) ?? assert.fail(`there is no group ${group}`)
  }

  leader(group: string): RaftMember {
    return (
      this.members(group).find(({ broker }) => broker?.role.isSlave === false) ??
      assert.fail(`${group} has no leader`)
    )
  }

  broker(group: string): Broker {
    return this.leader(group).broker as Broker
  }

  /** Starts a new group, or a slave of an existing one, and waits until it has joined. */
  async add(group: string, size = 1, settings: Settings = {}): Promise<void> {
    await this.prepare(group, size, settings)
    await this.start(group)
    await this.settled()
  }

  /** Like `add`, but starts nothing. */
  async prepare(group: string, size = 1, settings: Settings = {}): Promise<void> {
    const ports = await Promise.all(Array.from({ length: size }, () => freePorts()))
    const dLegerPeers = ports.map(({ raft }, index) => `n${index}-127.0.0.1:${raft}`).join(';')
    const members = ports.map(
      ({ broker }, index) =>
        new RaftMember({
          brokerName: group,
          namesrvAddr: this.test.namesrv,
          listenPort: String(broker),
          storePathRootDir: '/store',
          mappedFileSizeCommitLog: String(4 * 1024 * 1024),
          mappedFileSizeConsumeQueue: '60000',
          maxHashSlotNum: '1000',
          maxIndexNum: '4000',
          ...(size > 1 && {
            enableDLegerCommitLog: 'true',
            dLegerPeers,
            dLegerSelfId: `n${index}`,
            raftLingerMs: '0',
          }),
          ...this.#settings,
          ...settings,
        }),
    )
    this.#groups.set(group, [...(this.#groups.get(group) ?? []), ...members])
  }

  /** Starts the members that do not run. They may still wait for the catalogue afterwards. */
  async start(...groups: string[]): Promise<void> {
    await Promise.all(
      groups.flatMap((group) => this.members(group)).map((member) => member.system ?? member.start()),
    )
  }

  async stop(...groups: string[]): Promise<void> {
    await Promise.all(groups.flatMap((group) => this.members(group)).map((member) => member.stop()))
  }

  /** Waits until all running brokers serve, are recorded and in sync, and have applied the same revision. */
  async settled(): Promise<void> {
    const check = (): void => {
      const revisions = new Set<number>()
      for (const { broker, status, system } of [...this.#groups.values()].flat()) {
        if (!system) continue
        assert.equal(system.refusal ?? system.registrationProblem, undefined)
        assert.ok(broker && status?.self.isInSync, 'a member is not in sync')
        const { catalogue } = broker
        const members = catalogue.get(GROUPS, catalogue.group)?.members
        assert.ok(
          members?.some(({ address }) => address === status.self.address),
          `a member of ${catalogue.group} is not recorded`,
        )
        assert.ok(
          status.raft?.members.every(({ role }) => role !== 'LEARNER') ?? true,
          'a member does not vote',
        )
        revisions.add(catalogue.applied).add(catalogue.position.head)
      }
      assert.ok(revisions.size <= 1, `the revisions are ${[...revisions]}`)
    }
    await eventually(check, { what: 'a settled cluster' })
  }
}
