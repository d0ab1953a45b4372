import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { runToEnd } from '../../../base/steps.ts'
import { GroupAdmin } from '../../../modules/rocketmq/model/admin/group-admin.ts'
import { rocketmqModel } from '../../../modules/rocketmq/model/rocketmq-model.ts'
import { TestPops } from '../../../modules/rocketmq/test-kit/test-pops.ts'
import { ModuleFixture } from '../../../modules/test-kit/module-fixture.ts'
import { subscriptionGroupConfig } from '../../../protocol/model/subscription-group-config.ts'
import { topicConfig } from '../../../protocol/model/topic-config.ts'
import { TEST_POP_SETTINGS } from '../../test-kit/broker-fixture.ts'
import { IncomingMessage } from './incoming-message.ts'

/** Opens a broker with a topic of four priorities, and sends ten messages of each. */
async function setUp(t: TestContext, priorityOrderAsc = true): Promise<ModuleFixture> {
  const test = ModuleFixture.open({ settings: { pop: { ...TEST_POP_SETTINGS, priorityOrderAsc } } })
  t.after(() => test.close())
  const attributes = new Map([['message.type', 'PRIORITY']])
  test.broker.topics.put(topicConfig('orders', { readQueueNums: 4, writeQueueNums: 4, attributes }))
  for (let index = 0; index < 40; index++) {
    const body = String(index % 4)
    await test.send({ topic: 'orders', body, properties: { _SYS_MSG_PRIORITY_: body } })
  }
  return test
}

async function popAll(test: ModuleFixture): Promise<string> {
  const pops = new TestPops(test, { countMax: 1, invisibleMs: 600_000 })
  let bodies = ''
  for (let index = 0; index < 40; index++) bodies += (await pops.bodies()).join('')
  return bodies
}

const inOrder = (digits: string): string => [...digits].map((digit) => digit.repeat(10)).join('')

describe('priority messages', () => {
  it('go to the queue of their priority, unless they have another type', async (t) => {
    const test = await setUp(t)
    test.topic('plain', 4)
    const send = (body: string, more = {}): Promise<number> =>
      test.send({ topic: 'plain', queueId: 1, body, properties: { _SYS_MSG_PRIORITY_: body, ...more } })
    for (const priority of ['0', '9', '-1', 'high']) await send(priority)
    await send('2', { __SHARDINGKEY: 'k' })
    const queues = await Promise.all([0, 1, 2, 3].map((queueId) => test.bodies('plain', queueId)))
    assert.deepEqual(queues, [['0'], ['-1', 'high', '2'], [], ['9']])
    assert.equal((await test.messages('plain', 1))[2]?.properties.has('_SYS_MSG_PRIORITY_'), false)
  })

  it('stay in the queue of a static topic', async (t) => {
    const test = await setUp(t)
    const message = Object.assign(new IncomingMessage(), {
      topic: test.topic('fixed'),
      queueId: 1,
      isQueueFixed: true,
      body: Buffer.from('m'),
      bodyEnd: 1,
    })
    test.broker
      .feature(rocketmqModel)
      .sends.sendFilled(message, Buffer.from('_SYS_MSG_PRIORITY_\u00013'), undefined)
    await test.clock.settle()
    assert.deepEqual(await test.bodies('fixed', 1), ['m'])
  })

  it('are popped from the highest number down, or up if priorityOrderAsc is off', async (t) => {
    assert.equal(await popAll(await setUp(t)), inOrder('3210'))
    assert.equal(await popAll(await setUp(t, false)), inOrder('0123'))
  })

  it('are popped like others by a group with priority.factor 0', async (t) => {
    const test = await setUp(t)
    const put = (factor: string): void =>
      void runToEnd(
        new GroupAdmin(test.broker).putting([
          subscriptionGroupConfig('billing', { attributes: new Map([['+priority.factor', factor]]) }),
        ]),
      )
    assert.throws(() => put('101'), /priority.factor must be an integer from 0 to 100/)
    put('0')
    assert.equal(new Set((await popAll(test)).slice(0, 25)).size, 4)
  })
})
