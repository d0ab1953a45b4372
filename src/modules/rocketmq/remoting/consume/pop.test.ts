import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { FaultyDisk } from '../../../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../../../base/host/simulated/virtual-clock.ts'
import { TEST_START_MS, testHost } from '../../../../broker/test-kit/broker-fixture.ts'
import { SerializeType } from '../../../../protocol/frame/frame.ts'
import type { RemotingCommand } from '../../../../protocol/frame/remoting-command.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import { decodeMessages } from '../../../../protocol/message/message-codec.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { encodeBatchAcks } from '../../model/bodies/batch-ack.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import { type TestConnection, TestGateway } from '../test-kit/test-gateway.ts'

const GROUP = 'billing'

async function setUp(
  t: TestContext,
  queueNums = 1,
): Promise<{ gateway: TestGateway; client: TestConnection }> {
  const gateway = await TestGateway.open({ store: { commitLogFileBytes: 64 * 1024 } })
  t.after(() => gateway.close())
  gateway.test.topic('orders', queueNums)
  return { gateway, client: await gateway.connect() }
}

function popFields(gateway: TestGateway, more: Record<string, string> = {}): Record<string, string> {
  const bornTime = String(gateway.test.clock.nowMs())
  return {
    consumerGroup: GROUP,
    topic: 'orders',
    queueId: '-1',
    maxMsgNums: '32',
    invisibleTime: '10000',
    pollTime: '15000',
    bornTime,
    initMode: '0',
    expType: 'TAG',
    exp: '*',
    order: 'false',
    ...more,
  }
}

async function askThrice(client: TestConnection, fields: Record<string, string>) {
  const ask = () => client.ask(RequestCode.POP_MESSAGE, fields)
  return [await ask(), await ask(), await ask()]
}

function bodiesOf(response: RemotingCommand | undefined): string[] {
  return response ? decodeMessages(response.body).map(({ body }) => body.toString()) : []
}

function ackFields(response: RemotingCommand | undefined, offset: number): Record<string, string> {
  const { invisibleTime, popTime, reviveQid } = response?.extFields ?? {}
  const extraInfo = `0 ${popTime} ${invisibleTime} ${reviveQid} 0 broker-a 0 ${offset}`
  return { consumerGroup: GROUP, topic: 'orders', queueId: '0', offset: String(offset), extraInfo }
}

describe('pops through the RocketMQ gateway', () => {
  it('get messages and the parts of their handles', async (t) => {
    const { gateway, client } = await setUp(t)
    for (const body of ['m0', 'm1']) await gateway.test.send({ topic: 'orders', body })
    const { response } = await client.ask(RequestCode.POP_MESSAGE, popFields(gateway))
    assert.equal(response?.code, ResponseCode.SUCCESS)
    assert.equal(response.remark, 'FOUND')
    const { popTime, ...fields } = response.extFields
    assert.deepEqual(fields, {
      invisibleTime: '10000',
      msgOffsetInfo: '0 0 0,1',
      startOffsetInfo: '0 0 0',
      restNum: '0',
      reviveQid: '0',
    })
    assert.ok(Math.abs(Number(popTime) - gateway.test.clock.nowMs()) < 300)
    assert.deepEqual(bodiesOf(response), ['m0', 'm1'])
  })

  it('from an LMQ are acknowledged in a batch', async (t) => {
    const gateway = await TestGateway.open({ settings: { enableLmq: true } })
    t.after(() => gateway.close())
    const [client, topic] = [await gateway.connect(), '%LMQ%a']
    gateway.test.topic('orders', 1)
    for (const body of ['m0', 'm1', 'm2'])
      await gateway.test.send({ topic: 'orders', body, properties: { INNER_MULTI_DISPATCH: topic } })
    const pop = () => client.ask(RequestCode.POP_MESSAGE, popFields(gateway, { topic, maxMsgNums: '2' }))
    const { popTime, reviveQid } = (await pop()).response?.extFields ?? {}
    const handle = { popTimeMs: Number(popTime), reviveQueueId: Number(reviveQid), invisibleMs: 10_000 }
    const body = encodeBatchAcks('broker-a', [
      {
        ...handle,
        consumerGroup: GROUP,
        topic,
        origin: '0',
        queueId: 0,
        startOffset: 0,
        offsetDiffs: [0, 1],
      },
    ])
    const acked = await client.ask(RequestCode.BATCH_ACK_MESSAGE, {}, { body })
    assert.deepEqual([acked.response?.code, bodiesOf((await pop()).response)], [ResponseCode.SUCCESS, ['m2']])
  })

  it('wait for messages in order, and no longer than their clients', async (t) => {
    const { gateway, client } = await setUp(t, 4)
    const waiting = await askThrice(client, popFields(gateway, { invisibleTime: '60000' }))
    assert.ok(!waiting.some(({ hasResponse }) => hasResponse))
    const info = { consumerGroup: GROUP, topic: 'orders', queueId: '-1' }
    const polling = await client.ask(RequestCode.POLLING_INFO, info)
    assert.equal(polling.response?.extFields.pollingNum, '3')
    await gateway.test.send({ topic: 'orders', queueId: 3, body: 'm0' })
    await client.pass(250)
    assert.deepEqual(
      waiting.map(({ response }) => bodiesOf(response)),
      [['m0'], [], []],
    )
    await client.pass(15_100)
    for (const { response } of waiting.slice(1)) assert.equal(response?.code, ResponseCode.POLLING_TIMEOUT)
    assert.equal((await client.ask(RequestCode.POLLING_INFO, info)).response?.extFields.pollingNum, '0')
  })

  it('read very many queues in several turns, and find messages that arrive in queues already read', async (t) => {
    const { gateway, client } = await setUp(t, 4096)
    const { popper } = gateway.test.broker.feature(rocketmqModel).pops
    const take = popper.take.bind(popper)
    const others: number[] = []
    let parts = 0
    popper.take = (pop, result) => {
      parts++
      gateway.test.clock.endOfTurn(() => others.push(parts))
      // all pops start within the first hundred queues
      if (parts === 2) gateway.test.put({ topic: 'orders', queueId: 500, body: 'behind' })
      take(pop, result)
    }
    const { response } = await client.ask(RequestCode.POP_MESSAGE, popFields(gateway))
    assert.deepEqual(bodiesOf(response), ['behind'])
    // four parts, and one for the queue with the new message
    assert.equal(parts, 5)
    assert.ok(new Set(others).size >= 4, `other work must run after each part: ${others}`)
    const far = await client.ask(RequestCode.POP_MESSAGE, popFields(gateway, { pollTime: '0' }))
    assert.equal(far.response?.code, ResponseCode.POLLING_TIMEOUT)
    for (const queueId of [90, 4000])
      await gateway.test.send({ topic: 'orders', queueId, body: `in ${queueId}` })
    const both = await client.ask(RequestCode.POP_MESSAGE, popFields(gateway))
    assert.deepEqual(bodiesOf(both.response).sort(), ['in 4000', 'in 90'])
  })

  it('have notifications that read very many queues in several turns', async (t) => {
    const { gateway, client } = await setUp(t, 4096)
    const { popper } = gateway.test.broker.feature(rocketmqModel).pops
    const hasMessages = popper.hasMessages.bind(popper)
    let parts = 0
    popper.hasMessages = (query, result) => {
      if (++parts === 3) gateway.test.put({ topic: 'orders', queueId: 500, body: 'behind' })
      return hasMessages(query, result)
    }
    const fields = { consumerGroup: GROUP, topic: 'orders', queueId: '-1', pollTime: '15000' }
    const bornTime = String(gateway.test.clock.nowMs())
    const notified = await client.ask(RequestCode.NOTIFICATION, { ...fields, bornTime })
    assert.equal(notified.response?.extFields.hasMsg, 'true')
    assert.ok(parts >= 5, `${parts} parts: must read all queues, and again after the new message`)
    const peek = popper.peek.bind(popper)
    let peeks = 0
    popper.peek = (request, result) => {
      peeks++
      peek(request, result)
    }
    const peeked = await client.ask(RequestCode.PEEK_MESSAGE, { ...fields, maxMsgNums: '1' })
    assert.deepEqual([bodiesOf(peeked.response), peeks], [['behind'], 1])
  })

  it('are rejected when the broker stops, even while they read very many queues', async (t) => {
    const { gateway, client } = await setUp(t, 4096)
    const { popper } = gateway.test.broker.feature(rocketmqModel).pops
    const take = popper.take.bind(popper)
    let parts = 0
    popper.take = (pop, result) => {
      if (++parts === 2) void gateway.rocketmq.drain()
      take(pop, result)
    }
    const { response } = await client.ask(RequestCode.POP_MESSAGE, popFields(gateway, { pollTime: '0' }))
    assert.equal(response?.code, ResponseCode.SYSTEM_BUSY)
    assert.ok(parts < 4, `${parts} parts`)
  })

  it('leave messages beyond their limit to the next waiting pop', async (t) => {
    const { gateway, client } = await setUp(t)
    const waiting = await askThrice(client, popFields(gateway, { maxMsgNums: '2' }))
    for (let i = 0; i < 5; i++) gateway.test.put({ topic: 'orders', body: `m${i}` })
    await client.pass(250)
    assert.deepEqual(
      waiting.map(({ response }) => bodiesOf(response)),
      [['m0', 'm1'], ['m2', 'm3'], ['m4']],
    )
  })

  it('get redelivered messages as soon as these are due', async (t) => {
    const { gateway, client } = await setUp(t)
    await gateway.test.send({ topic: 'orders', body: 'm0' })
    await client.ask(RequestCode.POP_MESSAGE, popFields(gateway))
    const waiting = await client.ask(RequestCode.POP_MESSAGE, popFields(gateway))
    await client.pass(10_200)
    assert.deepEqual(bodiesOf(waiting.response), ['m0'])
    assert.equal(waiting.response?.extFields.msgOffsetInfo, '1 0 0')
  })

  it('get the intact messages next to damaged records [sweep]', async (t) => {
    const clock = new VirtualClock(TEST_START_MS)
    const disk = new FaultyDisk({ clock })
    const before = ModuleFixture.open({ host: testHost(disk, clock) })
    before.topic('orders', 1)
    for (const body of ['m0', 'm1', 'm2']) await before.send({ topic: 'orders', body })
    const places = (await before.messages('orders')).map(({ commitLogOffset }) => commitLogOffset)
    await before.close()
    for (const index of [0, 2])
      disk.corrupt('/store/commitlog/00000000000000000000', places[index] ?? 0, 0x10)
    const gateway = await TestGateway.open({ host: testHost(disk, new VirtualClock(TEST_START_MS)) })
    t.after(() => gateway.close())
    const client = await gateway.connect()
    const { response } = await client.ask(RequestCode.POP_MESSAGE, popFields(gateway))
    assert.deepEqual(bodiesOf(response), ['m1'])
    assert.equal(response?.extFields.msgOffsetInfo, '0 0 1')
    await client.ask(RequestCode.POP_MESSAGE, popFields(gateway, { pollTime: '0' }))
    assert.equal(gateway.test.broker.store.damaged.count, 2)
  })

  it('work with any clock of the client, and do not wait if pollTime is 0', async (t) => {
    const { gateway, client } = await setUp(t)
    await gateway.test.send({ topic: 'orders', body: 'm0' })
    const bornTime = String(gateway.test.clock.nowMs() - 16_000)
    const behind = await client.ask(RequestCode.POP_MESSAGE, popFields(gateway, { bornTime }))
    assert.deepEqual(bodiesOf(behind.response), ['m0'])
    const { response } = await client.ask(
      RequestCode.POP_MESSAGE,
      popFields(gateway, { pollTime: '0', bornTime: '0' }),
    )
    assert.equal(response?.code, ResponseCode.POLLING_TIMEOUT)
    assert.equal(response.remark, 'NO_MESSAGE_IN_QUEUE')
  })

  it('can be acknowledged singly and in batches, and get a new invisible time', async (t) => {
    const { gateway, client } = await setUp(t)
    for (let i = 0; i < 4; i++) await gateway.test.send({ topic: 'orders', body: `m${i}` })
    const { response } = await client.ask(RequestCode.POP_MESSAGE, popFields(gateway))
    const ack = await client.ask(RequestCode.ACK_MESSAGE, ackFields(response, 0))
    assert.deepEqual(
      [ack.response?.code, Object.keys(ack.response?.extFields ?? {})],
      [ResponseCode.SUCCESS, []],
    )
    const change = await client.ask(RequestCode.CHANGE_MESSAGE_INVISIBLETIME, {
      ...ackFields(response, 1),
      invisibleTime: '20000',
    })
    assert.equal(change.response?.extFields.invisibleTime, '20000')
    assert.equal(change.response?.extFields.reviveQid, '0')
    assert.notEqual(change.response?.extFields.popTime, response?.extFields.popTime)
    const batch = encodeBatchAcks('broker-a', [
      {
        consumerGroup: GROUP,
        topic: 'orders',
        origin: '0',
        startOffset: 0,
        queueId: 0,
        reviveQueueId: 0,
        popTimeMs: Number(response?.extFields.popTime),
        invisibleMs: 10_000,
        offsetDiffs: [2, 500],
      },
    ])
    const acked = await client.ask(RequestCode.BATCH_ACK_MESSAGE, {}, { body: batch })
    assert.equal(acked.response?.code, ResponseCode.SUCCESS)
    const empty = await client.ask(RequestCode.BATCH_ACK_MESSAGE, {}, { body: Buffer.from('{"acks":[]}') })
    assert.equal(empty.response?.code, ResponseCode.NO_MESSAGE)
    await client.pass(10_200)
    assert.deepEqual(bodiesOf((await client.ask(RequestCode.POP_MESSAGE, popFields(gateway))).response), [
      'm3',
    ])
    const wrong = await client.ask(RequestCode.ACK_MESSAGE, ackFields(response, 9))
    assert.equal(wrong.response?.code, ResponseCode.NO_MESSAGE)
    const odd = await client.ask(RequestCode.ACK_MESSAGE, { ...ackFields(response, 0), extraInfo: 'odd' })
    assert.equal(odd.response?.code, ResponseCode.INVALID_PARAMETER)
  })

  it('get messages in order on request, one client at a time', async (t) => {
    const { gateway, client } = await setUp(t)
    for (let i = 0; i < 3; i++) await gateway.test.send({ topic: 'orders', body: `m${i}` })
    const ordered = { order: 'true', maxMsgNums: '2' }
    const first = await client.ask(RequestCode.POP_MESSAGE, popFields(gateway, ordered))
    assert.deepEqual(bodiesOf(first.response), ['m0', 'm1'])
    assert.equal(first.response?.extFields.reviveQid, '999')
    assert.equal(first.response?.extFields.orderCountInfo, '0 0 0')
    const second = await client.ask(RequestCode.POP_MESSAGE, popFields(gateway, ordered))
    const notice = await client.ask(RequestCode.NOTIFICATION, popFields(gateway, ordered))
    assert.ok(!second.hasResponse && !notice.hasResponse, 'the queue is blocked')
    for (const offset of [1, 0]) await client.ask(RequestCode.ACK_MESSAGE, ackFields(first.response, offset))
    assert.deepEqual(bodiesOf(second.response), ['m2'], 'the last acknowledgement wakes the waiting pop')
    await client.pass(10_200)
    const third = await client.ask(RequestCode.POP_MESSAGE, popFields(gateway, ordered))
    assert.deepEqual(
      bodiesOf(third.response),
      ['m2'],
      'the unacknowledged message is delivered again from its own queue',
    )
    assert.equal(third.response?.extFields.orderCountInfo, '0 qo0%2 1;0 0 1')
    assert.equal(third.response.extFields.msgOffsetInfo, '0 0 2')
    const stale = await client.ask(RequestCode.ACK_MESSAGE, ackFields(second.response, 2))
    assert.equal(stale.response?.code, ResponseCode.SUCCESS)
    const unknown = await client.ask(RequestCode.ACK_MESSAGE, ackFields(third.response, 3))
    assert.equal(unknown.response?.code, ResponseCode.MESSAGE_ILLEGAL)
  })

  it('can be preceded by a notification, which returns at once or as soon as there are messages', async (t) => {
    const { gateway, client } = await setUp(t)
    const waiting = await client.ask(RequestCode.NOTIFICATION, popFields(gateway))
    assert.equal(waiting.hasResponse, false)
    await gateway.test.send({ topic: 'orders', body: 'm0' })
    await client.pass(250)
    assert.deepEqual({ ...waiting.response?.extFields }, { hasMsg: 'true', pollingFull: 'false' })
    const there = await client.ask(RequestCode.NOTIFICATION, popFields(gateway))
    assert.equal(there.response?.extFields.hasMsg, 'true')
    const peek = await client.ask(RequestCode.PEEK_MESSAGE, popFields(gateway))
    assert.deepEqual(bodiesOf(peek.response), ['m0'])
    assert.equal(peek.response?.extFields.restNum, '1')
    await client.ask(RequestCode.POP_MESSAGE, popFields(gateway))
    assert.equal(
      (await client.ask(RequestCode.PEEK_MESSAGE, popFields(gateway))).response?.code,
      ResponseCode.PULL_NOT_FOUND,
    )
    const none = await client.ask(RequestCode.NOTIFICATION, popFields(gateway, { pollTime: '1000' }))
    await client.pass(1100)
    assert.deepEqual({ ...none.response?.extFields }, { hasMsg: 'false', pollingFull: 'false' })
    assert.equal((await client.ask(RequestCode.POP_ROLLBACK, {})).response?.code, ResponseCode.SUCCESS)
  })

  it('are recognised by the low 16 bits of their request code, as binary headers contain it', async (t) => {
    const { gateway, client } = await setUp(t)
    await gateway.test.send({ topic: 'orders', body: 'm0' })
    const binary = { serializeType: SerializeType.ROCKETMQ }
    const { response } = await client.ask(RequestCode.POP_MESSAGE & 0xffff, popFields(gateway), binary)
    assert.deepEqual(bodiesOf(response), ['m0'])
    const ack = await client.ask(RequestCode.ACK_MESSAGE & 0xffff, ackFields(response, 0), binary)
    assert.equal(ack.response?.code, ResponseCode.SUCCESS)
    await client.pass(10_200)
    const none = await client.ask(
      RequestCode.POP_MESSAGE & 0xffff,
      popFields(gateway, { pollTime: '0' }),
      binary,
    )
    assert.equal(none.response?.code, ResponseCode.POLLING_TIMEOUT)
  })

  it('are rejected if the revive log cannot record them', async (t) => {
    const { gateway, client } = await setUp(t)
    await gateway.test.send({ topic: 'orders', body: 'm0' })
    const { store } = gateway.test.broker
    const { append } = store
    store.append = (draft, waiter, token) => {
      queueMicrotask(() => waiter?.appended('notWritable', token, 0, 0, 0))
      return draft.queueId
    }
    const refused = await client.ask(RequestCode.POP_MESSAGE, popFields(gateway))
    assert.equal(refused.response?.code, ResponseCode.SERVICE_NOT_AVAILABLE)
    store.append = append
    const { response } = await client.ask(RequestCode.POP_MESSAGE, popFields(gateway))
    assert.deepEqual(bodiesOf(response), ['m0'], 'the message is not held by any client')
  })
})
