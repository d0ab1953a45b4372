import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readFile } from '#ternmq/base/atomic-file.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import { replaceWithoutBackupSync } from '#ternmq/base/lone-file.ts'
import { Turn } from '#ternmq/base/turn.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import { connect } from '#ternmq/client/index.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { RemotingClient } from '#ternmq/remoting/remoting-client.ts'
import { RequestDispatcher } from '#ternmq/remoting/request-dispatcher.ts'
import { deleteBelow } from '#ternmq/store/files/delete-below.ts'
import { storedMessages } from '#ternmq/testing/stored-messages.ts'
import { LOG_FOLDER, logDifferenceOf } from '../cluster/replica-state.ts'
import { flags } from '../cluster/server-flags.ts'
import { ServerMachine } from '../cluster/server-machine.ts'
import { contentOf } from '../machine/file-faults.ts'
import { Machine, type World } from '../machine/machine.ts'
import { SimulationClock } from '../machine/simulation-clock.ts'
import { CAPACITY_BYTES, SimulatedGroup } from './simulated-group.ts'

const NAMESRV = '10.0.0.9:9876'
const RAFT = '/store/ternmq/raft'

/** A NameServer, and the machines of a group that is not started yet. */
class Scene {
  readonly clock = new SimulationClock(1_795_000_000_000)
  readonly lines: string[] = []
  readonly world: World
  readonly group: SimulatedGroup

  constructor(more: Readonly<Record<string, string>> = {}) {
    const { clock } = this
    const random = new SeededRandom('lost entries')
    const note = (_: object, text: string): void => void this.lines.push(text)
    const log = { debug: () => undefined, info: note, warn: note, error: note }
    this.world = { clock, log, random, network: new SimulatedNetwork(clock, random.fork('network')) }
    this.group = new SimulatedGroup(this.world, 3, {
      namesrvAddr: NAMESRV,
      defaultTopicQueueNums: '1',
      ...more,
    })
    new ServerMachine(this.world, '10.0.0.9', {
      part: 'namesrv',
      flags,
      capacityBytes: CAPACITY_BYTES,
    }).start()
  }

  /** @returns the members, the leader first */
  async begin(): Promise<[ServerMachine, ServerMachine, ServerMachine]> {
    await this.start(...this.group.machines)
    await this.send('first')
    return this.group.machines as [ServerMachine, ServerMachine, ServerMachine]
  }

  /** Starts the members that the group lacks. */
  async start(...machines: ServerMachine[]): Promise<void> {
    for (const machine of machines) machine.start()
    await this.until(() => this.group.isWhole)
  }

  async until(isDone: () => unknown, stepMs = 200): Promise<void> {
    for (let ms = 0; !isDone(); ms += stepMs) {
      assert(ms < 60_000, `not after 60 s: ${isDone}\n${this.lines.slice(-15).join('\n')}`)
      await this.clock.advance(stepMs)
    }
  }

  /** @returns the queue offset */
  async send(body: string, topic = 'orders'): Promise<number | undefined> {
    await this.clock.advance(500)
    const { host } = new Machine(this.world, '10.0.0.20', CAPACITY_BYTES)
    const client = await this.settle(connect({ namesrv: NAMESRV, host }))
    const { queueOffset, status } = await this.settle(client.producer().send({ topic, body }))
    assert.equal(status, 'SEND_OK')
    await this.settle(client.close())
    await this.clock.advance(300)
    return queueOffset
  }

  /** Lets the messages of `orders` expire. */
  async expire(machines: readonly ServerMachine[]): Promise<void> {
    for (let count = 0; count < 3; count++)
      await this.send(this.world.random.bytes(100_000).toString('hex'), 'other')
    await this.clock.advance(11_000)
    for (const machine of machines) {
      const { store } = this.brokerOf(machine)
      // a follower waits for the next report of its leader
      await this.clock.advance(500)
      await this.settle(store.deleteExpired())
      assert.ok(store.log.minOffset > 0)
    }
  }

  async rebuild({ address, host }: ServerMachine): Promise<void> {
    const client = new RemotingClient({
      ...host,
      turn: new Turn(host.clock),
      dispatcher: new RequestDispatcher(host.log),
    })
    const { body, remark } = await this.settle(
      client.invoke(`${address}:10911`, { code: RequestCode.TERN_REBUILD_SLAVE }, 3000),
    )
    assert.match(body.toString(), /ternmq store restore/, remark)
  }

  settle<Result>(work: Promise<Result>): Promise<Result> {
    return this.clock.advanceUntilSettled(work, 20_000)
  }

  brokerOf(machine: ServerMachine): Broker {
    return this.group.brokerOf(machine) ?? assert.fail('the broker does not run')
  }

  async assertAllHave(texts: readonly string[]): Promise<void> {
    await this.clock.advance(500)
    for (const machine of this.group.machines)
      assert.deepEqual(
        storedMessages(this.brokerOf(machine), 'orders').map(({ text }) => text),
        texts,
      )
  }
}

function journalOf({ disk }: ServerMachine): { path: string; bytes: Buffer } {
  const path = `${RAFT}/${disk.listSync(RAFT).findLast((name) => /^\d+$/.test(name))}`
  return { path, bytes: readFile(disk, path) ?? assert.fail() }
}

describe('a Raft member that has lost the end of its journal', () => {
  for (const raftAckFrom of ['DISK', 'PAGE_CACHE'])
    it(`elects no leader without it, and keeps its commit log: ${raftAckFrom}`, async () => {
      const scene = new Scene({ raftAckFrom, flushIntervalCommitLog: '60000' })
      const [leader, witness, behind] = await scene.begin()
      behind.retire()
      const { bytes, path } = journalOf(witness)
      await scene.send('late')
      for (const machine of [leader, witness]) machine.retire()
      replaceWithoutBackupSync(witness.disk, path, bytes)
      for (const machine of [witness, behind]) machine.start()
      await scene.clock.advance(8000)
      assert.equal(scene.group.leaders.length, 0)
      assert.match(
        behind.system?.refusal ?? '',
        /n1 has a problem: .* lacks records that this member has confirmed/,
      )
      await scene.start(leader)
      await scene.assertAllHave(['first', 'late'])
      assert.doesNotMatch(scene.lines.join('\n'), /removed the whole log|the former store/)
    })

  it('returns together with another such member, if the third one has all entries', async () => {
    const scene = new Scene()
    const all = await scene.begin()
    for (const machine of all) machine.retire()
    for (const machine of all.slice(1)) machine.disk.unlinkSync(journalOf(machine).path)
    await scene.start(...all)
    await scene.assertAllHave(['first'])
  })

  it('returns as a new node if its whole folder is lost', async () => {
    const scene = new Scene()
    const [, lost] = await scene.begin()
    lost.retire()
    deleteBelow(lost.disk, RAFT)
    lost.disk.rmdirSync(RAFT)
    await scene.send('late')
    await scene.start(lost)
    await scene.assertAllHave(['first', 'late'])
    assert.ok(scene.lines.includes('the former store of n1 has left the group'))
  })
})

describe('a Raft member whose message is damaged outside of its body, just before a power loss', () => {
  const path = `${LOG_FOLDER}${'0'.repeat(20)}`
  /** Positions count from the body. */
  const changes = {
    'a bit of its queue offset': { at: -61, mask: 1 },
    'its born time': { at: -44, mask: 0x01010101 },
    'a bit of its topic': { at: 9, mask: 2 },
    'a bit of its properties': { at: 18, mask: 2 },
  }
  for (const [what, { at, mask }] of Object.entries(changes))
    for (const isInSnapshot of [false, true])
      it(`repairs ${what}${isInSnapshot ? ', if a snapshot has replaced the entry' : ''}`, async () => {
        const scene = new Scene({ mappedFileSizeCommitLog: '65536' })
        const [leader, hit] = await scene.begin()
        for (const body of ['damaged', 'next']) await scene.send(body)
        // a new log file causes a snapshot
        for (let left = isInSnapshot ? 3 : 0; left > 0; left--)
          await scene.send(scene.world.random.bytes(24_000).toString('hex'), 'other')
        hit.crash('lost')
        const content = Buffer.from(contentOf(hit.disk, path) ?? assert.fail())
        const position = content.indexOf('damaged') + at
        content.writeInt32LE(content.readInt32LE(position) ^ mask, position)
        replaceWithoutBackupSync(hit.disk, `/store/${path}`, content)
        await scene.until(() => scene.group.isWhole && !logDifferenceOf([leader, hit]))
        await scene.send('last')
        await scene.assertAllHave(['first', 'damaged', 'next', 'last'])
      })

  it('remembers the damage through a snapshot and a restart while it is alone', async () => {
    const scene = new Scene({ mappedFileSizeCommitLog: '65536' })
    const [leader, hit, other] = await scene.begin()
    for (const body of ['damaged', 'next']) await scene.send(body)
    for (const machine of [leader, other]) machine.retire()
    hit.crash('lost')
    hit.disk.corrupt(`/store/${path}`, (contentOf(hit.disk, path) ?? assert.fail()).indexOf('damaged') + 9, 2)
    await scene.clock.advance(70_000)
    hit.crash('kill')
    await scene.clock.advance(10_000)
    assert(scene.brokerOf(hit).store.damage.isWaiting)
    await scene.start(leader, other)
    await scene.until(() => !logDifferenceOf([leader, hit]))
    await scene.send('last')
    await scene.assertAllHave(['first', 'damaged', 'next', 'last'])
  })
})

describe('a Raft member on an old copy of its disk', () => {
  /** Only the first member has `late`, and all are down. */
  async function rolledBack(scene: Scene): ReturnType<Scene['begin']> {
    const all = await scene.begin()
    const [leader, witness, behind] = all
    behind.retire()
    const old = witness.disk.copy()
    await scene.send('late')
    for (const machine of [leader, witness]) machine.retire()
    witness.replaceDisk(old)
    return all
  }

  it('elects no leader without an entry that a peer has reported as committed', async () => {
    const scene = new Scene()
    const [leader, witness, behind] = await rolledBack(scene)
    for (const machine of [leader, behind]) machine.start()
    await scene.until(
      () => scene.group.brokerOf(behind)?.replication?.status().raft?.reachableCount === 2,
      50,
    )
    leader.retire()
    witness.start()
    await scene.clock.advance(8000)
    assert.equal(scene.group.leaders.length, 0)
    assert.match(behind.system?.refusal ?? '', /which n0 had as committed/)
    await scene.start(leader)
    await scene.assertAllHave(['first', 'late'])
  })

  for (const later of [[], ['next', 'more']])
    it(`is revealed by the member with the lost message, after ${later.length} new ones`, async () => {
      const scene = new Scene()
      const [former, ...others] = await rolledBack(scene)
      for (const machine of others) machine.start()
      await scene.until(() => scene.group.leader)
      for (const body of later) await scene.send(body)
      former.start()
      await scene.until(() => scene.group.status?.members[0]?.isDiverged)
      former.crash('lost')
      await scene.clock.advance(3000)
      assert.match(former.system?.refusal ?? '', /has diverged .* ternmq broker rebuild 10.0.0.1:10911/)
      assert.deepEqual(
        scene.group.status?.members.map(({ isInSync }) => isInSync),
        [false, true, true],
      )
      const saved = former.disk
        .listSync('/store/ternmq/cut')
        .map((name) => readFile(former.disk, `/store/ternmq/cut/${name}`))
      assert.deepEqual(
        saved.map((bytes) => [bytes?.includes('first'), bytes?.includes('late')]),
        [[false, true]],
      )

      await scene.rebuild(former)
      await scene.until(() => scene.group.isWhole)
      await scene.send('last')
      await scene.assertAllHave(['first', ...later, 'last'])
      assert.doesNotMatch(scene.lines.join('\n'), /damaged or missing/)
    })
})

describe('a Raft group that has just promoted its last voter', () => {
  it('elects a leader after a power loss of both followers', async () => {
    const scene = new Scene()
    const [leader, second, last] = scene.group.machines as [ServerMachine, ServerMachine, ServerMachine]
    for (const machine of scene.group.machines) machine.start()
    // no later sync may note the promotion by the way
    const ends = [second, last].map(({ disk }) =>
      disk.slowDown(
        ({ kind }) => kind === 'datasync',
        () => new Promise((resolve) => void scene.clock.after(400, resolve)),
      ),
    )
    await scene.until(() => scene.lines.filter((line) => line.endsWith('votes now')).length === 2, 20)
    await scene.until(
      () => [second, last].some((each) => scene.brokerOf(each).replication?.replicaCount === 3),
      2,
    )
    leader.retire()
    for (const end of ends) end()
    for (const machine of [second, last]) machine.crash('lost')
    await scene.until(() => scene.group.leader)
  })
})

describe('a replica that has lost queues whose messages have expired', () => {
  it('continues their offsets as the leader', async () => {
    const scene = new Scene({ fileReservedTime: '0' })
    const all = await scene.begin()
    const [, lost, other] = all
    await scene.expire(all)
    other.retire()
    await scene.send('makes its log the longest', 'other')
    for (const machine of all) machine.retire()
    deleteBelow(lost.disk, '/store/consumequeue')
    for (const machine of [lost, other]) machine.start()
    await scene.until(() => scene.group.leaders[0] === lost, 10)
    assert.equal(scene.brokerOf(lost).store.queues.existing('orders', 0)?.maxOffset, 1)
    assert.equal(await scene.send('next'), 1)
  })

  it('continues their offsets as a master or slave', async () => {
    const scene = new Scene({ fileReservedTime: '0', enableDLegerCommitLog: 'false' })
    const [master, slave] = scene.group.machines as [ServerMachine, ServerMachine]
    const endAt = (machine: ServerMachine): number | undefined =>
      scene.group.brokerOf(machine)?.store.queues.existing('orders', 0)?.maxOffset
    const startWithoutQueues = (machine: ServerMachine): void => {
      machine.retire()
      deleteBelow(machine.disk, '/store/consumequeue')
      machine.start()
    }
    slave.configure({ brokerRole: 'SLAVE', brokerId: '1' })
    for (const machine of [master, slave]) machine.start()
    await scene.until(() => scene.group.brokerOf(slave)?.replication?.isMasterUp)
    await scene.send('first')
    await scene.expire([master, slave])
    startWithoutQueues(slave)
    await scene.until(() => endAt(slave) === 1)
    startWithoutQueues(master)
    await scene.until(() => master.system, 10)
    assert.equal(endAt(master), 1)

    // the slave connects only later
    slave.retire()
    startWithoutQueues(master)
    await scene.until(() => master.system)
    slave.start()
    await scene.until(() => endAt(master) === 1)
  })
})

it('a group that loses one disk and the page caches of the others stops, and names the missing store', async () => {
  const scene = new Scene({ raftAckFrom: 'PAGE_CACHE' })
  const [emptied, ...others] = await scene.begin()
  emptied.loseDisk()
  for (const machine of others) machine.crash('lost')
  await scene.clock.advance(10_000)
  assert.deepEqual(scene.group.leaders, [])
  for (const { system } of others)
    assert.match(system?.refusal ?? '', /the previous store of n0\..*ternmq broker recover/)
})
