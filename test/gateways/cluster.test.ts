import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { putRecord, queueOf } from '#ternmq/broker/test-kit/test-retention.ts'
import { Registration } from '#ternmq/cluster/registration/registration.ts'
import { Listeners } from '#ternmq/modules/contract/listeners.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { RAFT_GROUPS_NAMESPACE } from '#ternmq/protocol/model/group-lineage.ts'
import { KAFKA_CALL } from '#ternmq/protocol/peer/kafka-calls.ts'
import { until } from '../harness/eventually.ts'
import { drivers } from './drivers/drivers.ts'
import { grpc } from './drivers/grpc.ts'
import { line } from './drivers/line.ts'
import { addressAt, clientAt, raftGroupOf, sites } from './sites.ts'

const startSingle = sites['a restart of a single broker'] ?? assert.fail()

describe('gateways in a cluster', () => {
  it('serve gRPC while a master registers, and refuse forwarded Kafka calls as a follower does', async (t) => {
    const site = await startSingle(t)
    await site.cli.json('topic', 'create', 'orders', '--queues', '1')
    const opened = t.mock.method(Listeners.prototype, 'opened')
    const { announce } = Registration.prototype
    const delayed = t.mock.method(Registration.prototype, 'announce', async function (this: Registration) {
      await announce.call(this)
      const { arguments: given, this: ports } = opened.mock.calls[0] ?? assert.fail()
      assert.ok(ports instanceof Listeners)
      const client = await grpc.connect(ports.port('grpc').address)
      await client.send('orders', 'early').finally(() => client.close())
      const call = { address: '127.0.0.1:5', user: '', timeoutMs: 5000, frame: Buffer.alloc(0) }
      const forwarding = given[1].calls.forward(ports.port('rocketmq').address, KAFKA_CALL, call, 5000)
      await assert.rejects(forwarding, /does not lead the Kafka clients/)
    })
    await site.failOver()
    assert.equal(delayed.mock.callCount(), 1)
  })

  it('get the members of a Raft group without a read of the log', async (t) => {
    const opened = t.mock.method(Listeners.prototype, 'opened')
    const group = await raftGroupOf(t)
    const leader = await group.settled()
    const [broker, cluster] =
      opened.mock.calls.find((call) => call.arguments[0] === leader.broker)?.arguments ?? assert.fail()
    const { follower } = group
    await follower.stop()
    putRecord(broker, queueOf(broker, 'orders'), { key: undefined, value: 'one' })
    await until(() => queueOf(broker, 'orders').maxOffset === 1)
    const read = t.mock.method(broker.store, 'recordAt')
    const nodes = cluster.nodes()
    assert.equal(nodes.find(({ isLeader }) => isLeader)?.name, leader.name)
    assert.equal(read.mock.callCount(), 0)
    assert.equal(nodes.find(({ name }) => name === follower.name)?.isInSync, false)
    assert.equal(read.mock.callCount(), 1)
  })

  it('acknowledge nothing after their Raft group was replaced [sweep]', async (t) => {
    const group = await raftGroupOf(t)
    const { admin } = await group.topic()
    const leader = await group.settled()
    const connected = await Promise.all(drivers.map((driver) => clientAt(t, leader.system, driver)))
    for (const client of connected) await client.send('orders', 'before')
    const value = JSON.stringify({ id: 'next', replaces: [group.status?.lineage?.id], members: { n0: '' } })
    const extFields = { namespace: RAFT_GROUPS_NAMESPACE, key: 'group', value }
    await admin.askNamesrv({ code: RequestCode.PUT_KV_CONFIG, extFields })
    await until(() => group.members.every(({ status }) => status?.raft?.isFenced))
    const later = drivers.map((driver) => clientAt(t, leader.system, driver))
    await Promise.all(
      [...connected, ...later].map((client) =>
        assert.rejects(async () => (await client).send('orders', 'after')),
      ),
    )
    for (const member of group.members) {
      assert.match(
        member.errors.splice(0).join('\n'),
        /^this member is fenced: its store is of group \w+, but group next .*$/,
      )
      assert.ok(!member.texts().includes('after'))
    }
  })

  it('leave the running information of their consumers to the broker', async (t) => {
    const opened = t.mock.method(Listeners.prototype, 'opened')
    const site = await startSingle(t)
    const [broker, cluster] = opened.mock.calls.at(-1)?.arguments ?? assert.fail()
    await site.cli.json('topic', 'create', 'orders', '--queues', '1')
    const client = await clientAt(t, site.leader(), line)
    await client.send('orders', 'one')
    await client.receive('billing', 'orders')
    const { clientId } = [...broker.clients.consumerGroups][0]?.clients[0] ?? assert.fail()
    const request = {
      code: RequestCode.GET_CONSUMER_RUNNING_INFO,
      extFields: { consumerGroup: 'billing', clientId },
    }
    const { body } = await cluster.client.invoke(addressAt(site.leader(), 'rocketmq'), request, 5000)
    assert.match(String(body), /"protocol":"line"/)
  })
})
