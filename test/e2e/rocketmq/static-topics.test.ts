import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Client } from '#ternmq/client/index.ts'
import {
  decodeAssignments,
  encodeAssignmentQuery,
} from '#ternmq/modules/rocketmq/model/bodies/query-assignment.ts'
import { decodeLockedQueues, encodeLockBatch } from '#ternmq/protocol/body/lock-batch.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import {
  decodeMappedTopic,
  encodeQueueMapping,
  lastMappingItem,
} from '#ternmq/protocol/model/queue-mapping.ts'
import { until } from '../../harness/eventually.ts'
import { RaftGroup } from '../../harness/raft-group.ts'
import { queueOf, StaticCluster, topic } from '../static-cluster.ts'

/** Consumes the topic. Each message is noted as `queue offset body`. */
function consume(client: Client, group: string, ordered = false): { seen: string[]; close(): Promise<void> } {
  const seen: string[] = []
  const consumer = client.consumer({ group, topic, from: 'earliest', ordered })
  void consumer.run(({ queue, queueOffset, text }) => {
    seen.push(`${queue.queueId} ${queueOffset} ${text}`)
  })
  return { seen, close: () => consumer.close() }
}

/** Queue 1 has a, b on broker-a, then c on broker-b, then d on broker-a again. */
async function withThreeSegments(cluster: StaticCluster): Promise<string[]> {
  assert.deepEqual(await cluster.send(1, 'a', 'b'), [0, 1])
  await cluster.moveTo('broker-b')
  assert.deepEqual(await cluster.send(1, 'c'), [10_000])
  await cluster.moveTo('broker-a')
  assert.deepEqual(await cluster.send(1, 'd'), [20_000])
  return ['1 0 a', '1 1 b', '1 10000 c', '1 20000 d']
}

describe('a queue of a static topic that has moved', { concurrency: 3 }, () => {
  it('is read in order from all its brokers, also after a restart', async (t) => {
    const cluster = await StaticCluster.start(t, 2)
    const { cli, client, system } = cluster
    const all = await withThreeSegments(cluster)
    await system.stopBroker()
    await system.startBroker()
    const { close, seen } = consume(await system.client(), 'g', true)
    await until(() => seen.length === 4)
    assert.deepEqual(seen, all)
    await close()
    const { admin } = client
    assert.deepEqual(await admin.queues(topic), [queueOf(0), queueOf(1)])
    assert.equal(await admin.committedOffset('g', queueOf(1)), 20_001)
    assert.deepEqual([await admin.minOffset(queueOf(1)), await admin.maxOffset(queueOf(1))], [0, 20_001])
    await until(async () => {
      const rows = await cli.json<{ lag: number }[]>('group', 'progress', 'g')
      return rows.length >= 6 && rows.every(({ lag }) => lag === 0)
    })
    const words = ['message', 'at', topic, 'broker-a', '1', '10000']
    assert.match((await cli.run(...words)).out, /10000/)
    assert.deepEqual((await cli.json<unknown[]>('topic', 'static', topic))[1], {
      ...{ queue: 1, broker: 'broker-a', physicalQueue: 3, fromOffset: 20_000 },
      before: 'broker-a/1 broker-b/1',
    })
  })

  it('brings the settings of its groups to the new broker [sweep]', async (t) => {
    const cluster = await StaticCluster.start(t, 1)
    const { cli } = cluster
    const settings = ['--retry-max', '2', '--enable', 'false', '--attributes', '+priority.factor=5']
    await cli.json('group', 'create', 'g', '--broker', 'broker-a', ...settings)
    await cli.json('offset', 'reset', 'g', topic, '--to', 'earliest', '--broker', 'broker-a')
    // as its consumers do
    await cli.json('group', 'create', 'g', '--broker', 'broker-b')
    await cluster.moveTo('broker-b')
    const [before, after] = await cli.json<Record<string, unknown>[]>('group', 'config', 'g')
    assert.equal(before?.retryMaxTimes, 2)
    assert.deepEqual(after, { ...before, broker: 'broker-b' })
    await cli.json('group', 'create', 'g', '--broker', 'broker-b', '--retry-max', '9')
    await until(async () => {
      const { body } = await cluster.ask('broker-b', RequestCode.QUERY_TOPIC_CONSUME_BY_WHO, {})
      return body.includes('"g"')
    })
    const { out } = await cli.run('topic', 'remap', topic, '--brokers', 'broker-a')
    assert.match(out, /Group g keeps its other settings on broker-a/)
  })

  it('finds offsets by time, and keeps an offset that goes back to an older broker [sweep]', async (t) => {
    const cluster = await StaticCluster.start(t, 2)
    const { admin } = cluster.client
    await withThreeSegments(cluster)
    const queue = queueOf(1)
    const fields = { queueId: '1', consumerGroup: 'g' }
    const first = await cluster.ask('broker-a', RequestCode.GET_EARLIEST_MSG_STORETIME, fields)
    const firstMs = Number(first.extFields.timestamp)
    const second = await cluster.ask('broker-b', RequestCode.GET_EARLIEST_MSG_STORETIME, {
      ...fields,
      lo: 'false',
    })
    const secondMs = Number(second.extFields.timestamp)
    assert.equal(await admin.searchOffset(queue, firstMs), 0)
    assert.equal(await admin.searchOffset(queue, secondMs), 10_000)
    assert.equal(await admin.searchOffset(queue, secondMs - 1, 'UPPER'), 1)
    assert.equal(await admin.searchOffset(queue, secondMs + 3_600_000), 20_001)
    assert.equal(await admin.committedOffset('g', queue), undefined)
    await cluster.cli.json('group', 'create', 'g')
    for (const offset of [1, 10_001, 20_001, 10_000, 0, 20_001]) {
      await cluster.ask('broker-a', RequestCode.UPDATE_CONSUMER_OFFSET, {
        ...fields,
        commitOffset: String(offset),
      })
      // the end of a segment is the same position as the start of the next
      assert.equal(await admin.committedOffset('g', queue), offset === 10_001 ? 20_000 : offset)
    }
  })

  it('counts as lag of a group that has stopped, and lets doctor miss its former broker [sweep]', async (t) => {
    const cluster = await StaticCluster.start(t, 1)
    const { cli, client, system } = cluster
    const commit = (brokerName: string, consumerGroup: string): Promise<unknown> =>
      cluster.ask(brokerName, RequestCode.UPDATE_CONSUMER_OFFSET, {
        queueId: '0',
        consumerGroup,
        commitOffset: '1',
      })
    const lagOf = async (group: string): Promise<number> =>
      (await cli.json<{ lag: number }[]>('group', 'progress', group)).reduce((sum, { lag }) => sum + lag, 0)
    await cluster.send(0, 'a', 'b')
    for (const group of ['early', 'late']) await cli.json('group', 'create', group, '--broker', 'broker-a')
    await commit('broker-a', 'early')
    await cluster.moveTo('broker-b')
    await cluster.send(0, 'c', 'd', 'e')
    await until(async () => (await lagOf('early')) === 4)
    assert.equal(await client.admin.committedOffset('early', queueOf(0)), 1)
    await commit('broker-b', 'late')
    assert.equal(await lagOf('late'), 4)
    const finding = async (): Promise<string> => (await cli.run('doctor', '--read-only', '--json')).out
    assert.match(await finding(), /all its brokers run/)
    await system.stopBroker()
    await until(async () => /has a part on broker-a, where no master runs/.test(await finding()))
  })

  it('causes no warning for a group that its former broker does not know', async (t) => {
    const cluster = await StaticCluster.start(t, 1)
    await cluster.moveTo('broker-b')
    await cluster.cli.json('group', 'create', 'g', '--broker', 'broker-b')
    const warn = t.mock.method(cluster.system.log, 'warn')
    const fields = { queueId: '0', consumerGroup: 'g', commitOffset: '10000' }
    await cluster.ask('broker-b', RequestCode.UPDATE_CONSUMER_OFFSET, fields)
    // these requests to broker-a follow the two of the commit
    for (let i = 0; i < 3; i++) await cluster.ask('broker-b', RequestCode.GET_MIN_OFFSET, fields)
    assert.doesNotMatch(JSON.stringify(warn.mock.calls.map((call) => call.arguments)), /older segment/)
  })

  it('has the same positions in all commands for messages [sweep]', async (t) => {
    const cluster = await StaticCluster.start(t, 2)
    const { cli } = cluster
    await cluster.moveTo('broker-b')
    await cluster.moveTo('broker-a')
    type Shown = { queue: number; offset: number; id: string; offsetId: string }
    const { brokerName } = queueOf(1)
    const where = ['--broker', brokerName, '--queue', '1']
    const sent = await cli.json<Shown>('message', 'send', topic, 'x', '--keys', 'k', ...where)
    await until(async () => (await cli.json<Shown[]>('message', 'find', topic, 'k')).length === 1)
    const shown = [
      ...(await cli.json<Shown[]>('message', 'find', topic, 'k')),
      ...(await cli.json<Shown[]>('message', 'print', topic, ...where)),
      await cli.json<Shown>('message', 'get', topic, sent.id),
      await cli.json<Shown>('message', 'get', topic, sent.offsetId),
      await cli.json<Shown>('message', 'at', topic, brokerName, '1', String(sent.offset)),
    ]
    assert.deepEqual(
      shown.map(({ offset, queue }) => `${queue} ${offset}`),
      Array(5).fill('1 20000'),
    )
  })

  it('is consumed again from its oldest broker after a reset [sweep]', async (t) => {
    const cluster = await StaticCluster.start(t, 2)
    const all = await withThreeSegments(cluster)
    const first = consume(await cluster.system.client(), 'g', true)
    await until(() => first.seen.length === 4)
    await first.close()
    await cluster.cli.json('offset', 'reset', 'g', topic, '--to', 'now-1h')
    const { seen } = consume(await cluster.system.client(), 'g', true)
    await until(() => seen.length >= 4)
    assert.deepEqual(seen, all)
  })

  it('is refused and not locked by its former broker, and assigned as a logical queue', async (t) => {
    const cluster = await StaticCluster.start(t, 2)
    await cluster.moveTo('broker-b')
    await assert.rejects(cluster.ask('broker-a', RequestCode.GET_MAX_OFFSET, { queueId: '1' }), {
      responseCode: 501,
      message: /queue 1 of static topic orders has moved from broker-a to broker-b/,
    })
    const queues = [queueOf(1)]
    const lock = async (brokerName: string, clientId: string): Promise<unknown> => {
      const body = encodeLockBatch({ consumerGroup: 'g', clientId, onlyThisBroker: false, queues })
      return decodeLockedQueues((await cluster.ask(brokerName, RequestCode.LOCK_BATCH_MQ, {}, body)).body)
    }
    assert.deepEqual(await lock('broker-a', 'one'), [])
    assert.deepEqual(await lock('broker-b', 'one'), queues)
    assert.deepEqual(await lock('broker-b', 'two'), [])
    const query = encodeAssignmentQuery({
      ...{ topic, consumerGroup: 'g', clientId: 'one', strategyName: 'AVG' },
      messageModel: 'BROADCASTING',
    })
    const { body } = await cluster.ask('broker-a', RequestCode.QUERY_ASSIGNMENT, {}, query)
    assert.deepEqual(
      decodeAssignments(body)?.map(({ messageQueue }) => messageQueue),
      [queueOf(0), queueOf(1)],
    )
  })

  it('takes batches and transactions, and retries a message of its former broker [sweep]', async (t) => {
    const cluster = await StaticCluster.start(t, 1, { messageDelayLevel: '1s' })
    await cluster.send(0, 'fails')
    await cluster.moveTo('broker-b')
    const client = await cluster.system.client()
    const result = await client.producer().sendBatch(['x', 'y'].map((body) => ({ topic, body })))
    assert.deepEqual([result.queue, result.queueOffset], [queueOf(0), 10_000])
    const producer = client.transactionProducer({ group: 'p', check: () => 'unknown' })
    await producer.send({ topic, body: 'committed' }, () => 'commit')
    const seen: string[] = []
    void client.consumer({ group: 'g', topic, from: 'earliest' }).run(({ reconsumeTimes, text }) => {
      if (text === 'fails' && reconsumeTimes === 0) throw new Error('once')
      seen.push(text)
    })
    await until(() => seen.length === 4)
    assert.deepEqual(seen.sort(), ['committed', 'fails', 'x', 'y'])
  })

  it('gets the message of a transaction that its former broker commits after the move [sweep]', async (t) => {
    const cluster = await StaticCluster.start(t, 1)
    const { seen } = consume(await cluster.system.client(), 'g')
    const producer = cluster.client.transactionProducer({ group: 'p', check: () => 'unknown' })
    await producer.send({ topic, body: 'late' }, async () => {
      await cluster.moveTo('broker-b')
      await cluster.send(0, 'first')
      await until(() => seen.includes('0 10000 first'))
      return 'commit' as const
    })
    await until(() => seen.includes('0 10001 late'))
    await until(() => cluster.system.broker?.mappings.left()[0]?.lateOffset === 1)
  })

  it('is read from its former broker with signed requests [sweep]', async (t) => {
    const credentials = { accessKey: 'operator', secretKey: 'operator-secret' }
    const settings = {
      authenticationEnabled: 'true',
      authorizationEnabled: 'true',
      initAuthenticationUser: JSON.stringify({ username: 'operator', password: 'operator-secret' }),
      innerClientAuthenticationCredentials: JSON.stringify({ accessKey: 'inner', secretKey: 'inner-secret' }),
    }
    const cluster = await StaticCluster.start(t, 2, settings, credentials)
    const all = await withThreeSegments(cluster)
    const { seen } = consume(cluster.client, 'g', true)
    await until(() => seen.length === 4)
    assert.deepEqual(seen, all)
    await cluster.cli.json('acl', 'create-user', 'guest', '--password', 'guest-secret')
    for (const verb of ['copy-users', 'copy-rights'])
      await cluster.cli.json('acl', verb, 'broker-a', 'broker-b')
    cluster.cli.credentials = undefined
    const guest = await cluster.system.client({ accessKey: 'guest', secretKey: 'guest-secret' })
    const { host, port } = cluster.system.brokerAddress
    const request = { code: RequestCode.UPDATE_AND_CREATE_STATIC_TOPIC, extFields: { topic } }
    await assert.rejects(guest.admin.ask(`${host}:${port}`, request), { code: 'noPermission' })
  })
})

describe('a static topic', { concurrency: 3 }, () => {
  it('completes an interrupted move, and keeps the messages that were sent meanwhile [sweep]', async (t) => {
    const cluster = await StaticCluster.start(t, 1)
    await cluster.send(0, 'a')
    const { mapping } = decodeMappedTopic(
      (await cluster.ask('broker-a', RequestCode.GET_TOPIC_CONFIG, { lo: 'true' })).body,
    )
    assert.ok(mapping)
    const old = lastMappingItem(mapping.hostedQueues.get(0) ?? [])
    const hostedQueues = new Map([[0, [old, { ...old, gen: 1, bname: 'broker-b', logicOffset: -1 }]]])
    const body = encodeQueueMapping({ ...mapping, bname: 'broker-b', epoch: mapping.epoch + 1, hostedQueues })
    const fields = { readQueueNums: '1', writeQueueNums: '1', perm: '6' }
    await cluster.ask('broker-b', RequestCode.UPDATE_AND_CREATE_STATIC_TOPIC, fields, body)
    const producer = cluster.client.producer()
    await until(async () => {
      await cluster.client.admin.queues(topic)
      return (await producer.send({ topic, body: 'b' })).queueOffset === -1
    })
    const { seen } = consume(await cluster.system.client(), 'g', true)
    await until(() => seen.includes('0 0 a'))
    assert.match(
      (await cluster.cli.run('topic', 'static', topic)).error +
        (await cluster.cli.run('topic', 'static', topic)).out,
      /move is not complete/,
    )
    await cluster.moveTo('broker-b')
    await until(() => seen.includes('0 10000 b'))
  })

  it('grows and spreads, never shrinks, and is deleted [sweep]', async (t) => {
    const { cli, system } = await StaticCluster.start(t, 3)
    const brokers = async (): Promise<string> =>
      (await cli.json<{ broker: string }[]>('topic', 'static', topic))
        .map(({ broker }) => broker.at(-1))
        .join('')
    await cli.json('topic', 'static', topic, '--queues', '4')
    assert.equal(await brokers(), 'aaab')
    await cli.json('topic', 'remap', topic, '--clusters', 'DefaultCluster')
    assert.equal(await brokers(), 'aabb')
    await cli.json('topic', 'create', 'plain')
    const exported = (await cli.run('export', '--broker', 'broker-a')).out
    assert.deepEqual([/plain/.test(exported), /orders/.test(exported)], [true, false])
    const sent = await cli.json<{ queue: number }>('message', 'send', topic, 'x', '--broker', 'broker-b')
    assert.ok(sent.queue >= 2)
    for (const [words, wanted] of [
      ['topic static orders --queues 2', /has 4 queues, and their number cannot be reduced/],
      ['topic static plain --queues 2', /an existing topic cannot become static/],
      ['topic remap orders --brokers nobody', /no broker nobody/],
      ['topic create orders --write-queues 1', /ternmq topic static orders --queues/],
      ['topic create orders --queues 16', /ternmq topic static orders --queues/],
      ['topic remap orders --map-file empty.json', /empty.json has no mapping of topic orders/],
    ] as const) {
      cli.files.set('empty.json', '{}')
      assert.match((await cli.run(...words.split(' '))).error, wanted)
    }
    await cli.json('topic', 'delete', topic, '--yes')
    assert.equal(system.broker?.mappings.get(topic), undefined)
  })

  it('takes no messages while it is read-only', async (t) => {
    const cluster = await StaticCluster.start(t, 2)
    const { cli } = cluster
    const fields = { producerGroup: 'p', queueId: '0', sysFlag: '0', bornTimestamp: '0', flag: '0' }
    const send = (): Promise<unknown> =>
      cluster.ask('broker-a', RequestCode.SEND_MESSAGE, fields, Buffer.from('x'))
    await cli.json('namesrv', 'wipe-write', 'broker-a')
    for (const more of [[], ['--queue', '1']])
      assert.match(
        (await cli.run('message', 'send', topic, 'x', ...more)).error,
        /no writable queue on broker-a/,
      )
    await send()
    await cli.json('topic', 'perm', topic, '4')
    await assert.rejects(send(), /static topic orders is not writable on broker-a/)
    await cli.json('topic', 'perm', topic, '6')
    await send()
    await cli.json('broker', 'set', 'brokerPermission', '4')
    await assert.rejects(send(), /topic orders is static, and the broker is not writable/)
  })

  it('reaches a slave', async (t) => {
    const cluster = await StaticCluster.start(t, 2)
    const { broker } = await cluster.system.startSlave()
    await until(() => broker.mappings.get(topic)?.led.length === 2)
    await cluster.moveTo('broker-b')
    await until(() => broker.mappings.get(topic)?.led.length === 0)
  })

  it('is known to the next leader of a Raft group [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    await group.settled()
    await group.topic('other')
    await group.cli.json('topic', 'static', topic, '--queues', '2')
    const { broker } = await group.crashLeader()
    assert.deepEqual(
      broker?.mappings.get(topic)?.led.map(({ id }) => id),
      [0, 1],
    )
  })
})
