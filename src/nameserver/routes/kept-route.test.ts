import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MemoryDisk } from '../../base/host/simulated/memory-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import type { Peer } from '../../base/peer.ts'
import { encodeRegisterBrokerBody } from '../../protocol/body/register-broker-body.ts'
import { decodeTopicList } from '../../protocol/body/topic-list.ts'
import { decodeTopicRouteData, type TopicRouteData } from '../../protocol/body/topic-route-data.ts'
import { OWN_ROUTE_FIELDS as OWN } from '../../protocol/frame/group-state.ts'
import { Language } from '../../protocol/frame/language.ts'
import { type HandlersByCode, Request, type Response } from '../../protocol/frame/request.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { DATA_VERSION_ZERO } from '../../protocol/model/data-version.ts'
import { isReadable, isWritable } from '../../protocol/model/permission.ts'
import { topicConfig } from '../../protocol/model/topic-config.ts'
import { NameServer } from '../name-server.ts'
import { UNREACHABLE_ADDRESS } from './kept-route.ts'

type Fields = Readonly<Record<string, string>>

const SHARD = { keepsQueues: 'true' }
const LED = { ...SHARD, hasLeader: 'true' }
const LEADERLESS = { ...SHARD, hasLeader: 'false' }
const KEPT_PATH = '/store/namesrv/keptQueues.json'

/** A NameServer in virtual time. The member `a1` is the process with id 1 of the group `a`, and its address. */
class Trial {
  readonly clock = new VirtualClock(0)
  readonly disk = new MemoryDisk({ clock: this.clock })
  readonly warnings: string[] = []
  server = this.#open()
  #handlers: HandlersByCode = this.server.handlers()
  #counter = 0

  async restart(awayMs = 0): Promise<void> {
    await this.clock.advanceUntilSettled(this.server.stop(), 1000)
    await this.clock.advance(awayMs)
    this.server = this.#open()
    this.#handlers = this.server.handlers()
  }

  async ask(code: number, extFields: Fields, more: { body?: Buffer; peer?: Peer; language?: number } = {}) {
    const { body = Buffer.alloc(0), language = Language.JAVA, peer = { id: 0, address: 'client:1' } } = more
    const command = { code, language, version: 479, opaque: 1, flag: 0, remark: undefined, extFields, body }
    return (this.#handlers[code] ?? assert.fail())(new Request(command, peer)) as Promise<Response>
  }

  async register(member: string, state: Fields, { topics = ['T'], perm = 6, isPart = false } = {}) {
    const all = [member.charAt(0), '%RETRY%g', ...topics]
    const table = {
      topicConfigTable: new Map(
        all.map((name) => [name, topicConfig(name, { readQueueNums: 2, writeQueueNums: 2, perm })]),
      ),
      dataVersion: { counter: ++this.#counter * (isPart ? -1 : 1), stateVersion: 0, timestamp: 0 },
      mappingDataVersion: DATA_VERSION_ZERO,
      topicQueueMappingInfoMap: new Map(),
      topicQueueMappingDetailMap: new Map(),
    }
    const body = encodeRegisterBrokerBody({ topics: table, filterServerList: [] }, false)
    const fields = { ...identityOf(member), haServerAddr: '', enableActingMaster: 'false', ...state }
    await this.ask(RequestCode.REGISTER_BROKER, fields, { body, peer: peerOf(member) })
  }

  /** Lets time pass, in which these members send their heartbeats. */
  async pass(seconds: number, states: Readonly<Record<string, Fields>> = {}): Promise<void> {
    for (let left = seconds; left > 0; left--) {
      await this.clock.advance(1000)
      for (const [member, state] of Object.entries(states))
        await this.ask(RequestCode.BROKER_HEARTBEAT, { ...identityOf(member), ...state })
    }
  }

  kill(...members: string[]): void {
    for (const member of members) this.server.connectionClosed(peerOf(member).id)
  }

  async route(fields: Fields = {}, more: Parameters<Trial['ask']>[2] = {}): Promise<TopicRouteData> {
    const { body, remark } = await this.ask(
      RequestCode.GET_ROUTEINFO_BY_TOPIC,
      { topic: 'T', ...fields },
      more,
    )
    return decodeTopicRouteData(body ?? assert.fail(remark))
  }

  /** The masters of the queues that an official producer hashes over, in the order of the route. */
  async masters(topic = 'T'): Promise<string[]> {
    const { brokerDatas, queueDatas } = await this.route({ topic })
    return queueDatas.flatMap(({ brokerName, perm }) => {
      const master = brokerDatas.find((each) => each.brokerName === brokerName)?.brokerAddrs.get(0)
      return master !== undefined && isWritable(perm) ? master.replace(':10911', '') : []
    })
  }

  #open(): NameServer {
    const nothing = (): void => undefined
    const warn = (_: object, text: string): void => void this.warnings.push(text)
    const host = {
      clock: this.clock,
      disk: this.disk,
      log: { debug: nothing, info: nothing, warn, error: warn },
    }
    return new NameServer({
      host,
      kvConfigPath: '/kv.json',
      keptPath: KEPT_PATH,
      mayChangeConfig: () => true,
    })
  }
}

function identityOf(member: string): Fields {
  return {
    clusterName: 'C',
    brokerName: member.charAt(0),
    brokerId: member.charAt(1),
    brokerAddr: `${member}:10911`,
  }
}

function peerOf(member: string): Peer {
  return { id: Number.parseInt(member, 16), address: `${member}:40000` }
}

async function trialOf(states: Readonly<Record<string, Fields>>): Promise<Trial> {
  const trial = new Trial()
  for (const [member, state] of Object.entries(states)) await trial.register(member, state)
  return trial
}

describe('the route of a topic whose group has no leader', () => {
  it('has a follower as master during an election, and then an invalid address', async () => {
    const trial = await trialOf({ b0: LED, a0: LED, a1: LED, a2: LED })
    assert.deepEqual(await trial.masters(), ['a0', 'b0'])
    assert.equal((await trial.route(OWN)).orderTopicConf, undefined)
    trial.kill('a0', 'a2')
    await trial.pass(2, { a1: LEADERLESS, b0: LED })
    assert.deepEqual(await trial.masters(), ['a1', 'b0'])
    await trial.pass(4, { a1: LEADERLESS, b0: LED })
    assert.deepEqual(await trial.masters(), [UNREACHABLE_ADDRESS, 'b0'])
    const { brokerDatas, orderTopicConf } = await trial.route(OWN)
    assert.equal(orderTopicConf, 'a:2;b:2')
    assert.deepEqual(
      brokerDatas.map(({ brokerAddrs }) => [...brokerAddrs.keys()]),
      [[0], [1]],
    )
  })

  it('has the follower that reaches a leader from which this NameServer gets no heartbeats', async () => {
    const trial = await trialOf({ a0: LED, a1: LED, a2: LED, b0: LED })
    await trial.pass(6, { a1: LEADERLESS, a2: LED, b0: LED })
    assert.deepEqual(await trial.masters(), ['a2', 'b0'])
  })

  it('has no master of a group that hangs, also for the own client, while another group works', async () => {
    const trial = await trialOf({ a0: LED, a1: LED, b0: LED })
    const masters = async () =>
      (await trial.route(OWN)).brokerDatas.map(({ brokerAddrs }) => brokerAddrs.has(0))
    await trial.pass(6, { b0: LED })
    assert.deepEqual([await masters(), (await trial.route(OWN)).orderTopicConf], [[false, true], 'a:2;b:2'])
    await trial.pass(6)
    assert.deepEqual(await masters(), [true, true])
  })

  it('keeps a silent master for the own client if it is the last member, or this is the only NameServer', async () => {
    const only = { ...LED, hasOneNamesrv: 'true' }
    for (const [silent, state] of [
      [{ a0: LED }, LED],
      [{ a0: only, a1: only }, only],
    ] as const) {
      const trial = await trialOf({ ...silent, b0: state })
      await trial.pass(6, { b0: state })
      assert.ok((await trial.route(OWN)).brokerDatas.every(({ brokerAddrs }) => brokerAddrs.has(0)))
    }
  })

  it('keeps the queues of members of 0.12.0, which send no such heartbeats', async () => {
    const trial = await trialOf({ a0: { raftGroup: 'x' }, a1: { raftGroup: 'x' }, b0: { raftGroup: 'y' } })
    await trial.pass(20)
    assert.deepEqual(await trial.masters(), ['a0', 'b0'])
    trial.kill('a0')
    assert.deepEqual([await trial.masters(), trial.server.isIsolated], [['a1', 'b0'], false])
  })

  it('keeps a group that is down only for producers', async () => {
    const trial = await trialOf({ a0: SHARD, b0: SHARD })
    trial.kill('a0')
    assert.deepEqual(await trial.masters(), [UNREACHABLE_ADDRESS, 'b0'])
    assert.deepEqual(
      (await trial.route()).queueDatas.map(({ perm }) => isReadable(perm)),
      [false, true],
    )
    assert.deepEqual(await trial.masters('%RETRY%g'), ['b0'])
    const { body } = await trial.ask(RequestCode.GET_ALL_TOPIC_LIST_FROM_NAMESERVER, {})
    assert.deepEqual([...decodeTopicList(body as Buffer).topics].sort(), ['%RETRY%g', 'T', 'b'])
    const consumer = { peer: { id: 7, address: 'consumer:1' } }
    await trial.route({ topic: '%RETRY%g' }, consumer)
    for (const { brokerDatas, orderTopicConf } of [await trial.route({}, consumer), await trial.route(OWN)])
      assert.deepEqual([brokerDatas.map(({ brokerName }) => brokerName), orderTopicConf], [['b'], 'a:2;b:2'])
    trial.kill('b0')
    await assert.rejects(trial.route(), /No topic route info/)
  })

  it('leaves out a plain broker, and a master that has had a slave', async () => {
    const trial = await trialOf({ a0: {}, b0: SHARD, c0: SHARD, c1: {} })
    trial.kill('c1')
    await trial.pass(1, { c0: SHARD })
    trial.kill('a0', 'c0')
    assert.deepEqual([await trial.masters(), (await trial.route(OWN)).orderTopicConf], [['b0'], undefined])
  })

  it('leaves out a group that was drained, wiped or removed from its catalogue', async () => {
    const joined = { ...SHARD, catalogue: 'shop' }
    const trial = await trialOf({ a0: joined, b0: joined, c0: joined, d0: joined, e0: SHARD })
    await trial.register('b0', joined, { perm: 4 })
    trial.kill('b0', 'c0', 'd0', 'e0')
    assert.deepEqual(await trial.masters(), [
      'a0',
      UNREACHABLE_ADDRESS,
      UNREACHABLE_ADDRESS,
      UNREACHABLE_ADDRESS,
    ])
    await trial.ask(RequestCode.WIPE_WRITE_PERM_OF_BROKER, { brokerName: 'c' })
    await trial.pass(1, { a0: { ...joined, groups: 'a b c' } })
    assert.equal((await trial.route(OWN)).orderTopicConf, 'a:2;e:2')
  })

  it('leaves out a group of 0.12.0 that is down and that the keeper does not list', async () => {
    const keeper = { ...SHARD, catalogue: 'shop', groups: 'a b' }
    const old = { raftGroup: 'x' }
    const trial = await trialOf({ a0: { ...SHARD, catalogue: 'shop' }, b0: old, c0: old, d0: SHARD })
    await trial.restart()
    await trial.register('a0', keeper)
    await trial.pass(3, { a0: keeper })
    assert.equal((await trial.route(OWN)).orderTopicConf, 'a:2;b:2;d:2')
    const { extFields } = await trial.ask(RequestCode.GET_BROKER_CLUSTER_INFO, {})
    assert.deepEqual(extFields, { downGroups: 'b d' })
  })

  it('has no queues of a group that is down for the client of 0.12.0', async () => {
    const trial = await trialOf({ a0: SHARD, b0: SHARD })
    trial.kill('a0')
    const { orderTopicConf, queueDatas } = await trial.route({ acceptStandardJsonOnly: 'true' })
    assert.deepEqual([orderTopicConf, queueDatas.map(({ brokerName }) => brokerName)], [undefined, ['b']])
  })

  it('keeps the former topics of a returning group until it has registered all of its own', async () => {
    const trial = await trialOf({ a0: SHARD, b0: SHARD })
    trial.kill('a0')
    await trial.register('a0', SHARD, { topics: [], isPart: true })
    assert.deepEqual(await trial.masters(), ['a0', 'b0'])
    await trial.register('a0', SHARD, { topics: [] })
    assert.deepEqual(await trial.masters(), ['b0'])
  })

  it('loses a group that is down with the deletion of the topic', async () => {
    const trial = await trialOf({ a0: SHARD, b0: SHARD })
    trial.kill('a0')
    await trial.ask(RequestCode.DELETE_TOPIC_IN_NAMESRV, { topic: 'T', clusterName: 'C' })
    await trial.register('b0', SHARD)
    assert.deepEqual(await trial.masters(), ['b0'])
  })
})

describe('a NameServer that has restarted', () => {
  it('responds when all groups are back, and keeps one that is not', async () => {
    const trial = await trialOf({ a0: SHARD, b0: SHARD })
    await trial.restart()
    await trial.register('b0', SHARD)
    const early = trial.masters()
    await trial.pass(1)
    await trial.register('a0', SHARD)
    assert.deepEqual(await trial.clock.advanceUntilSettled(early, 100), ['a0', 'b0'])
    for (let count = 0; count < 2; count++) {
      await trial.restart()
      await trial.register('b0', SHARD)
      assert.deepEqual(await trial.clock.advanceUntilSettled(trial.masters(), 2900), [
        UNREACHABLE_ADDRESS,
        'b0',
      ])
    }
  })

  it('keeps a group through a long outage of both', async () => {
    const trial = await trialOf({ a0: SHARD, b0: SHARD })
    trial.kill('a0')
    await trial.restart(3_600_000)
    await trial.register('b0', SHARD)
    await trial.pass(700, { b0: SHARD })
    assert.deepEqual(await trial.masters(), [UNREACHABLE_ADDRESS, 'b0'])
  })

  it('waits for the other groups without its file, if a running broker returns', async () => {
    const trial = await trialOf({ b0: { ...SHARD, wasRegistered: 'true' } })
    const early = trial.masters()
    await trial.pass(2)
    await trial.register('a0', SHARD)
    assert.deepEqual(await trial.clock.advanceUntilSettled(early, 900), ['a0', 'b0'])
  })
})

describe('a NameServer whose Raft groups have no leader', () => {
  it('gives the routes of a plain broker, or of a shard, while that is registered', async () => {
    for (const state of [{}, SHARD]) {
      const trial = await trialOf({ a0: LED, a1: LED, b0: state })
      await trial.pass(6, { a1: LEADERLESS })
      assert.equal(trial.server.isIsolated, false)
      assert.deepEqual(await trial.masters(), [UNREACHABLE_ADDRESS, 'b0'])
      await trial.clock.advanceUntilSettled(trial.route({}, { language: Language.GO }), 100)
      trial.kill('b0')
      await trial.pass(1, { a1: LEADERLESS })
      assert.equal(trial.server.isIsolated, true)
    }
  })

  it('keeps its clients and names silent masters, if it is the only one', async () => {
    const trial = await trialOf({ a0: { ...LED, hasOneNamesrv: 'true' }, b0: SHARD })
    trial.kill('b0')
    await trial.pass(6)
    assert.deepEqual([await trial.masters(), trial.server.isIsolated], [['a0', UNREACHABLE_ADDRESS], false])
  })
})

describe('an isolated NameServer', () => {
  it('reports its isolation, names no master, and lets the Go client time out', async () => {
    const trial = await trialOf({ a0: LED, a1: LED, b0: LED, b1: LED })
    await trial.pass(6, { a1: LEADERLESS, b1: LEADERLESS })
    assert.deepEqual(await trial.masters(), [])
    const { extFields } = await trial.ask(RequestCode.GET_BROKER_CLUSTER_INFO, {})
    assert.deepEqual(extFields, { isolated: 'true' })
    const ofGo = trial.route({}, { language: Language.GO })
    await trial.pass(3, { a1: LEADERLESS, b1: LEADERLESS })
    await trial.pass(1, { a1: LED, b1: LED })
    const { brokerDatas } = await trial.clock.advanceUntilSettled(ofGo, 100)
    assert.deepEqual(
      brokerDatas.map(({ brokerAddrs }) => brokerAddrs.get(0)),
      ['a1:10911', 'b1:10911'],
    )
  })
})
