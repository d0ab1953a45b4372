import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { BrokerProcess, type StartOptions } from '../harness/broker-process.ts'
import { eventually } from '../harness/eventually.ts'
import { testFolder } from '../harness/test-end.ts'
import { Group, type Shape } from './group.ts'
import { formatOf } from './levels.ts'
import { Load } from './load.ts'
import { expectRefusal } from './refusal.ts'
import { type Build, type Release, THIS_BUILD, V0_2, V0_12 } from './releases.ts'
import type { Check } from './samples/sample.ts'
import { writeSamples } from './samples/samples.ts'
import type { Scenario } from './scenario.ts'

interface Rolled {
  readonly release: Release
  /** Several groups have a catalogue, which the first one keeps. */
  readonly shapes: readonly Shape[]
  readonly hasUsers?: boolean
  readonly isLong?: boolean
}

const CLUSTERS: readonly Rolled[] = [
  { release: V0_12, shapes: ['raft'], hasUsers: true },
  { release: V0_12, shapes: ['single', 'single'], hasUsers: true },
  { release: V0_12, shapes: ['raft', 'raft'], hasUsers: true, isLong: true },
  { release: V0_12, shapes: ['master-slave'], isLong: true },
  { release: V0_2, shapes: ['raft'], isLong: true },
  { release: V0_2, shapes: ['master-slave'] },
]

export const rollingScenarios: readonly Scenario[] = CLUSTERS.map((rolled) => {
  const { isLong, release, shapes } = rolled
  const name = shapes.length > 1 ? `a catalogue of ${shapes.join(' and ')}` : shapes.join()
  return {
    ...{ release, isLong },
    name: `${name}: upgrades, rolls back and upgrades again member by member under load`,
    run: async (t) => (await RollingUpgrade.start(t, rolled)).run(),
  }
})

class RollingUpgrade {
  readonly #t: TestContext
  readonly #release: Release
  readonly #groups: readonly Group[]
  readonly #loads: readonly Load[]
  readonly #upgraded = new Set<BrokerProcess>()
  /** The samples that the next leader of each group reads. */
  readonly #unread = new Map<Group, Check>()

  private constructor(t: TestContext, release: Release, groups: readonly Group[], loads: readonly Load[]) {
    this.#t = t
    this.#release = release
    this.#groups = groups
    this.#loads = loads
  }

  static async start(t: TestContext, { hasUsers = false, release, shapes }: Rolled): Promise<RollingUpgrade> {
    const nameServer = await BrokerProcess.start(t, { command: 'namesrv', main: release.main })
    const groups: Group[] = []
    for (const [at, shape] of shapes.entries()) {
      const settings = shapes.length > 1 ? { brokerName: `group-${at}`, catalogueGroup: 'group-0' } : {}
      groups.push(await Group.start(t, release, { shape, hasUsers, nameServer, settings }))
    }
    const loads: Load[] = []
    // in a catalogue, the clients of each group connect to the other one
    for (const [at, group] of groups.entries())
      loads.push(await Load.start(group, release.level, groups.at(at - 1)))
    return new RollingUpgrade(t, release, groups, loads)
  }

  async run(): Promise<void> {
    const [release, groups] = [this.#release, this.#groups]
    const oldest: Check[] = []
    for (const group of groups) oldest.push(await writeSamples(await group.site(), release.level))
    for (const build of [THIS_BUILD, release, THIS_BUILD]) await this.#roll(build)

    await this.#awaitUpgradable()
    await this.#keeper.cli.json('cluster', 'upgrade', '--yes')
    await this.#expectLevel(THIS_BUILD.level)
    await this.#refuseRollback()
    for (const load of this.#loads) this.#t.diagnostic(await load.finish())
    for (const [at, group] of groups.entries()) {
      const site = await group.site()
      await this.#loads[at]?.checkStored(site)
      for (const check of [oldest[at], this.#unread.get(group)]) await check?.(site)
    }
  }

  get #keeper(): Group {
    return this.#groups[0] ?? assert.fail('no group')
  }

  /** Begins with the last member of the last group, so that each release leads the other one, and keeps its catalogue. */
  async #roll(build: Build): Promise<void> {
    const members = this.#groups.flatMap((group) => group.brokers.map((broker) => ({ group, broker })))
    for (const { broker, group } of members.toReversed()) {
      await broker.restart(group.switchTo(build, broker))
      this.#upgraded[build === THIS_BUILD ? 'add' : 'delete'](broker)
      await group.settled()
      await this.#progress()
      await this.#expectLevel(this.#release.level)
      if (this.#upgraded.size === members.length) await this.#awaitUpgradable()
      else {
        const { exitCode, out } = await group.cli.run('cluster', 'upgrade', '--dry-run')
        assert.equal(exitCode, 1, out)
      }
      if (broker !== group.brokers.at(-1)) continue
      await this.#promote(group, broker)
      await this.#unread.get(group)?.(await group.site())
      this.#unread.set(group, await writeSamples(await group.site(), this.#release.level))
    }
    for (const group of this.#groups) await this.#promote(group, group.broker(0))
    await this.#keeper.nameServer.restart({ main: build.main })
    await this.#expectLevel(this.#release.level)
  }

  /** A restarted NameServer can know the followers of a group before its leader, and the upgrade is refused until then. */
  async #awaitUpgradable(): Promise<void> {
    await eventually(() => this.#keeper.cli.json('cluster', 'upgrade', '--dry-run'), { everyMs: 200 })
  }

  /** After `cluster upgrade`, the release must neither open a member's store, nor copy the group into a new one. */
  async #refuseRollback(): Promise<void> {
    const release = this.#release
    const group = this.#groups.at(-1) ?? this.#keeper
    const broker = group.broker(Math.min(1, group.brokers.length - 1))
    await broker.stop()
    const optionsOf = (build: Build, storePathRootDir: string): StartOptions => {
      const options = group.switchTo(build, broker)
      return { ...options, settings: { ...options.settings, storePathRootDir } }
    }
    const reason = new RegExp(`TernMQ ${release.version} does not support feature level ${THIS_BUILD.level}`)
    // a compaction can raise the format at any time
    const { format } = formatOf(broker)
    const ownReason = format > release.level ? new RegExp(`has format ${format}, which needs`) : reason
    // 0.2.0 reads only the format of its store, and not the level
    const opensStore = release === V0_2 && format === 1
    if (!opensStore)
      await expectRefusal(broker.dir, ownReason, () => broker.spawn(optionsOf(release, broker.dir)))
    if (group.brokers.length > 1) {
      await broker.spawn(optionsOf(release, opensStore ? broker.dir : testFolder(this.#t))).printed(reason)
      await eventually(async () => (await broker.readiness('/readyz/in-sync')).status === 503)
      await broker.stop()
    }
    await broker.start(optionsOf(THIS_BUILD, broker.dir))
    await this.#promote(group, broker)
    await this.#expectLevel(THIS_BUILD.level)
  }

  async #promote(group: Group, broker: BrokerProcess): Promise<void> {
    const force = group.options.shape === 'raft' ? [] : ['--force']
    // a replica that is behind for a moment is refused
    await eventually(async () => {
      if ((await group.settled()) === broker) return true
      await group.cli.json('broker', 'promote', broker.address, ...force)
      return false
    })
    await this.#progress()
  }

  async #progress(): Promise<void> {
    await Promise.all(this.#loads.map((load) => load.progress()))
  }

  async #expectLevel(level: number): Promise<void> {
    for (const group of this.#groups) await eventually(() => group.expectLevel(level), { everyMs: 200 })
  }
}
