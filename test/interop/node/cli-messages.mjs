// Checks of the commands that read through messages. They are a part of cli.mjs.
import assert from 'node:assert/strict'
import { Reject } from '../../../dist/client/index.js'
import { until } from './checks.mjs'

const bodiesOf = (rows) => rows.map(({ body }) => body)

async function allPages(cli, words) {
  const all = []
  for (let more = []; ; ) {
    const rows = await cli.value('message', 'browse', ...words, ...more)
    all.push(...rows)
    if (!rows.at(-1)?.cursor) return all
    more = ['--cursor', rows.at(-1).cursor]
  }
}

/** The checks with the clients of cli.mjs. */
export function messageChecks(context) {
  return Object.fromEntries(Object.entries(checks).map(([name, check]) => [name, () => check(context)]))
}

const checks = {
  async browse({ cli, producer, newTopic }) {
    const pages = (...words) => allPages(cli, words)
    const topic = await newTopic('cli-browse', 3)
    const bodies = Array.from({ length: 150 }, (_, n) => `m${n}`)
    await Promise.all(
      bodies.map((body, n) => producer.send({ topic, body, keys: body, properties: { n: `${n}` } })),
    )
    await until(async () => (await cli.value('message', 'export', topic)).messages === 150)
    const newest = await pages(topic, '--max', '70')
    assert.deepEqual(bodiesOf(newest).sort(), bodies.toSorted())
    assert.deepEqual(bodiesOf(await pages(topic, '--max', '70', '--oldest-first')).sort(), bodies.toSorted())
    const [from, to] = [newest[140].storedMs, newest[10].storedMs]
    const within = bodiesOf(newest.filter(({ storedMs }) => storedMs >= from && storedMs < to)).sort()
    for (const order of [[], ['--oldest-first']])
      assert.deepEqual(
        bodiesOf(await pages(topic, '--from', `${from}`, '--to', `${to}`, ...order)).sort(),
        within,
      )
    assert.deepEqual(await pages(topic, '--from', `${newest[0].storedMs + 1}`, '--oldest-first'), [])
    assert.equal((await pages(topic, '--to', `${newest[0].storedMs + 1}`, '--max', '200')).length, 150)
    const sql = [topic, '--sql', 'n = 7']
    const [row] = await pages(...sql)
    assert.deepEqual([row.body, row.broker], ['m7', 'broker-a'])
    assert.deepEqual((await cli.values('message', 'export', ...sql))[0].id, row.id)
    assert.deepEqual((await cli.values('tail', ...sql, '--from', '0', '--max', '1'))[0], row)
    assert.deepEqual(await cli.value('message', 'get', row.offsetId), row)
    assert.deepEqual(
      await cli.value('message', 'at', topic, row.broker, `${row.queue}`, `${row.offset}`),
      row,
    )
    await until(async () => (await cli.value('message', 'find', topic, 'm7')).length === 1)
    assert.deepEqual(await cli.value('message', 'find', topic, 'm7'), [row])
  },

  async explain({ cli, client, producer, newTopic }) {
    const topic = await newTopic('cli-explain', 1)
    for (const body of ['good', 'other', 'bad', 'again'])
      await producer.send({ topic, body, tag: body === 'other' ? 'B' : 'A' })
    const consumer = client.consumer({ group: topic, topic, from: 'earliest', filter: 'A' })
    void consumer.run(({ text }) => {
      if (text === 'bad') throw new Reject('bad')
      if (text === 'again') throw new Error('later')
    })
    const stateAt = async (offset) => {
      const { values } = await cli.run('message', 'explain', topic, '--queue', '0', '--offset', `${offset}`)
      return values[0]?.[0]?.state
    }
    for (const [offset, state] of [
      [1, 'filtered'],
      [2, 'deadLetter'],
      [3, 'retrying'],
    ])
      await until(async () => (await stateAt(offset)) === state)
    await consumer.close()
    await until(async () => (await stateAt(0)) === 'consumed')
    await producer.send({ topic, body: 'late', tag: 'A' })
    await until(async () => (await stateAt(4)) === 'noMembers')
  },

  async pending({ cli, isTernmq }) {
    for (const words of [
      ['delay', 'list'],
      ['delay', 'summary'],
      ['transaction', 'pending'],
    ])
      if (isTernmq) assert(Array.isArray(await cli.value(...words)))
      else assert.match(await cli.fail(...words), /does not support TERN_\w+\n {2}Only TernMQ brokers/)
  },
}
