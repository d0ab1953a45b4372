import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { drivers } from '../gateways/drivers/drivers.ts'
import { eventually, until } from '../harness/eventually.ts'
import { kafkaUser, TOPIC } from '../harness/kafka-user.ts'
import { RaftGroup } from '../harness/raft-group.ts'
import { TestSystem } from '../harness/test-system.ts'
import { GUARDED, ROOT } from './guarded.ts'
import { Operator } from './operator.ts'

const PORTS = { kafkaListenPort: '0', amqpListenPort: '0', openwireListenPort: '0', stompListenPort: '0' }

/** The queue of `orders` has a, b and c, and the group `billing` is at b. */
async function start(t: TestContext, settings = {}): Promise<{ cli: Operator; system: TestSystem }> {
  const system = await TestSystem.start(t, { settings: { ...GUARDED, ...PORTS, ...settings } })
  const cli = Object.assign(new Operator(system), { credentials: ROOT })
  await cli.does('topic create orders --queues 1', 'group create billing')
  const producer = (await system.client(ROOT)).producer()
  for (const body of 'abc')
    await producer.send({ topic: 'orders', body, properties: { TERN_DEDUP_KEY: body } })
  await cli.does('offset reset billing orders --queue 0 --offset 1')
  return { cli, system }
}

const bodiesOf = (cli: Operator, topic = 'orders') =>
  cli.sees(`message browse ${topic} --oldest-first`, 'body')

async function assertAudited(cli: Operator, entry: RegExp): Promise<void> {
  assert.match((await cli.sees('broker audit', 'user', 'request', 'subject', 'details')).join('\n'), entry)
}

describe('message skip', () => {
  it('passes only the next message, with a preview and an undo', async (t) => {
    const { cli } = await start(t)
    const skip = (offset: number) => `message skip billing orders --queue 0 --offset ${offset}`
    const committed = () => cli.sees('offset show billing orders', 'committed')
    await cli.fails(skip(0), /has passed this message/)
    await cli.fails(skip(2), /is at offset 1, 1 offset before this message/)
    await cli.fails(skip(3), /has no message at 3/)
    assert.deepEqual(await cli.sees(`${skip(1)} --preview`, 'before', 'now'), ['1 2'])
    assert.deepEqual(await committed(), ['1'])
    const [id] = await cli.sees(skip(1), 'undoId')
    assert.deepEqual(await committed(), ['2'])
    await assertAudited(cli, /root INVOKE_BROKER_TO_RESET_OFFSET Topic:orders Group:billing .*offset=2/)
    await cli.does(`offset undo ${id}`)
    assert.deepEqual(await committed(), ['1'])
  })
})

describe('message resend', () => {
  it('adds a copy, also within the window of deduplication', async (t) => {
    const { cli } = await start(t, { dedupWindowMs: '60000' })
    await cli.does(
      'message resend orders --queue 0 --offset 0 --preview',
      'message resend orders --queue 0 --offset 1',
    )
    assert.deepEqual(await bodiesOf(cli), [...'abcb'])
    await assertAudited(cli, /root SEND_MESSAGE\w* Topic:orders CopyOf:0\/1 /)
    await cli.fails('message resend %DLQ%billing --queue 0 --offset 0', /dlq redrive billing/)
  })

  it('keeps the keys, headers and tombstones of Kafka records, which topic purge deletes [sweep]', async (t) => {
    const system = await TestSystem.start(t, { settings: PORTS })
    const [cli, user] = [new Operator(system), await kafkaUser(system.addressOf('kafka'))]
    t.after(() => user.close())
    const fields = ['queue', 'keys', 'body', 'isBodyNull', 'headers']
    const browse = (...names: string[]) => cli.sees(`message browse ${TOPIC}`, ...names)
    const before = await browse(...fields)
    for (const place of await browse('queue', 'offset'))
      await cli.does(`message resend ${TOPIC} --queue ${place.replace(' ', ' --offset ')}`)
    assert.deepEqual((await browse(...fields)).sort(), [...before, ...before].sort())
    assert.deepEqual(await cli.sees(`topic purge ${TOPIC} --yes`, 'messages'), ['10'])
    for (const { high, low } of await user.admin.fetchTopicOffsets(TOPIC)) assert.equal(low, high)
    assert.deepEqual(await browse('body'), [])
  })
})

describe('topic purge', () => {
  it('needs the right to delete, and keeps the topic and its offsets [sweep]', async (t) => {
    const { cli, system } = await start(t)
    await cli.does(
      'acl create-user shop --password shop-secret',
      'acl grant User:shop Topic:orders Pub,Sub,Get',
    )
    const shop = Object.assign(new Operator(system), {
      credentials: { accessKey: 'shop', secretKey: 'shop-secret' },
    })
    await shop.fails('topic purge orders --yes', /Delete/)
    await cli.fails('topic purge orders', /--yes/)
    await cli.fails('topic purge TBW102 --yes', /system topic|TBW102/)
    assert.deepEqual(await cli.sees('topic purge orders --yes', 'messages'), ['3'])
    await cli.does('message send orders d')
    assert.deepEqual(await bodiesOf(cli), ['d'])
    assert.deepEqual(await cli.sees('group summary --group billing', 'lag'), ['1'])
    await assertAudited(cli, /root TERN_PURGE_TOPIC Topic:orders deletedCount=3/)
    await cli.does('queue create jobs', 'queue send jobs a', 'queue purge jobs --yes')
    await assertAudited(cli, /root TERN_PURGE_QUEUE .*Queue:jobs.* deletedCount=1/)
  })
})

describe('the preview of topic purge', () => {
  it('counts what the purge deletes, also in a topic that nobody may read', async (t) => {
    const { cli } = await start(t)
    await cli.does('topic perm orders W')
    Object.assign(cli, { isTerminal: true, typed: 'no' })
    const codes: number[] = []
    cli.onRequest = ({ code }) => codes.push(code)
    await cli.run('topic', 'purge', 'orders')
    assert.deepEqual(
      codes.filter(
        (code) => code === RequestCode.TERN_PREVIEW_PURGE || code === RequestCode.TERN_PURGE_TOPIC,
      ),
      [RequestCode.TERN_PREVIEW_PURGE],
    )
    assert.match(cli.question, /Lost: up to 3 messages/)
    assert.deepEqual(await cli.sees('topic purge orders --yes', 'messages'), ['3'])
    await cli.does('topic purge missing --yes --if-exists')
  })
})

describe('topic purge', () => {
  it('empties the topic of traces, but no other system topic', async (t) => {
    const { cli, system } = await start(t, { traceTopicEnable: 'true' })
    await (await system.client(ROOT)).producer().send({ topic: 'RMQ_SYS_TRACE_TOPIC', body: 'trace' })
    assert.deepEqual(await cli.sees('topic purge RMQ_SYS_TRACE_TOPIC --yes', 'messages'), ['1'])
    assert.deepEqual(await bodiesOf(cli, 'RMQ_SYS_TRACE_TOPIC'), [])
    await cli.fails('topic purge RMQ_SYS_TRANS_HALF_TOPIC --yes', /cannot be emptied/)
  })
})

describe('client close', () => {
  it('closes the listed connections of each protocol [sweep]', async (t) => {
    const { cli, system } = await start(t)
    for (const driver of drivers.filter(({ protocol }) =>
      /^(kafka|amqp|amqp10|openwire|stomp)$/.test(protocol),
    )) {
      const client = await driver.connect(system.addressOf(driver.port ?? driver.protocol), ROOT)
      await client.send('orders', 'x')
      const listed = async () =>
        (await cli.sees('client list', 'protocol', 'address')).filter((row) => !row.startsWith('remoting'))
      const rows = await listed()
      assert.ok(rows.length > 0, driver.protocol)
      for (const row of new Set(rows)) await cli.does(`client close ${row.split(' ').at(-1)}`)
      await until(async () => (await listed()).length === 0)
      await assert.rejects(client.send('orders', 'y', 1000), driver.protocol)
      await client.close()
    }
    await assertAudited(cli, /root TERN_CLOSE_CONNECTION .*clientAddr=127\.0\.0\.1:\d+ closedCount=1/)
    await cli.fails('client close 127.0.0.1:1', /No broker has a connection/)
    await assertAudited(cli, /clientAddr=127\.0\.0\.1:1 closedCount=0/)
  })
})

describe('a Raft group', () => {
  it('keeps a purge at the next leader, and closes the client of a follower [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    const { cli } = group
    await group.topic()
    await (await group.clientVia(group.follower))
      .producer({ group: 'shop' })
      .send({ topic: 'orders', body: 'a' })
    const addresses = async () =>
      (await cli.rows<{ address: string }>('client', 'list', '--group', 'shop')).map(({ address }) => address)
    const address = await eventually(async () => (await addresses())[0] ?? assert.fail('not listed'))
    await cli.json('client', 'close', address)
    await until(async () => !(await addresses()).includes(address))
    await cli.json('topic', 'purge', 'orders', '--yes')
    await group.crashLeader()
    await group.settled()
    const [queue] = await eventually(() => cli.rows<{ minOffset: number }>('topic', 'status', 'orders'))
    assert.equal(queue?.minOffset, 1)
  })
})
