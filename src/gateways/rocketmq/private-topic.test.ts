import assert from 'node:assert/strict'
import { it } from 'node:test'
import { TestBacklog } from '../../broker/test-kit/test-backlog.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { QUEUES_TOPIC } from '../../protocol/model/names.ts'
import { TestGateway } from './test-kit/test-gateway.ts'

const withValue = (names: string, value: string) =>
  Object.fromEntries(names.split(' ').map((name) => [name, value]))

it('no RocketMQ request reads, copies, writes or deletes the records of queues', async (t) => {
  const gateway = await TestGateway.open({ store: { commitLogFileBytes: 65_536 } })
  t.after(() => gateway.close())
  const { broker, clock } = gateway.test
  const backlog = new TestBacklog()
  await backlog.add(broker, clock, 2)
  const { end } = broker.store.log
  const fields = {
    ...withValue('topic originTopic b', QUEUES_TOPIC),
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
    ...{ bornTime: String(clock.nowMs()), commitOrRollback: '8', topicFilterType: 'SINGLE_TAG' },
  }
  assert.ok(broker.store.recordAt(0)?.includes('kept 0.'))
  const connection = await gateway.connect()
  for (const [name, code] of Object.entries(RequestCode)) {
    const { response } = await connection.ask(code, fields, { body: Buffer.from('{}') })
    assert.doesNotMatch(String(response?.body), /kept 0\.|physicOffset/, name)
    assert.deepEqual([broker.store.log.end, broker.topics.get(QUEUES_TOPIC)], [end, undefined], name)
  }
  await backlog.check(broker, clock)
})
