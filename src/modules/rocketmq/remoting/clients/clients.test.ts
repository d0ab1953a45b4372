import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import { topicConfig } from '../../../../protocol/model/topic-config.ts'
import { TestGateway } from '../test-kit/test-gateway.ts'

function heartbeat(
  clientID: string,
  groups = ['billing'],
  consumeFromWhere = 'CONSUME_FROM_FIRST_OFFSET',
): Buffer {
  const consumer = {
    consumeType: 'CONSUME_PASSIVELY',
    messageModel: 'CLUSTERING',
    unitMode: false,
    consumeFromWhere,
    subscriptionDataSet: [
      { topic: 'orders', subString: '*', tagsSet: [], codeSet: [], subVersion: 1, expressionType: 'TAG' },
    ],
  }
  return Buffer.from(
    JSON.stringify({
      clientID,
      producerDataSet: [],
      consumerDataSet: groups.map((groupName) => ({ ...consumer, groupName })),
    }),
  )
}

describe('clients at the RocketMQ gateway', () => {
  for (const [what, settings, groups, members] of [
    ['an invalid name', {}, ['a b', 'billing'], ['billing']],
    [
      'too many groups',
      { autoCreatedGroupsMax: 1 },
      ['one', 'two', 'TOOLS_CONSUMER'],
      ['one', 'TOOLS_CONSUMER'],
    ],
    [
      'a broker that creates system groups only',
      { autoCreateSubscriptionGroup: false },
      ['one', 'CID_RMQ_SYS_x'],
      ['CID_RMQ_SYS_x'],
    ],
    [
      'a broker that creates no groups',
      { autoCreateSubscriptionGroup: false, enableCreateSysGroup: false },
      ['CID_RMQ_SYS_x'],
      [],
    ],
  ] as const)
    it(`join the other groups of a heartbeat in spite of ${what}`, async (t) => {
      const gateway = await TestGateway.open({ settings })
      t.after(() => gateway.close())
      const client = await gateway.connect()
      const { response } = await client.ask(RequestCode.HEART_BEAT, {}, { body: heartbeat('c', [...groups]) })
      assert.equal(response?.code, ResponseCode.SUCCESS)
      assert.deepEqual(
        gateway.test.broker.clients.consumerGroups.map(({ name }) => name),
        members,
      )
    })

  it('make the broker look at the disk once for an empty topic, not for each of its queues', async (t) => {
    const gateway = await TestGateway.open()
    t.after(() => gateway.close())
    const { broker, host } = gateway.test
    broker.topics.put(topicConfig('orders', { readQueueNums: 100, writeQueueNums: 100 }))
    const client = await gateway.connect()
    const stats = t.mock.method(host.disk, 'statSync')
    const looks = (): number =>
      stats.mock.calls.filter((call) => call.arguments[0].includes('/orders')).length
    const body = heartbeat('c', ['billing'], 'CONSUME_FROM_LAST_OFFSET')
    assert.equal(
      (await client.ask(RequestCode.HEART_BEAT, {}, { body })).response?.code,
      ResponseCode.SUCCESS,
    )
    assert.equal(looks(), 1)
    const { response } = await client.ask(RequestCode.GET_TOPIC_STATS_INFO, { topic: 'orders' })
    assert.equal(response?.code, ResponseCode.SUCCESS)
    assert.equal(looks(), 1)
  })

  it('are notified when other clients join or leave their group', async (t) => {
    const gateway = await TestGateway.open()
    t.after(() => gateway.close())
    gateway.test.topic('orders')
    const [one, other] = [await gateway.connect(), await gateway.connect()]
    const notifiedGroups = (): (string | undefined)[] =>
      one.pushed
        .filter(({ code }) => code === RequestCode.NOTIFY_CONSUMER_IDS_CHANGED)
        .map(({ extFields }) => extFields.consumerGroup)
    const beat = async (client: typeof one, id: string): Promise<number | undefined> =>
      (await client.ask(RequestCode.HEART_BEAT, {}, { body: heartbeat(id) })).response?.code
    assert.equal(await beat(one, 'c1'), ResponseCode.SUCCESS)
    assert.equal(await beat(other, 'c2'), ResponseCode.SUCCESS)
    await one.pass(300)
    const joined = notifiedGroups().length
    assert.ok(joined > 0)
    const list = await one.ask(RequestCode.GET_CONSUMER_LIST_BY_GROUP, { consumerGroup: 'billing' })
    assert.equal(list.response?.body.toString(), '{"consumerIdList":["c1","c2"]}')
    const gone = { clientID: 'c2', consumerGroup: 'billing' }
    assert.equal((await other.ask(RequestCode.UNREGISTER_CLIENT, gone)).response?.code, ResponseCode.SUCCESS)
    await one.pass(300)
    assert.deepEqual(
      notifiedGroups(),
      Array.from({ length: joined + 1 }, () => 'billing'),
    )
  })
})
