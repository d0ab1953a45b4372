import assert from 'node:assert/strict'
import { it, type TestContext } from 'node:test'
import { MqError } from '../../base/errors.ts'
import { ModuleFixture } from '../../modules/test-kit/module-fixture.ts'
import { decodeRegisterBrokerBody } from '../../protocol/body/register-broker-body.ts'
import { encodeTopicRouteData } from '../../protocol/body/topic-route-data.ts'
import type { CommandParts, RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { type DataVersion, decodeDataVersion, isSameVersion } from '../../protocol/model/data-version.ts'
import { type TopicConfig, topicConfig } from '../../protocol/model/topic-config.ts'
import { BrokerRegistration } from './broker-registration.ts'
import { NameClaim } from './name-claim.ts'
import { PART_BYTES } from './topic-upload.ts'

const NAMESRV = '10.0.0.9:9876'
const NAMES = Array.from({ length: 800 }, (_, i) => `${'t'.repeat(100)}-${i}`)

/**
 * Has every rule of RocketMQ's NameServers that can lose topics: it skips a known version (4.9), refuses a
 * new broker with one topic, and deletes missing topics (5, with deleteTopicWithBrokerRegistration).
 */
class StrictNamesrv {
  readonly topics = new Map<string, TopicConfig>()
  readonly sizes: number[] = []
  /** Called before a registration is read, with its number from 1. */
  onPart: (count: number) => void = () => undefined
  isDown = false
  #version: DataVersion | undefined
  #address = ''

  readonly connected = (): undefined => undefined

  restart(): void {
    this.topics.clear()
    this.#version = undefined
  }

  async invoke(_: string, command: Omit<CommandParts, 'opaque'>): Promise<RemotingCommand> {
    if (this.isDown) throw new MqError('connectionLost', 'it is down')
    const empty = { opaque: 0, flag: 1, language: 0, version: 0, remark: undefined }
    return { ...empty, code: 0, extFields: {}, body: Buffer.alloc(0), ...this.#answer(command) }
  }

  #answer({
    code,
    extFields,
    body = Buffer.alloc(0),
  }: Omit<CommandParts, 'opaque'>): Partial<RemotingCommand> {
    if (code === RequestCode.QUERY_DATA_VERSION)
      return { extFields: { changed: String(!this.#has(decodeDataVersion(body))) } }
    if (code === RequestCode.REGISTER_BROKER) return this.#register(body, extFields?.brokerAddr ?? '')
    if (!this.topics.has('broker-a')) return { code: 17 }
    const brokerAddrs = new Map([[0, this.#address]])
    const brokerDatas = [{ cluster: 'C', brokerName: 'broker-a', brokerAddrs, enableActingMaster: false }]
    return {
      body: encodeTopicRouteData({ brokerDatas, queueDatas: [], filterServerTable: new Map() }, 'strict'),
    }
  }

  #register(body: Buffer, address: string): Partial<RemotingCommand> {
    this.onPart(this.sizes.push(body.length))
    const { topics } = decodeRegisterBrokerBody(body, { compressed: false, bodyCrc32: 0, brokerVersion: 0 })
    if (!this.#version && topics.topicConfigTable.size === 1) return { code: 1 }
    if (this.#has(topics.dataVersion)) return {}
    if (topics.topicQueueMappingInfoMap.size === 0) this.topics.clear()
    for (const [name, config] of topics.topicConfigTable) this.topics.set(name, config)
    this.#version = topics.dataVersion
    this.#address = address
    return {}
  }

  #has(version: DataVersion): boolean {
    return this.#version !== undefined && isSameVersion(this.#version, version)
  }
}

function open(t: TestContext, history = { wasAccepted: false }) {
  const test = ModuleFixture.open()
  t.after(() => test.close())
  const { broker, clock } = test
  broker.topics.putAll(NAMES.map((name) => topicConfig(name)))
  const client = new StrictNamesrv()
  const settings = { namesrvAddrs: [NAMESRV], periodMs: 30_000, haServerAddr: '', history }
  const registration = new BrokerRegistration(broker, {
    client,
    claim: new NameClaim(broker, client),
    settings,
  })
  const start = () => clock.advanceUntilSettled(registration.start(), 10_000)
  const assertAll = (): void => {
    assert.deepEqual(client.topics, new Map(broker.topics.all().map(({ name, config }) => [name, config])))
    assert.deepEqual(broker.registrations(), [{ namesrv: NAMESRV, isRegistered: true, error: undefined }])
  }
  return { broker, clock, namesrv: client, registration, start, assertAll }
}

it('a broker registers many topics in small parts, and later only those that change', async (t) => {
  const { assertAll, broker, clock, namesrv, start } = open(t)
  await start()
  assertAll()
  const { length } = namesrv.sizes
  assert.ok(length > 3 && Math.max(...namesrv.sizes) < PART_BYTES * 1.05, namesrv.sizes.join())
  assert.deepEqual([[...namesrv.topics.keys()][0], [...namesrv.topics.keys()].at(-1)], ['broker-a', 'TBW102'])
  broker.topics.put(topicConfig('new'))
  await clock.advance(100_000)
  assertAll()
  assert.equal(namesrv.sizes.length, length + 1)
})

it('topics that change between the parts of a registration arrive as they are last', async (t) => {
  const { assertAll, broker, namesrv, start } = open(t)
  namesrv.onPart = (count) => {
    if (count !== 2) return
    broker.topics.putAll([NAMES[0], NAMES[790], 'new'].map((name = '') => topicConfig(name, { perm: 4 })))
    broker.topics.deleteAll([NAMES[791] ?? ''])
  }
  await start()
  assertAll()
})

it('a broker is not ready after a part, stays ready in an outage, and soon registers all again [sweep]', async (t) => {
  const { assertAll, broker, clock, namesrv, registration, start } = open(t)
  namesrv.onPart = (count) => {
    namesrv.isDown = count === 2
  }
  await start()
  assert.match(registration.problem ?? '', /not registered with any NameServer.*it is down/)
  namesrv.isDown = false
  let lastProblem: string | undefined
  namesrv.onPart = () => {
    lastProblem = registration.problem ?? lastProblem
  }
  await clock.advance(1500)
  assertAll()
  assert.match(lastProblem ?? '', /is registering its topics/)
  assert.equal(registration.problem, undefined)

  namesrv.restart()
  namesrv.isDown = true
  registration.connectionClosed(NAMESRV)
  await clock.advance(5000)
  assert.equal(registration.problem, undefined)
  assert.deepEqual(broker.registrations(), [{ namesrv: NAMESRV, isRegistered: false, error: 'it is down' }])
  namesrv.isDown = false
  broker.topics.putAll([topicConfig('one'), topicConfig('two')])
  await clock.advance(1500)
  assertAll()
})

it('a broker that starts in another role during an outage stays ready', async (t) => {
  const { namesrv, registration, start } = open(t, { wasAccepted: true })
  namesrv.isDown = true
  await start()
  assert.equal(registration.problem, undefined)
})
