import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import { VirtualClock } from '#ternmq/base/host/simulated/virtual-clock.ts'
import { type Client, connect, type Message } from '#ternmq/client/index.ts'
import { storedMessages } from '#ternmq/testing/stored-messages.ts'
import { ServerMachine } from '../cluster/server-machine.ts'
import { Machine, type World } from '../machine/machine.ts'
import { CAPACITY_BYTES, SimulatedGroup } from './simulated-group.ts'

const HOUR_MS = 3_600_000
const NAMESRV = '10.0.0.9:9876'
const nothing = (): void => undefined

/** A group of three with a NameServer and a client. */
class Stage {
  readonly clock = new VirtualClock(1_795_000_000_000)
  readonly group: SimulatedGroup
  readonly #world: World
  #client: Client | undefined

  private constructor(flags: Readonly<Record<string, string>>) {
    const { clock } = this
    const random = new SeededRandom('unhealthy')
    const log = { debug: nothing, info: nothing, warn: nothing, error: nothing }
    this.#world = { clock, log, random, network: new SimulatedNetwork(clock, random.fork('network')) }
    this.group = new SimulatedGroup(this.#world, 3, {
      namesrvAddr: NAMESRV,
      messageDelayLevel: '1h',
      ...flags,
    })
  }

  static async start(flags: Readonly<Record<string, string>> = {}): Promise<Stage> {
    const stage = new Stage(flags)
    const world = stage.#world
    const options = {
      part: 'namesrv',
      flags: { storePathRootDir: '/store' },
      capacityBytes: CAPACITY_BYTES,
    } as const
    for (const machine of [new ServerMachine(world, '10.0.0.9', options), ...stage.group.machines])
      machine.start()
    await stage.until(() => stage.group.isWhole)
    const { host } = new Machine(world, '10.0.0.20', CAPACITY_BYTES)
    stage.#client = await stage.clock.advanceUntilSettled(connect({ namesrv: NAMESRV, host }), 10_000)
    assert.ok(await stage.send())
    return stage
  }

  /** The leader first. */
  get members(): [ServerMachine, ServerMachine, ServerMachine] {
    const leader = this.group.leaders[0] ?? assert.fail('there is no leader')
    const [one, other] = this.group.machines.filter((each) => each !== leader)
    return [leader, one ?? assert.fail(), other ?? assert.fail()]
  }

  problemOf(machine: ServerMachine): string {
    return this.group.status?.members.find(({ name }) => name === this.group.nameOf(machine))?.problem ?? ''
  }

  async until(isDone: () => boolean): Promise<void> {
    for (let steps = 0; !isDone(); steps++) {
      assert(steps < 300, `not after 60 s: ${isDone}`)
      await this.clock.advance(200)
    }
  }

  /** @returns whether the message is acknowledged */
  send(fields: Partial<Message> = {}): Promise<boolean> {
    const sent = (this.#client ?? assert.fail()).producer().send({ topic: 'orders', body: 'now', ...fields })
    return this.clock.advanceUntilSettled(
      sent.then(
        ({ status }) => status === 'SEND_OK',
        () => false,
      ),
      20_000,
    )
  }

  async sendFor(ms: number): Promise<void> {
    for (const endMs = this.clock.monoMs() + ms; this.clock.monoMs() < endMs; await this.clock.advance(300))
      await this.send()
  }

  /** @returns a function that ends the fault */
  slowDown({ disk }: ServerMachine): () => void {
    return disk.slowDown(
      ({ kind }) => kind === 'datasync',
      () => new Promise((resolve) => void this.clock.after(1000, resolve)),
    )
  }

  async sendDelayed(): Promise<void> {
    assert.ok(await this.send({ body: 'later', delayLevel: 1 }))
    assert.ok(await this.send({ body: 'later', deliverAtMs: this.clock.nowMs() + HOUR_MS }))
  }

  /** Checks that a new message gets the true time, and that no delayed one is delivered. */
  async assertTrueTime(): Promise<void> {
    await this.sendFor(1500)
    assert.ok(await this.send())
    const leader = this.group.leader ?? assert.fail()
    assert.ok(Math.abs(leader.store.lastStoreTimestampMs - this.clock.nowMs()) < 1000)
    assert.deepEqual(new Set(storedMessages(leader, 'orders').map(({ text }) => text)), new Set(['now']))
  }
}

describe('a Raft leader with a slow disk', () => {
  it('hands over, and returns as the preferred leader only when its disk is fast', async () => {
    const stage = await Stage.start({ preferredLeaderId: 'n0' })
    const [slow] = stage.members
    const heal = stage.slowDown(slow)
    await stage.sendFor(8000)
    assert.notEqual(stage.members[0], slow)
    const term = stage.group.status?.term
    await stage.until(() => stage.group.voters.includes(slow))
    await stage.clock.advance(12_000)
    assert.match(stage.problemOf(slow), /syncs are much slower/)
    assert.equal(stage.group.status?.term, term)
    heal()
    await stage.until(() => stage.group.leaders[0] === slow)
  })

  it('stays if the others are as slow, or are no majority', async () => {
    const stage = await Stage.start()
    const term = stage.group.status?.term
    const [, heal] = stage.members.map((each) => stage.slowDown(each))
    await stage.sendFor(8000)
    assert.deepEqual(
      stage.members.map((each) => stage.problemOf(each)),
      ['', '', ''],
    )
    heal?.()
    stage.members[2].retire()
    await stage.sendFor(10_000)
    assert.match(stage.problemOf(stage.members[0]), /syncs are much slower/)
    assert.equal(stage.group.status?.term, term)
  })
})

describe('a Raft member with a wrong clock', () => {
  for (const [text, aheadMs] of Object.entries({ 'ahead of': 8 * HOUR_MS, behind: -8 * HOUR_MS })) {
    it(`hands over, and leads with the time of the group if it must: ${text}`, async () => {
      const stage = await Stage.start()
      const [wrong] = stage.members
      await stage.sendDelayed()
      wrong.clock.setAhead(aheadMs)
      await stage.assertTrueTime()
      await stage.until(() => stage.group.voters.includes(wrong))
      const [leader, ...followers] = stage.members
      assert.notEqual(leader, wrong)
      assert.match(stage.problemOf(wrong), new RegExp(`its clock is 28800 s ${text} the group`))
      assert.equal(wrong.system?.refusal, undefined)

      // after a reboot, it has the longer log of the two that are left
      const behind = followers.find((each) => each !== wrong) ?? assert.fail()
      behind.retire()
      wrong.crash('lost')
      await stage.clock.advance(5000)
      await stage.assertTrueTime()
      leader.retire()
      behind.start()
      await stage.until(() => stage.group.leaders[0] === wrong)
      await stage.assertTrueTime()
      wrong.clock.setAhead(0)
      await stage.assertTrueTime()
      assert.equal(stage.problemOf(wrong), '')
    })
  }

  it('does not set the time if only it and one other member start again', async () => {
    const stage = await Stage.start()
    const [wrong, right, down] = stage.members
    await stage.sendDelayed()
    down.retire()
    for (const machine of [wrong, right]) machine.crash('lost')
    wrong.clock.setAhead(8 * HOUR_MS)
    await stage.until(() => stage.group.leader !== undefined)
    await stage.assertTrueTime()
  })

  it('is followed if all clocks are set, without a hand-over or an early delivery', async () => {
    const stage = await Stage.start()
    const leader = stage.group.leader ?? assert.fail()
    await stage.send({ body: 'later', delayLevel: 1 })
    stage.clock.setWallMs(stage.clock.nowMs() + 8 * HOUR_MS)
    await stage.assertTrueTime()
    assert.equal(stage.group.leader, leader)
    assert.deepEqual(
      stage.members.map((each) => stage.problemOf(each)),
      ['', '', ''],
    )
  })
})

it('a Raft leader keeps its role and its connections through a pause below raftElectionTimeoutMs', async () => {
  const stage = await Stage.start({ raftElectionTimeoutMs: '5000' })
  const [leader, follower] = stage.members
  const term = stage.group.status?.term
  leader.process.pause()
  await stage.clock.advance(4000)
  assert.equal(follower.system?.refusal, undefined)
  leader.process.resume()
  await stage.assertTrueTime()
  assert.equal(stage.group.status?.term, term)
  leader.process.pause()
  await stage.until(() => stage.group.leaders[0] !== leader)
})
