import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { createServer } from 'node:net'
import { describe, it } from 'node:test'
import { deflateSync } from 'node:zlib'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import { type Client, ClientError } from '#ternmq/client/index.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { offsetMessageIdText } from '#ternmq/protocol/message/message-id.ts'
import { until } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem, untilTopic } from '../harness/test-system.ts'
import { FastClock } from './fast-clock.ts'

interface Shown {
  readonly broker: string
  readonly queue: number
  readonly offset: number
  readonly offsetId: string
  readonly storedMs: number
  readonly body: string
  readonly bodyBase64?: string
  readonly isBodyCut?: boolean
  readonly cursor?: string
  readonly propertyMap: Readonly<Record<string, string>>
}

/** No page ends early on a slow machine, as the time of this command line stands still. */
function cliOf(system: TestSystem): TestCli {
  const cli = new TestCli(system)
  cli.clock = Object.assign(new RealClock(), { monoMs: () => 0 })
  return cli
}

async function started(
  t: Parameters<typeof TestSystem.start>[0],
  queueCount: number,
): Promise<{ cli: TestCli; client: Client }> {
  const system = await TestSystem.start(t)
  const client = await system.client()
  await client.admin.createTopic({ topic: 'orders', queueCount })
  return { cli: cliOf(system), client }
}

/** All pages of `orders`. */
async function pages(
  cli: TestCli,
  words: readonly string[],
  between?: () => Promise<unknown>,
): Promise<Shown[]> {
  const all: Shown[] = []
  for (let more: string[] = []; ; await between?.()) {
    const rows = await cli.json<Shown[]>('message', 'browse', 'orders', ...words, ...more)
    all.push(...rows)
    const cursor = rows.at(-1)?.cursor
    if (cursor === undefined) return all
    more = ['--cursor', cursor]
  }
}

const bodiesOf = (rows: readonly Shown[]): string[] => rows.map(({ body }) => body)

function linesOf(out: string): Shown[] {
  return out
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line))
}

describe('message browse', () => {
  it('shows each message once, in the order of time, with equal times, two brokers and new messages [sweep]', async (t) => {
    const system = await TestSystem.start(t)
    const stopOther = await system.addBroker('broker-b')
    const [client, cli] = [await system.client(), cliOf(system)]
    await until(async () => (await client.admin.clusterInfo()).brokerAddrTable.size === 2)
    await client.admin.createTopic({ topic: 'orders', queueCount: 3 })
    const producer = client.producer()
    const bodies = Array.from({ length: 120 }, (_, i) => `m${i}`)
    // the messages of a batch have the same time
    for (let at = 0; at < bodies.length; at += 10)
      await producer.sendBatch(bodies.slice(at, at + 10).map((body) => ({ topic: 'orders', body })))
    const newest = await pages(cli, ['--max', '17'], () => producer.send({ topic: 'orders', body: 'new' }))
    assert.deepEqual(bodiesOf(newest).sort(), bodies.toSorted())
    assert.equal(new Set(newest.map(({ broker }) => broker)).size, 2)
    const times = newest.map(({ storedMs }) => storedMs)
    assert.deepEqual(
      times,
      times.toSorted((one, other) => other - one),
    )
    let added = 0
    const add = async (): Promise<unknown> => ++added < 3 && producer.send({ topic: 'orders', body: 'later' })
    const oldest = await pages(cli, ['--max', '23', '--oldest-first'], add)
    assert.deepEqual(bodiesOf(oldest).sort(), [...bodies, ...Array(7).fill('new'), 'later', 'later'].sort())
    const [from, to] = [times[90] ?? 0, times[20] ?? 0]
    const within = bodiesOf(oldest.filter(({ storedMs }) => storedMs >= from && storedMs < to)).sort()
    for (const order of [[], ['--oldest-first']])
      assert.deepEqual(
        bodiesOf(await pages(cli, ['--from', `${from}`, '--to', `${to}`, '--max', '30', ...order])).sort(),
        within,
      )
    await stopOther()
  })

  it('continues when messages expire between two pages, and warns of a broker that does not respond', async (t) => {
    const settings = { mappedFileSizeCommitLog: '65536', maxMessageSize: '32768', fileReservedTime: '0' }
    const system = await TestSystem.start(t, { settings })
    const [client, cli] = [await system.client(), cliOf(system)]
    await client.admin.createTopic({ topic: 'orders', queueCount: 1 })
    for (let i = 0; i < 60; i++) await client.producer().send({ topic: 'orders', body: randomBytes(3000) })
    const cursorOf = async (...words: string[]): Promise<string> =>
      (await cli.json<Shown[]>('message', 'browse', 'orders', '--max', '2', ...words))[1]?.cursor ?? ''
    const [newest, oldest] = [await cursorOf(), await cursorOf('--oldest-first')]
    const [queue = assert.fail()] = await client.admin.queues('orders')
    // files are deleted only after a checkpoint
    await system.stopBroker()
    await system.startBroker()
    await untilTopic(client, 'orders')
    const address = `127.0.0.1:${system.broker?.settings.advertised.port}`
    await until(async () => {
      await client.admin.ask(address, { code: RequestCode.DELETE_EXPIRED_COMMITLOG })
      return (await client.admin.minOffset(queue)) >= 40
    })
    const min = await client.admin.minOffset(queue)
    const offsetsOf = async (...words: string[]): Promise<number[]> =>
      (await cli.json<Shown[]>('message', 'browse', 'orders', ...words)).map(({ offset }) => offset)
    const kept = Array.from({ length: 60 - min }, (_, i) => min + i)
    assert.deepEqual(await offsetsOf('--cursor', oldest, '--oldest-first'), kept)
    assert.deepEqual(await offsetsOf('--cursor', newest), kept.slice(0, -2).reverse())
    cli.onRequest = ({ code }) => {
      if (code === RequestCode.PULL_MESSAGE) throw new ClientError('timeout', 'no response')
    }
    const silent = await cli.run('message', 'browse', 'orders')
    assert.deepEqual([silent.exitCode, /messages of \S+ are left out/.test(silent.error)], [0, true])
    const waiting = new FastClock()
    cli.clock = waiting
    cli.onRequest = ({ code }) => {
      if (code !== RequestCode.PULL_MESSAGE) return
      waiting.aheadMs += 20_000
      throw new ClientError('timeout', 'no response')
    }
    assert.equal((await cli.run('message', 'export', 'orders')).exitCode, 1)
  })

  it('pages through 1,000 queues [sweep]', async (t) => {
    const { cli, client } = await started(t, 1000)
    const producer = client.producer()
    const bodies = Array.from({ length: 150 }, (_, i) => `m${i}`)
    await Promise.all(
      bodies.map((body, i) => producer.send({ topic: 'orders', body }, { queueIndex: i * 7 })),
    )
    assert.deepEqual(bodiesOf(await pages(cli, ['--max', '80'])).sort(), bodies.toSorted())
  })

  it('filters as print, export and tail do, also by SQL that the broker has not enabled', async (t) => {
    const { cli, client } = await started(t, 1)
    for (let i = 0; i < 6; i++)
      await client.producer().send({
        topic: 'orders',
        body: `m${i}`,
        tag: i < 4 ? 'A' : 'B',
        keys: `k${i}`,
        properties: { n: `${i}` },
      })
    const sql = ['orders', '--sql', 'n > 1', '--tags', 'A']
    assert.deepEqual(bodiesOf(await cli.json('message', 'browse', ...sql)), ['m3', 'm2'])
    assert.deepEqual(bodiesOf(await cli.json('message', 'print', ...sql)), ['m2', 'm3'])
    assert.deepEqual(bodiesOf(linesOf((await cli.run('message', 'export', ...sql)).out)), ['m2', 'm3'])
    assert.match((await cli.run('tail', ...sql, '--from', '0', '--max', '2')).out, /^.* m2\n.* m3\n$/)
    assert.deepEqual(bodiesOf(await pages(cli, ['--grep', 'm4'])), ['m4'])
    assert.deepEqual(bodiesOf(await pages(cli, ['--key', 'k1'])), ['m1'])
    assert.deepEqual(bodiesOf(await pages(cli, ['--offset', '3', '--max', '2'])), ['m3', 'm4', 'm5'])
    const wrong = await cli.run('message', 'browse', 'orders', '--sql', 'n >')
    assert.deepEqual([wrong.exitCode, /--sql is invalid/.test(wrong.error)], [2, true])

    const cursor = (await cli.json<Shown[]>('message', 'browse', 'orders', '--max', '1'))[0]?.cursor ?? ''
    const forged = (json: string): string => deflateSync(json).toString('base64url')
    const browse = (...words: string[]) => cli.run('message', 'browse', 'orders', '--cursor', ...words)
    for (const text of [
      'x',
      cursor.slice(0, -3),
      forged('{}'),
      forged('["newest orders",[["broker-a",[-1]]]]'),
      forged(' '.repeat(5e6)),
    ])
      assert.match((await browse(text)).error, /--cursor is .* begin with the first page/)
    assert.match((await browse(cursor, '--oldest-first')).error, /another topic or order/)
    const beyond = await browse(forged('["newest orders",[["broker-a",[9000000000000]]]]'), '--json')
    assert.equal(JSON.parse(beyond.out).length, 6, 'as after the topic was created again')
  })

  it('cuts long bodies, and reads large messages between small ones backwards', async (t) => {
    const { cli, client } = await started(t, 1)
    const producer = client.producer()
    const large = randomBytes(600_000)
    const bodies = ['订'.repeat(100_000), large, large, large, large, ...Array(6).fill('small')]
    for (const body of bodies) await producer.send({ topic: 'orders', body })
    const rows = await pages(cli, [])
    assert.deepEqual(
      rows.map(({ offset }) => offset),
      [...bodies.keys()].reverse(),
    )
    assert.deepEqual([rows.at(-1)?.body, rows.at(-1)?.isBodyCut], [`${'订'.repeat(1365)}...`, true])
    assert(
      Buffer.from(rows.at(-2)?.bodyBase64 ?? '', 'base64')
        .subarray(0, 4000)
        .equals(large.subarray(0, 4000)),
    )
  })
})

describe('message export', () => {
  it('writes NDJSON that message send takes back, and CSV', async (t) => {
    const { cli, client } = await started(t, 1)
    await client.admin.createTopic({ topic: 'copies', queueCount: 1 })
    const producer = client.producer()
    await producer.send({
      topic: 'orders',
      body: Buffer.from([0xff, 0, 1]),
      tag: '007',
      keys: ['a', 'b'],
      flag: 7,
    })
    await producer.send({ topic: 'orders', body: '=1+1\r\n"订单"\u001b', properties: { region: ' north ' } })
    await cli.json('message', 'send', 'orders', 'x'.repeat(9000), '--message-group', 'cart-1')
    const exported = async (topic: string): Promise<string> => (await cli.run('message', 'export', topic)).out
    cli.files.set('orders.ndjson', await exported('orders'))
    assert.equal((await cli.run('message', 'send', 'copies', '--file', 'orders.ndjson')).error, '')
    const contentOf = (out: string): unknown[] =>
      linesOf(out).map(({ body, bodyBase64, propertyMap: { TAGS, KEYS, region, __SHARDINGKEY: group } }) => [
        bodyBase64 ?? body,
        TAGS,
        KEYS,
        region,
        group,
      ])
    const expected = [
      ['/wAB', '007', 'a b', undefined, undefined],
      ['=1+1\r\n"订单"\u001b', undefined, undefined, ' north ', undefined],
      ['x'.repeat(9000), undefined, undefined, undefined, 'cart-1'],
    ]
    assert.deepEqual(contentOf(await exported('orders')), expected)
    assert.deepEqual(contentOf(await exported('copies')), expected)
    const csv = ['message', 'export', 'orders', '--format', 'csv']
    const { out } = await cli.run(...csv)
    assert.match(out, /^\ufefftopic,broker,queue,offset,.*,body,bodyBase64,.*\r\n.*,'007,.*,\/wAB,/)
    assert(out.includes('"\'=1+1\r\n""订单""\u001b"'))
    cli.isTerminal = true
    assert(!(await cli.run(...csv)).out.includes('"\u001b'), 'a terminal gets no control characters')
  })
})

describe('an offset id', () => {
  it('finds its message without a topic, and leads to no server outside of the cluster', async (t) => {
    const { cli, client } = await started(t, 1)
    const { offsetMessageId = '' } = await client.producer().send({ topic: 'orders', body: 'm' })
    const { body, broker } = await cli.json<Shown>('message', 'get', offsetMessageId)
    assert.deepEqual([body, broker], ['m', 'broker-a'])
    let connections = 0
    const other = createServer((socket) => {
      connections++
      socket.destroy()
    })
    await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve))
    t.after(() => void other.close())
    const id = offsetMessageIdText({
      host: { ip: '127.0.0.1', port: (other.address() as { port: number }).port },
      offset: 0,
    })
    cli.onRequest = ({ code }) => assert.notEqual(code, RequestCode.RESUME_CHECK_HALF_MESSAGE)
    for (const words of [
      ['message', 'get'],
      ['message', 'get', 'orders'],
      ['transaction', 'resume'],
    ])
      assert.match((await cli.run(...words, id)).error, /no (broker has a )?message with/)
    assert.equal(connections, 0)
  })
})
