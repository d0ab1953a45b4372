import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MqError } from '../../base/errors.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { encodeRegisterBrokerBody } from '../../protocol/body/register-broker-body.ts'
import { bodyCrc } from '../../protocol/bytes/crc32.ts'
import { Request, type Response } from '../../protocol/frame/request.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { DATA_VERSION_ZERO } from '../../protocol/model/data-version.ts'
import { topicConfig } from '../../protocol/model/topic-config.ts'
import { brokerHandlers } from './broker-handlers.ts'
import { DirectRoutes } from './direct-routes.ts'
import { RouteTable } from './route-table.ts'

interface Registering {
  readonly brokerId?: number
  readonly formerHolder?: string
  /** Increased by controllers. */
  readonly stateVersion?: number
  /** Default: one connection per address. */
  readonly peerId?: number
}

/** A NameServer's table, and the brokers that respond to it. */
class Trial {
  readonly routes = new RouteTable()
  readonly alive = new Set<number>()
  readonly asked: string[] = []
  readonly warnings: string[] = []
  readonly #register = brokerHandlers({
    holderOf: () => undefined,
    direct: new DirectRoutes({ membersOf: () => [], directPort: 0 }),
    routes: this.routes,
    clock: new VirtualClock(0),
    orderTopicConfs: () => undefined,
    log: {
      debug: () => undefined,
      info: () => undefined,
      error: () => undefined,
      warn: (_: object, text: string) => this.warnings.push(text),
    },
    sendToPeer: async (peerId, { extFields }) => {
      this.asked.push(`${peerId} of ${extFields.brokerAddr}`)
      if (!this.alive.has(peerId)) throw new MqError('timeout', 'no response')
    },
  })[RequestCode.REGISTER_BROKER]

  /** Registers a broker at `10.0.0.<host>`. */
  async register(host: number, how: Registering = {}): Promise<Response | undefined> {
    const { brokerId = 0, formerHolder, peerId = host, stateVersion = 0 } = how
    const topics = ['orders', 'broker-a'].map((name) => [name, topicConfig(name, {})] as const)
    const body = encodeRegisterBrokerBody(
      {
        filterServerList: [],
        topics: {
          topicConfigTable: new Map(topics),
          dataVersion: { counter: 1, stateVersion, timestamp: host },
          mappingDataVersion: DATA_VERSION_ZERO,
          topicQueueMappingInfoMap: new Map(),
          topicQueueMappingDetailMap: new Map(),
        },
      },
      false,
    )
    const extFields = {
      brokerName: 'broker-a',
      clusterName: 'C',
      haServerAddr: '',
      ...(formerHolder !== undefined && { formerHolder }),
      compressed: 'false',
      brokerAddr: `10.0.0.${host}:10911`,
      brokerId: String(brokerId),
      bodyCrc32: String(bodyCrc(body)),
    }
    const code = RequestCode.REGISTER_BROKER
    const command = {
      code,
      language: 0,
      version: 479,
      opaque: 1,
      flag: 0,
      remark: undefined,
      extFields,
      body,
    }
    return this.#register?.(new Request(command, { id: peerId, address: `10.0.0.${host}:40000` }))
  }

  get addresses(): Record<string, string> {
    return Object.fromEntries(this.routes.memberGroup('C', 'broker-a').brokerAddrs)
  }
}

describe('a broker whose name belongs to another address', () => {
  it('is refused while the other one responds, and gets its address', async () => {
    const trial = new Trial()
    trial.alive.add(1)
    await trial.register(1)
    for (let round = 0; round < 3; round++) {
      const reply = await trial.register(2)
      assert.equal(reply?.code, 1)
      assert.deepEqual(reply?.extFields, { heldBy: '10.0.0.1:10911' })
      assert.match(reply?.remark ?? '', /belongs to the broker at 10\.0\.0\.1:10911/)
    }
    assert.deepEqual(trial.addresses, { 0: '10.0.0.1:10911' })
    assert.equal(trial.asked[0], '1 of 10.0.0.2:10911')
    assert.equal(trial.warnings.length, 1, 'only the first refusal is logged')
  })

  it('does not get the name while the other one restarts, but after its own restart', async () => {
    const trial = new Trial()
    trial.alive.add(1)
    await trial.register(1)
    await trial.register(2)
    trial.alive.delete(1)
    // the other one first does not respond, then its connection is closed
    assert.deepEqual((await trial.register(2))?.extFields, { heldBy: '10.0.0.1:10911' })
    trial.routes.connectionClosed(1)
    assert.deepEqual((await trial.register(2))?.extFields, { heldBy: '10.0.0.1:10911' })
    assert.equal(trial.warnings.length, 1)
    assert.deepEqual(trial.addresses, {})
    // the other one registers again with another address
    await trial.register(3)
    assert.deepEqual(trial.addresses, { 0: '10.0.0.3:10911' })
    trial.routes.connectionClosed(3)
    trial.routes.connectionClosed(2)
    assert.equal((await trial.register(2))?.code, undefined)
    assert.deepEqual(trial.addresses, { 0: '10.0.0.2:10911' })
  })

  it('gets the name when the other one has become a slave', async () => {
    const trial = new Trial()
    trial.alive.add(1)
    await trial.register(1)
    await trial.register(2)
    await trial.register(1, { brokerId: 1 })
    assert.equal((await trial.register(2))?.code, undefined)
    assert.deepEqual(trial.addresses, { 0: '10.0.0.2:10911', 1: '10.0.0.1:10911' })
  })

  it('gets the name when it reports that the other one does not need it any more', async () => {
    const trial = new Trial()
    trial.alive.add(1)
    await trial.register(1)
    await trial.register(2)
    trial.routes.unregister([{ brokerName: 'broker-a', address: '10.0.0.1:10911' }])
    assert.equal((await trial.register(2))?.code, 1)
    assert.equal((await trial.register(2, { formerHolder: '10.0.0.1:10911' }))?.code, undefined)
    assert.deepEqual(trial.addresses, { 0: '10.0.0.2:10911' })
  })

  it('replaces a broker that does not respond, as after a restart with another address', async () => {
    const trial = new Trial()
    await trial.register(1)
    assert.equal((await trial.register(2))?.code, undefined)
    assert.deepEqual(trial.addresses, { 0: '10.0.0.2:10911' })
  })

  it('is refused if another running broker has registered first', async () => {
    const trial = new Trial()
    for (const host of [2, 3]) trial.alive.add(host)
    await trial.register(1)
    const replies = await Promise.all([trial.register(2), trial.register(3)])
    assert.deepEqual(
      replies.map((reply) => reply?.extFields?.heldBy),
      [undefined, '10.0.0.2:10911'],
    )
    assert.deepEqual(trial.addresses, { 0: '10.0.0.2:10911' })
  })

  it('is accepted without a check if a controller has decided, or if a replica becomes master', async () => {
    const trial = new Trial()
    for (const host of [1, 2, 3]) trial.alive.add(host)
    await trial.register(1)
    await trial.register(2, { brokerId: 1 })
    assert.deepEqual(trial.addresses, { 0: '10.0.0.1:10911', 1: '10.0.0.2:10911' })
    await trial.register(2, { brokerId: 0 })
    assert.deepEqual(trial.addresses, { 0: '10.0.0.2:10911' })
    await trial.register(3, { stateVersion: 2 })
    assert.deepEqual(trial.addresses, { 0: '10.0.0.3:10911' })
    assert.deepEqual(trial.asked, [])
  })

  it('is accepted if it is the same process with a new address', async () => {
    const trial = new Trial()
    trial.alive.add(1)
    await trial.register(1)
    await trial.register(2, { peerId: 1 })
    assert.deepEqual(trial.addresses, { 0: '10.0.0.2:10911' })
  })
})
