import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import { VirtualClock } from '#ternmq/base/host/simulated/virtual-clock.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import { connect } from '#ternmq/client/index.ts'
import type { Api } from '#ternmq/modules/kafka/gateway/codec/api.ts'
import { ErrorCode } from '#ternmq/modules/kafka/gateway/codec/error-code.ts'
import type { Draft } from '#ternmq/modules/kafka/gateway/codec/schema.ts'
import { Fetch } from '#ternmq/modules/kafka/gateway/fetch/fetch-api.ts'
import { CreateTopics } from '#ternmq/modules/kafka/gateway/topics/create-topics.ts'
import { Metadata } from '#ternmq/modules/kafka/gateway/topics/metadata.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { fetchOf, partitionsOf } from '#ternmq/modules/kafka/test-kit/test-fetches.ts'
import { committedRecords, TestProducer } from '#ternmq/modules/kafka/test-kit/test-transactions.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
// a server loads it on demand, which would take real time
import '#ternmq/modules/kafka/gateway/gateway-code.ts'
import { flags as serverFlags } from '../cluster/server-flags.ts'
import { ServerMachine } from '../cluster/server-machine.ts'
import type { World } from '../machine/machine.ts'
import { CAPACITY_BYTES, SimulatedGroup } from '../raft/simulated-group.ts'
import { KAFKA_PORT } from './kafka-link.ts'

const {
  COORDINATOR_NOT_AVAILABLE,
  NONE,
  NOT_ENOUGH_REPLICAS,
  NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  UNKNOWN_PRODUCER_ID,
} = ErrorCode
const COMMON = { namesrvAddr: '10.0.0.9:9876', kafkaListenPort: String(KAFKA_PORT), brokerName: 'one' }
const SYNC = { brokerRole: 'SYNC_MASTER', inSyncReplicas: '2' }

const nothing = (): void => undefined

/** Brokers, and a producer with an open transaction that has the record `a`. No request is repeated. */
class Scene {
  readonly clock = new VirtualClock(1_795_000_000_000)
  readonly world: World
  readonly producer = new TestProducer(
    async (api, request, codeOf) => codeOf(await this.ask(api, request)),
    'sink',
  )
  /** The master or leader is first. */
  machines: ServerMachine[] = []
  readonly #namesrv: ServerMachine

  constructor() {
    const { clock } = this
    const random = new SeededRandom('failover')
    const log = { debug: nothing, info: nothing, warn: nothing, error: nothing }
    this.world = { clock, log, random, network: new SimulatedNetwork(clock, random.fork('network')) }
    this.#namesrv = new ServerMachine(this.world, '10.0.0.9', {
      part: 'namesrv',
      flags: serverFlags,
      capacityBytes: CAPACITY_BYTES,
    })
    this.#namesrv.start()
  }

  static async withSlaves(count: number, master: Record<string, string>, minInsync = 1): Promise<Scene> {
    const scene = new Scene()
    for (let id = 0; id <= count; id++) {
      const role = id === 0 ? master : { brokerRole: 'SLAVE', brokerId: String(id) }
      scene.machines.push(scene.startAt(`10.0.0.${id + 1}`, role))
      await scene.until(() => scene.broker?.confirmations.connectedCount === id + 1)
    }
    return scene.#begin(minInsync)
  }

  static async withRaft(minInsync: number): Promise<Scene> {
    const scene = new Scene()
    const group = new SimulatedGroup(scene.world, 3, COMMON)
    for (const machine of group.machines) machine.start()
    await scene.until(() => group.isWhole)
    scene.machines = [...new Set([...group.leaders, ...group.machines])]
    return scene.#begin(minInsync)
  }

  get leading(): ServerMachine {
    return this.machines[0] as ServerMachine
  }

  get next(): ServerMachine {
    return this.machines[1] as ServerMachine
  }

  get broker(): Broker | undefined {
    return this.leading.system?.broker
  }

  startAt(address: string, role: Record<string, string>, disk?: ServerMachine['disk']): ServerMachine {
    const flags = { ...serverFlags, ...COMMON, haSecret: 'secret', ...role }
    const machine = new ServerMachine(this.world, address, {
      part: 'broker',
      flags,
      capacityBytes: CAPACITY_BYTES,
    })
    if (disk) machine.replaceDisk(disk)
    machine.start()
    return machine
  }

  /** Starts a new slave when the master has lost its only one. */
  async replaceSlave(address: string): Promise<ServerMachine> {
    await this.until(() => this.broker?.confirmations.connectedCount === 1)
    const machine = this.startAt(address, { brokerRole: 'SLAVE', brokerId: '2' })
    await this.until(() => this.broker?.confirmations.connectedCount === 2)
    await this.clock.advance(1000)
    return machine
  }

  async until(isSo: () => boolean): Promise<void> {
    for (let steps = 0; !isSo(); steps++) {
      assert(steps < 600, `still waiting for ${isSo}`)
      await this.clock.advance(100)
    }
  }

  ask<Request, Response>(api: Api<Request, Response>, request: Draft<Request>): Promise<Response> {
    const asking = this.#namesrv.host.net
      .connect({ host: this.leading.address, port: KAFKA_PORT }, 1000)
      .then((connection) => {
        const client = new TestKafkaClient(connection)
        return client.ask(api, request).finally(() => client.close())
      })
    return this.clock.advanceUntilSettled(asking, 60_000)
  }

  send(value: string): Promise<number | undefined> {
    return this.producer.send('out', 0, [value])
  }

  async committed(): Promise<string[]> {
    const [partition] = partitionsOf(await this.ask(Fetch, fetchOf('out', [0], { isolationLevel: 1 })))
    return committedRecords(partition).map(({ value }) => value)
  }

  cutOffNext(): void {
    this.world.network.partition(this.leading.address, this.next.address)
  }

  async restartAsAsync(how: 'kill' | 'lost' = 'kill'): Promise<void> {
    this.leading.configure({ brokerRole: 'ASYNC_MASTER', brokerId: '0' })
    this.leading.crash(how)
    await this.until(() => this.broker !== undefined)
  }

  /** Sends a request of an operator from the broker's own machine. */
  async command(
    { address, host }: ServerMachine,
    code: number,
    extFields: Record<string, string>,
  ): Promise<void> {
    const asking = connect({ namesrv: COMMON.namesrvAddr, host }).then((client) =>
      client.admin.ask(`${address}:10911`, { code, extFields }).finally(() => client.close()),
    )
    await this.clock.advanceUntilSettled(asking, 60_000)
  }

  async promoteNext(): Promise<void> {
    const { leading, next } = this
    await this.command(next, RequestCode.TERN_PROMOTE_SLAVE, { isForced: 'true' })
    this.machines.splice(0, 2, next, leading)
    await this.until(() => this.broker?.role.isSlave === false)
    await this.clock.advance(6000)
  }

  failOver(how?: 'lost'): Promise<void> {
    this.machines.shift()?.retire()
    return this.restartAsAsync(how)
  }

  async #begin(minInsync: number): Promise<Scene> {
    const configs = [{ name: 'min.insync.replicas', value: String(minInsync) }]
    await this.ask(CreateTopics, { topics: [{ name: 'out', partitionCount: 1, configs }] })
    this.producer.timeoutMs = 900_000
    assert.deepEqual(
      [await this.producer.init(), await this.producer.add('out', [0]), await this.send('a')],
      [NONE, NONE, NONE],
    )
    return this
  }
}

describe('an open Kafka transaction at a promoted slave', () => {
  it('continues and commits after a sync master, also after another restart', async () => {
    const scene = await Scene.withSlaves(1, SYNC)
    await scene.failOver()
    assert.equal(await scene.send('b'), NONE)
    await scene.restartAsAsync()
    assert.equal(await scene.producer.end(true), NONE)
    assert.deepEqual(await scene.committed(), ['a', 'b'])
  })

  it('waits at a strict one, and continues when the number of replicas is lowered', async () => {
    const scene = await Scene.withSlaves(1, SYNC)
    scene.next.configure({ inSyncReplicas: '2', strictReplication: 'true' })
    scene.next.crash('kill')
    await scene.clock.advance(6000)
    scene.leading.retire()
    await scene.promoteNext()
    assert.equal(await scene.send('b'), NOT_ENOUGH_REPLICAS)
    await scene.command(scene.leading, RequestCode.TERN_SET_REPLICAS, { count: '1' })
    assert.deepEqual([await scene.send('b'), await scene.producer.end(true)], [NONE, NONE])
    assert.deepEqual(await scene.committed(), ['a', 'b'])
  })

  it('times out as at any master', async () => {
    const scene = await Scene.withSlaves(1, SYNC)
    const { producer } = scene
    producer.timeoutMs = 8000
    assert.deepEqual([await producer.init(), await producer.add('out', [0])], [NONE, NONE])
    await scene.failOver()
    await scene.clock.advance(9000)
    assert.deepEqual(
      [await scene.send('b'), await producer.end(true), await producer.init()],
      [ErrorCode.INVALID_PRODUCER_EPOCH, ErrorCode.PRODUCER_FENCED, NONE],
    )
  })

  it('commits with min.insync.replicas, which still holds', async () => {
    const scene = await Scene.withSlaves(1, {}, 2)
    await scene.failOver()
    assert.equal(await scene.send('b'), NOT_ENOUGH_REPLICAS)
    assert.equal(await scene.producer.end(true), COORDINATOR_NOT_AVAILABLE)
    assert.deepEqual(await scene.committed(), ['a'])
  })

  const uncopied = {
    'the master did not wait': [1, {}],
    'another slave has confirmed a record': [2, SYNC],
  } as const
  for (const [why, [slaveCount, flags]] of Object.entries(uncopied))
    it(`is aborted if ${why}`, async () => {
      const scene = await Scene.withSlaves(slaveCount, flags)
      await scene.clock.advance(1000)
      scene.cutOffNext()
      assert.equal(await scene.send('b'), NONE)
      scene.machines[2]?.retire()
      await scene.failOver()
      assert.equal(await scene.producer.end(true), UNKNOWN_PRODUCER_ID)
      assert.deepEqual(await scene.committed(), [])
    })

  it('has no more records from a master at which another slave has replaced this one', async () => {
    const scene = await Scene.withSlaves(1, SYNC)
    scene.cutOffNext()
    const other = await scene.replaceSlave('10.0.0.3')
    assert.equal(await scene.send('b'), ErrorCode.INVALID_PRODUCER_EPOCH)
    const { producer } = scene
    assert.deepEqual(
      [await producer.init(), await producer.add('out', [0]), await scene.send('c')],
      [NONE, NONE, NONE],
    )
    other.retire()
    await scene.failOver()
    assert.equal(await producer.end(true), UNKNOWN_PRODUCER_ID)
    assert.deepEqual(await scene.committed(), [])
  })

  it('does not count a new store at the address of the slave, but can commit with it', async () => {
    const scene = await Scene.withSlaves(1, SYNC)
    scene.next.retire()
    await scene.replaceSlave(scene.next.address)
    assert.deepEqual(
      [await scene.producer.end(true), await scene.producer.add('out', [0]), await scene.send('b')],
      [NONE, NONE, ErrorCode.INVALID_PRODUCER_EPOCH],
    )
    assert.deepEqual(await scene.committed(), ['a'])
  })

  for (const connection of ['closed', 'still open'])
    it(`continues if the slave has a new address, and its former connection is ${connection}`, async () => {
      const scene = await Scene.withSlaves(1, SYNC)
      if (connection !== 'closed') scene.cutOffNext()
      scene.next.retire()
      scene.machines[1] = scene.startAt('10.0.0.3', { brokerRole: 'SLAVE', brokerId: '1' }, scene.next.disk)
      await scene.clock.advance(6000)
      assert.deepEqual([await scene.send('b'), scene.broker?.confirmations.replicaCount], [NONE, 2])
      await scene.failOver()
      assert.equal(await scene.producer.end(true), NONE)
      assert.deepEqual(await scene.committed(), ['a', 'b'])
    })

  it('does not count a copy of the store with another address and brokerId', async () => {
    const scene = await Scene.withSlaves(1, SYNC)
    scene.next.retire()
    scene.startAt('10.0.0.3', { brokerRole: 'SLAVE', brokerId: '2' }, scene.next.disk)
    await scene.clock.advance(6000)
    assert.equal(await scene.send('b'), ErrorCode.INVALID_PRODUCER_EPOCH)
  })

  it('continues after a restart of the slave, a planned change and a failure', async () => {
    const scene = await Scene.withSlaves(1, SYNC)
    scene.next.configure({ inSyncReplicas: '2' })
    scene.next.crash('kill')
    await scene.clock.advance(6000)
    assert.equal(await scene.send('b'), NONE)
    await scene.promoteNext()
    await scene.failOver()
    assert.deepEqual([await scene.send('c'), await scene.producer.end(true)], [NONE, NONE])
    assert.deepEqual(await scene.committed(), ['a', 'b', 'c'])
  })

  for (const [other, code] of [
    ['is intact', NONE],
    ['has lost power', UNKNOWN_PRODUCER_ID],
  ] as const)
    it(`${code === NONE ? 'commits' : 'is aborted'} if the slave with which it was compared ${other}`, async () => {
      const scene = await Scene.withSlaves(2, SYNC)
      await scene.clock.advance(6000)
      scene.leading.retire()
      if (code !== NONE) scene.machines[2]?.crash('lost')
      await scene.clock.advance(30_000)
      await scene.promoteNext()
      assert.equal(await scene.producer.end(true), code)
    })

  for (const how of ['the command', 'strict settings'])
    it(`is aborted if an old copy of the store is promoted by ${how}`, async () => {
      const scene = await Scene.withSlaves(1, SYNC)
      await scene.clock.advance(6000)
      await scene.clock.advanceUntilSettled(scene.next.restart(), 60_000)
      const old = scene.next.disk.copy()
      await scene.clock.advance(6000)
      assert.equal(await scene.send('b'), NONE)
      for (const machine of scene.machines) machine.retire()
      scene.next.replaceDisk(old)
      if (how === 'the command') {
        scene.next.start()
        await scene.until(() => scene.next.system !== undefined)
        await scene.promoteNext()
      } else {
        scene.next.configure({ strictReplication: 'true' })
        await scene.failOver()
        await scene.command(scene.leading, RequestCode.TERN_SET_REPLICAS, { count: '1' })
        await scene.until(() => scene.broker?.role.isSlave === false)
      }
      assert.equal(await scene.producer.end(true), UNKNOWN_PRODUCER_ID)
      assert.deepEqual(await scene.committed(), [])
    })

  it('is aborted if the slave has lost power', async () => {
    const scene = await Scene.withSlaves(1, SYNC)
    await scene.clock.advance(6000)
    assert.equal(await scene.send('b'), NONE)
    await scene.failOver('lost')
    assert.equal(await scene.producer.end(true), UNKNOWN_PRODUCER_ID)
  })

  it('has no more records from a master that has stopped waiting for the slave', async () => {
    const scene = await Scene.withSlaves(1, SYNC)
    const { producer } = scene
    scene.cutOffNext()
    await scene.restartAsAsync()
    assert.equal(await scene.send('b'), ErrorCode.INVALID_PRODUCER_EPOCH)
    assert.deepEqual(
      [await producer.init(), await producer.add('out', [0]), await scene.send('c')],
      [NONE, NONE, NONE],
    )
    await scene.failOver()
    assert.equal(await producer.end(true), UNKNOWN_PRODUCER_ID)
    assert.equal(await producer.init(), NONE)
    assert.deepEqual(await scene.committed(), [])
  })
})

describe('a strict master whose slave hangs', () => {
  it('reports missing replicas, and whether the batch is stored', async () => {
    const scene = await Scene.withSlaves(1, { ...SYNC, strictReplication: 'true' })
    const plain = new TestProducer(scene.producer.ask, '')
    await plain.init()
    scene.cutOffNext()
    for (const what of ['a batch', 'its repetition'])
      assert.equal(await plain.send('out', 0, ['b']), NOT_ENOUGH_REPLICAS_AFTER_APPEND, what)
    assert.equal(await scene.send('refused'), NOT_ENOUGH_REPLICAS)
    scene.world.network.healAll()
    await scene.until(() => scene.broker?.refusal === undefined)
    assert.deepEqual([await scene.producer.end(true), await plain.send('out', 0, ['b'])], [NONE, NONE])
    assert.deepEqual(await scene.committed(), ['a', 'b'])
  })
})

describe('min.insync.replicas', () => {
  const groups = {
    'an asynchronous slave': () => Scene.withSlaves(1, {}, 2),
    'the third Raft member': () => Scene.withRaft(3),
  }
  for (const [replica, start] of Object.entries(groups))
    it(`lets batches and commits wait for ${replica}`, async () => {
      const scene = await start()
      const plain = new TestProducer(scene.producer.ask, '')
      await plain.init()
      scene.cutOffNext()
      for (const what of ['a batch', 'its repetition'])
        assert.equal(await plain.send('out', 0, ['b']), NOT_ENOUGH_REPLICAS_AFTER_APPEND, what)
      await scene.clock.advance(6000)
      assert.equal(await scene.send('refused'), NOT_ENOUGH_REPLICAS)
      for (const what of ['a commit', 'its repetition'])
        assert.equal(await scene.producer.end(true), COORDINATOR_NOT_AVAILABLE, what)
      scene.world.network.healAll()
      await scene.until(
        () => scene.broker?.confirmations.lacksInSyncReplicas(scene.machines.length) === false,
      )
      assert.deepEqual([await scene.producer.end(true), await plain.send('out', 0, ['b'])], [NONE, NONE])
      assert.deepEqual(await scene.committed(), ['a', 'b'])
    })

  it('asks for no more copies than the group has had replicas', async () => {
    for (const slaveCount of [0, 1])
      assert.equal(await (await Scene.withSlaves(slaveCount, {}, 3)).producer.end(true), NONE)
  })
})

describe('a cluster and its topics', () => {
  const idsAt = async (scene: Scene): Promise<string> => {
    const { clusterId, topics } = await scene.ask(Metadata, { topics: [{ name: 'out' }] })
    return `${clusterId} ${topics[0]?.topicId.toString('base64url')}`
  }

  it('keep their ids at a promoted slave', async () => {
    const scene = await Scene.withSlaves(1, SYNC)
    const ids = await idsAt(scene)
    assert.match(ids, /^[\w-]{22} (?!A{22})[\w-]{22}$/)
    await scene.failOver()
    assert.equal(await idsAt(scene), ids)
  })

  it('show no id that the Raft group has not committed', async () => {
    const scene = await Scene.withRaft(1)
    const create = async (name: string) =>
      (await scene.ask(Metadata, { topics: [{ name }], mayCreate: true })).topics[0]?.errorCode
    assert.equal(await create('kept'), NONE)
    for (const { address } of scene.machines.slice(1))
      scene.world.network.partition(scene.leading.address, address)
    const outcome = await create('lost').catch(String)
    assert.match(String(outcome), /closed/)
  })

  it('keep their ids at the next Raft leader', async () => {
    const scene = await Scene.withRaft(1)
    const ids = await idsAt(scene)
    assert.match(ids, /^[\w-]{22} /)
    scene.machines.shift()?.retire()
    await scene.until(() => scene.machines.some(({ system }) => system?.broker?.role.isSlave === false))
    await scene.clock.advance(1000)
    assert.equal(await idsAt(scene), ids)
  })
})
