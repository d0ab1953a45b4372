import assert from 'node:assert/strict'
import { it } from 'node:test'
import { TestBacklog } from '../../../broker/test-kit/test-backlog.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import { QUEUES_TOPIC } from '../../../protocol/model/names.ts'
import { TestGateway } from './test-kit/test-gateway.ts'

const withValue = (names: string, value: string) =>
  Object.fromEntries(names.split(' ').map((name) => [name, value]))

function fieldsFor(topic: string, nowMs: number) {
  return {
    ...withValue('topic originTopic b', topic),
    ...withValue('group consumerGroup producerGroup a clientId', 'g'),
    ...withValue('defaultTopic c', 'TBW102'),
    // the first message is at the offset 0 of both the log and its queue
    ...withValue('offset commitLogOffset queueOffset queueId index e f g h flag sysFlag commitOffset', '0'),
    ...withValue(
      'delayLevel bornTimestamp tranStateTableOffset suspendTimeoutMillis subVersion pollTime initMode',
      '0',
    ),
    ...withValue(
      'count maxNum maxMsgNums defaultTopicQueueNums d readQueueNums writeQueueNums perm invisibleTime',
      '6',
    ),
    ...{ bornTime: String(nowMs), commitOrRollback: '8', topicFilterType: 'SINGLE_TAG' },
  }
}

it('no RocketMQ request reads, copies, writes or deletes a stream that is older than the users', async (t) => {
  const gateway = await TestGateway.open()
  t.after(() => gateway.close())
  const { broker, clock } = gateway.test
  const topic = 'amq%stream%old'
  gateway.test.topic(topic)
  gateway.test.put({ topic, body: 'secret' })
  await clock.settle()
  const { end } = broker.store.log
  broker.topics.locksStreams = () => true
  const connection = await gateway.connect()
  for (const [name, code] of Object.entries(RequestCode)) {
    const { response } = await connection.ask(code, fieldsFor(topic, clock.nowMs()), {
      body: Buffer.from('{}'),
    })
    assert.doesNotMatch(String(response?.body), /secret|physicOffset/, name)
    assert.equal(broker.store.log.end, end, name)
  }
  broker.topics.locksStreams = () => false
  assert.deepEqual(await gateway.test.bodies(topic), ['secret'])
})

it('no RocketMQ request reads, copies, writes or deletes the records of queues [sweep]', async (t) => {
  const gateway = await TestGateway.open({ store: { commitLogFileBytes: 65_536 } })
  t.after(() => gateway.close())
  const { broker, clock } = gateway.test
  const backlog = new TestBacklog()
  await backlog.add(broker, clock, 2)
  const { end } = broker.store.log
  const fields = fieldsFor(QUEUES_TOPIC, clock.nowMs())
  assert.ok(broker.store.recordAt(0)?.includes('kept 0.'))
  const connection = await gateway.connect()
  for (const [name, code] of Object.entries(RequestCode)) {
    const { response } = await connection.ask(code, fields, { body: Buffer.from('{}') })
    assert.doesNotMatch(String(response?.body), /kept 0\.|physicOffset/, name)
    assert.deepEqual([broker.store.log.end, broker.topics.get(QUEUES_TOPIC)], [end, undefined], name)
  }
  await backlog.check(broker, clock)
})
