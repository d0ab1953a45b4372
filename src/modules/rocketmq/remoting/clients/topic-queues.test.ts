import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MqError } from '../../../../base/errors.ts'
import { PlacementCache } from '../../../../cluster/placements.ts'
import { encodeTopicRouteData } from '../../../../protocol/body/topic-route-data.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { readableQueuesOf } from './topic-queues.ts'

const ROUTE = encodeTopicRouteData(
  {
    brokerDatas: [],
    queueDatas: ['broker-a', 'broker-b'].map((brokerName) => ({
      brokerName,
      readQueueNums: 2,
      writeQueueNums: 2,
      perm: 6,
      topicSysFlag: 0,
    })),
    filterServerTable: new Map(),
  },
  'strict',
)

const ANSWER = {
  code: 0,
  opaque: 0,
  flag: 1,
  language: 0,
  version: 0,
  extFields: {},
  body: ROUTE,
  remark: undefined,
}

describe('readableQueuesOf', () => {
  it('uses the last known routes while no NameServer responds', async (t) => {
    const test = ModuleFixture.open()
    t.after(() => test.close())
    let isUp = true
    const placements = new PlacementCache(
      test.host,
      {
        invoke: async () => {
          if (isUp) return ANSWER
          throw new MqError('timeout', 'no answer')
        },
      },
      ['127.0.0.1:9876'],
    )
    const count = async (): Promise<number | undefined> =>
      (await readableQueuesOf(test.broker, placements, 'orders'))?.length
    assert.equal(await count(), 2)
    isUp = false
    for (let round = 0; round < 3; round++) {
      await test.clock.advance(30_000)
      assert.equal(await count(), 2)
    }
  })

  it('does not wait for a NameServer that does not respond', async (t) => {
    const test = ModuleFixture.open()
    t.after(() => test.close())
    const placements = new PlacementCache(
      test.host,
      {
        invoke: (address) =>
          address === '10.0.0.2:9876' ? Promise.resolve(ANSWER) : new Promise(() => undefined),
      },
      ['10.0.0.1:9876', '10.0.0.2:9876'],
    )
    assert.equal(
      (await test.clock.advanceUntilSettled(readableQueuesOf(test.broker, placements, 'orders'), 500))
        ?.length,
      2,
    )
  })

  it('requests a topic from the NameServers at most twice a minute, and reads its own queues from its table', async (t) => {
    const test = ModuleFixture.open()
    t.after(() => test.close())
    test.topic('orders', 1)
    let askedCount = 0
    const invoke = async (): Promise<typeof ANSWER> => {
      askedCount++
      return ANSWER
    }
    let placements = new PlacementCache(test.host, { invoke }, [])
    const names = async (): Promise<string[]> =>
      ((await readableQueuesOf(test.broker, placements, 'orders')) ?? []).map(
        ({ brokerName, queueId }) => `${brokerName}/${queueId}`,
      )
    assert.deepEqual(await names(), ['broker-a/0'], 'without NameServers there is only this broker')
    placements = new PlacementCache(test.host, { invoke }, ['127.0.0.1:9876'])
    const all = ['broker-b/0', 'broker-b/1', 'broker-a/0']
    assert.deepEqual(await Promise.all([names(), names()]), [all, all])
    test.topic('orders', 2)
    assert.deepEqual(await names(), [...all, 'broker-a/1'])
    assert.equal(askedCount, 1)
    await test.clock.advance(30_000)
    await names()
    assert.equal(askedCount, 2)
  })
})
