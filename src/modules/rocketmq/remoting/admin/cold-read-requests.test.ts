import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { TEST_COLD_SETTINGS, testHost } from '../../../../broker/test-kit/broker-fixture.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { DATA_VERSION_ZERO } from '../../../../protocol/model/data-version.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { PLAIN_PULL } from '../../model/pull/message-puller.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import { ask, bodyOf } from '../test-kit/test-request.ts'
import { coldReadHandlers } from './cold-read-requests.ts'

/** Opens a broker with 40 messages, of which only the last few are not cold. */
async function setUp(t: TestContext) {
  const host = testHost()
  const cold = {
    ...TEST_COLD_SETTINGS,
    coldDataFlowControlEnable: true,
    accessMessageInMemoryHotRatio: (100 * 1000) / host.memoryBytes,
    dataReadAheadEnable: 'true',
  }
  const test = ModuleFixture.open({ settings: { cold }, host })
  t.after(() => test.close())
  test.topic('orders', 1)
  for (let index = 0; index < 40; index++) await test.send({ topic: 'orders' })
  const family = coldReadHandlers(test.broker, {
    version: DATA_VERSION_ZERO,
    properties: () => ({}),
    change: (texts) => {
      Object.assign(cold, Object.fromEntries(texts))
      return []
    },
    checkQuotas: () => undefined,
    mayChange: ({ address }) => address.startsWith('127.'),
  })
  const counts: (number | string)[] = []
  const pull = (group: string, queueOffset: number): void => {
    const peer = { id: 1, address: '10.0.0.1:1', isClosed: false, onWaitStart() {}, onWaitEnd() {} }
    const place = { topic: 'orders', queueId: 0, queueOffset, countMax: 2, bytesMax: 1e6 }
    const filter = { hasSubscription: true, subscription: '*', expressionType: 'TAG' }
    test.broker
      .feature(rocketmqModel)
      .pulls.pull({ ...PLAIN_PULL, ...place, ...filter, connectionId: 1, group }, 0, {
        peer,
        permit: undefined,
        pulled: (_pull, _status, { count }) => counts.push(count),
        failed: ({ kind }) => counts.push(kind),
      })
  }
  const limit = (body: string): Promise<unknown> =>
    ask(family, RequestCode.UPDATE_COLD_DATA_FLOW_CTR_CONFIG, { body })
  const info = async () =>
    JSON.parse(bodyOf(await ask(family, RequestCode.GET_COLD_DATA_FLOW_CTR_INFO)).toString())
  return { cold, counts, family, info, limit, pull, test }
}

describe('the control of cold reads', () => {
  it('refuses old messages to a push consumer beyond its limit, until the next period', async (t) => {
    const { counts, family, info, limit, pull, test } = await setUp(t)
    test.consume('push', ['orders'])
    await limit('push=100\nTOOLS_CONSUMER=0')
    pull('push', 0)
    assert.throws(() => pull('push', 2), { kind: 'busy' })
    const { configTable, globalAcc, runtimeTable } = await info()
    assert.deepEqual(configTable, { push: 100, TOOLS_CONSUMER: 0 })
    assert.ok(globalAcc > 100 && runtimeTable.push.coldAcc === globalAcc)
    pull('push', 38)
    for (const group of ['other', 'other', 'TOOLS_CONSUMER', 'TOOLS_CONSUMER']) pull(group, 0)
    await test.clock.advance(5000)
    pull('push', 2)
    await ask(family, RequestCode.REMOVE_COLD_DATA_FLOW_CTR_CONFIG, { body: 'push' })
    pull('push', 4)
    assert.deepEqual(counts, Array(8).fill(2))
    await test.clock.advance(70_000)
    assert.deepEqual((await info()).runtimeTable, {})
  })

  it('gives a pull consumer one message after three seconds if all groups have read too much, and only while it is on', async (t) => {
    const { cold, counts, pull, test } = await setUp(t)
    cold.globalColdReadThreshold = 1
    pull('lite', 0)
    pull('lite', 2)
    cold.coldDataFlowControlEnable = false
    pull('lite', 2)
    await test.clock.advance(2900)
    assert.deepEqual(counts, [2, 2])
    await test.clock.advance(100)
    assert.deepEqual(counts, [2, 2, 1])
  })

  it('switches reading ahead, and refuses invalid and foreign changes', async (t) => {
    const { cold, family, limit } = await setUp(t)
    const mode = (READ_AHEAD_MODE: string, address = '127.0.0.1:1'): Promise<unknown> =>
      ask(family, RequestCode.SET_COMMITLOG_READ_MODE, {
        fields: { READ_AHEAD_MODE },
        peer: { id: 1, address },
      })
    await mode('1')
    await assert.rejects(mode('2'), { kind: 'invalidParameter' })
    await assert.rejects(mode('0', '10.0.0.9:1'), { kind: 'noPermission' })
    for (const body of ['g=1\nh=-1', 'g=1;h:2', 'a;b=1', 'g='])
      await assert.rejects(limit(body), { kind: 'badSetting' })
    assert.deepEqual([cold.dataReadAheadEnable, cold.coldReadThresholds], ['false', ''])
  })
})
