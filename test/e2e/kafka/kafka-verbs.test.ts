import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import { ClientError } from '#ternmq/client/index.ts'
import { OffsetCommit } from '#ternmq/modules/kafka/gateway/groups/offset-commit.ts'
import { PRODUCE } from '#ternmq/modules/kafka/gateway/produce/produce-api.ts'
import { batchOf, produceOf } from '#ternmq/modules/kafka/test-kit/test-batches.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { TestProducer } from '#ternmq/modules/kafka/test-kit/test-transactions.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { until } from '../../harness/eventually.ts'
import { TestCli } from '../../harness/test-cli.ts'
import { FaultLog, TestSystem } from '../../harness/test-system.ts'
import { FastClock } from '../fast-clock.ts'

const [NAME, ALIAS] = ['orders.created', 'orders%created']

const HOLD = /open Kafka transaction holds up queue 0 of orders%created on broker-a at offset 5 /

type Listed = Readonly<Record<string, string | number | boolean>>

/**
 * A queue with 0: a null value, 1: a committed record, 2: its marker, 3: an aborted record, 4: its marker, 5: a record
 * of an open transaction, 6: a message with a key, 7: a committed record, 8: its marker. Group `billing` is at 5.
 */
async function setUp(t: TestContext) {
  const clock = new FastClock()
  const system = await TestSystem.start(t, { clock, settings: { kafkaListenPort: '0' } })
  const [client, cli] = [await system.client(), new TestCli(system)]
  cli.clock = clock
  await client.admin.createTopic({ topic: ALIAS, queueCount: 1 })
  const kafka = new TestKafkaClient(
    await new RealNet(new FaultLog()).connect(system.kafkaAddress ?? assert.fail(), 30_000),
  )
  t.after(() => kafka.close())
  const write = async (id: string, value: string, isCommit?: boolean): Promise<TestProducer> => {
    const producer = new TestProducer(
      async (api, request, codeOf) => codeOf(await kafka.ask(api, request)),
      id,
    )
    producer.timeoutMs = 900_000
    await producer.init()
    await producer.add(NAME, [0])
    assert.equal(await producer.send(NAME, 0, [value]), 0)
    if (isCommit !== undefined) assert.equal(await producer.end(isCommit), 0)
    return producer
  }
  await kafka.ask(PRODUCE, produceOf(NAME, [batchOf([{ key: Buffer.from('gone'), value: null }])]))
  await write('first', 'committed', true)
  await write('second', 'aborted', false)
  const open = await write('shop.open', 'open')
  await client.producer().send({ topic: ALIAS, body: 'behind', keys: ['late'] })
  await write('third', 'committed behind', true)
  await kafka.ask(OffsetCommit, { groupId: 'billing', topics: [{ name: NAME, partitions: [{ offset: 5 }] }] })
  return { cli, client, clock, open }
}

describe('verbs with an open Kafka transaction', () => {
  it('warn that a scan ends at it, unless it ends earlier anyway', async (t) => {
    const { cli, open } = await setUp(t)
    const scans = [['export'], ['print'], ['browse'], ['browse', '--oldest-first']]
    for (const words of scans) {
      const { out, error, exitCode } = await cli.run('message', ...words, ALIAS)
      assert.match(error, HOLD, words.join(' '))
      assert.deepEqual([exitCode, out.includes('committed'), out.includes('behind')], [0, true, false])
    }
    assert.match((await cli.run('audit', ALIAS)).error, HOLD)
    assert.equal((await cli.run('message', 'export', ALIAS, '--to', 'now-1h')).error, '')
    await open.end(true)
    for (const words of scans) {
      const { out, error } = await cli.run('message', ...words, ALIAS)
      assert.deepEqual([error, out.includes('committed behind')], ['', true])
    }
  })

  it('say what is at an offset without a message', async (t) => {
    const { cli } = await setUp(t)
    const reasons = [
      ['2', /marker that commits/],
      ['3', /record of an aborted Kafka transaction/],
      ['4', /marker that aborts/],
      ['5', /record of an open Kafka transaction/],
      ['8', /marker that commits/],
      ['9', /has no message at 9\n$/],
    ] as const
    for (const [offset, reason] of reasons) {
      assert.match((await cli.run('message', 'at', ALIAS, 'broker-a', '0', offset)).error, reason)
      assert.match(
        (await cli.run('message', 'explain', ALIAS, '--queue', '0', '--offset', offset)).error,
        reason,
      )
    }
  })

  it('show the messages behind it, and that consumers wait for them', async (t) => {
    const { cli } = await setUp(t)
    const at = await cli.run('message', 'at', ALIAS, 'broker-a', '0', '7', '--json')
    const { body, id } = JSON.parse(at.out)
    assert.equal(body, 'committed behind')
    assert.match(at.error, HOLD)
    assert.match((await cli.run('message', 'get', ALIAS, id)).error, HOLD)
    const found = await cli.run('message', 'find', ALIAS, 'late')
    assert.match(found.out, /behind/)
    assert.match(found.error, HOLD)
    assert.equal((await cli.run('message', 'find', ALIAS, 'gone')).error, '')
    const [fate] = await cli.json<Listed[]>('message', 'explain', ALIAS, '--queue', '0', '--offset', '6')
    assert.match(String(fate?.finding), HOLD)
  })

  it('list it, and report it when it has been open for long [sweep]', async (t) => {
    const { cli, clock, open } = await setUp(t)
    const pending = async (...words: string[]): Promise<unknown[]> =>
      (await cli.json<Listed[]>('transaction', 'pending', ...words)).map(
        ({ kind, topic, queue, offset, held, group, timeoutSeconds }) =>
          [kind, topic, queue, offset, held, group, timeoutSeconds].join(' '),
      )
    for (const words of [[], ['--group', 'shop.open'], ['--group', 'shop%open']])
      assert.deepEqual(await pending(...words), ['kafka orders%created 0 5 4 shop.open 900'])
    assert.deepEqual(await pending('--group', 'first'), [])
    const checked = async (): Promise<Listed | undefined> => {
      const rows: Listed[] = JSON.parse((await cli.run('doctor', '--read-only', '--json')).out)
      return rows.find(({ what }) => what === 'Kafka transactions of broker-a')
    }
    await cli.json('offset', 'skip', 'billing', ALIAS, '--yes')
    assert.equal((await checked())?.ok, 'yes')
    clock.aheadMs += 120_000
    assert.match(String((await checked())?.todo), /forceTerminateTransaction --transactionalId shop\.open$/)
    await open.end(false)
    assert.deepEqual([await pending(), await checked()], [[], undefined])
  })

  it('explain why a group or tail waits', async (t) => {
    const { cli, clock } = await setUp(t)
    clock.aheadMs += 20_000
    for (const verb of ['progress', 'queues'])
      assert.match((await cli.run('group', verb, 'billing')).error, HOLD)
    const [own, asked] = [new FastClock(), [] as number[]]
    cli.clock = own
    cli.onRequest = ({ code }) => {
      own.aheadMs += 20_000
      if (code === RequestCode.TERN_LIST_KAFKA_TRANSACTIONS && asked.push(code) === 3)
        cli.interruption.abort()
    }
    const { error } = await cli.run('tail', ALIAS, '--from', 'now-1h')
    assert.equal(error.split(HOLD).length, 2, 'it warns once')
  })

  it('name it as the cause of a group that is stuck', async (t) => {
    const { cli, client, clock } = await setUp(t)
    const consumer = client.consumer({ group: 'billing', topic: ALIAS })
    void consumer.run(() => assert.fail('it waits'))
    t.after(() => consumer.close())
    await until(async () => (await cli.json<Listed[]>('group', 'clients', 'billing')).length > 0)
    const stuck = async (): Promise<Listed | undefined> =>
      (await cli.json<Listed[]>('cluster', 'problems', '--stuck-seconds', '5')).find(
        ({ kind }) => kind === 'stuck',
      )
    await stuck()
    clock.aheadMs += 20_000
    const { command, finding } = (await stuck()) ?? assert.fail()
    assert.match(String(finding), HOLD)
    assert.equal(command, 'ternmq transaction pending')
  })

  it('rescue the messages behind it only after its end', async (t) => {
    const { cli, open } = await setUp(t)
    const rescue = ['group', 'rescue', 'billing', ALIAS, '--queues', '2']
    assert.equal((await cli.json<Listed[]>(...rescue, '--dry-run'))[0]?.messages, 0)
    const { out, error } = await cli.run(...rescue)
    assert.match(out, /No unread message of group billing can be moved now/)
    assert.match(error, HOLD)
    await open.end(true)
    assert.equal((await cli.json<Listed[]>(...rescue))[0]?.moved, 3)
  })

  it('work with a broker that does not know the requests', async (t) => {
    const { cli } = await setUp(t)
    cli.onRequest = ({ code }) => {
      if (code === RequestCode.TERN_LIST_KAFKA_TRANSACTIONS || code === RequestCode.TERN_GET_RECORD_KIND)
        throw new ClientError('notSupported', `request type ${code} not supported`, { responseCode: 3 })
    }
    assert.equal((await cli.json<Listed[]>('message', 'browse', ALIAS)).length, 2)
    assert.match((await cli.run('message', 'at', ALIAS, 'broker-a', '0', '2')).error, /no message at 2\n$/)
  })
})

describe('verbs with a topic of Kafka', () => {
  it('show a null value', async (t) => {
    const { cli, client } = await setUp(t)
    const at = ['message', 'at', ALIAS, 'broker-a', '0', '0']
    assert.match((await cli.run(...at)).out, /^body +<null>$/m)
    assert.match((await cli.run('message', 'print', ALIAS)).out, /gone .* <null>$/m)
    const [listed, other] = await cli.json<Listed[]>('message', 'print', ALIAS)
    for (const row of [listed, await cli.json<Listed>(...at)])
      assert.deepEqual([row?.body, row?.isBodyNull], ['', true])
    assert.equal(other?.isBodyNull, undefined)
    const [commitLogOffset, group] = [Number.parseInt(String(listed?.id).slice(16), 16), 'billing']
    const [{ address }] = await cli.json<[{ address: string }]>('broker', 'list')
    const back = { offset: String(commitLogOffset), group, delayLevel: '-1', originTopic: ALIAS }
    await client.admin.ask(address, { code: RequestCode.CONSUMER_SEND_MSG_BACK, extFields: back })
    await until(async () => /gone .* <null>$/m.test((await cli.run('dlq', 'list', group)).out))
  })
})
