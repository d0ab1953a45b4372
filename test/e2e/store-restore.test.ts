import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { encodeMessage } from '#ternmq/protocol/message/message-codec.ts'
import { until } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'

const CUT_AT = 5000

interface Restored {
  readonly topic: string
  readonly messages: number
  readonly restored: number
  readonly skipped: number
  readonly failed: number
}

/**
 * The part that recovery has cut off a log: consecutive messages, of which the second is damaged.
 */
function cutLog(messages: readonly { topic: string; body: string; properties: string }[]): Buffer {
  const host = { ip: '127.0.0.1', port: 1 }
  const records: Buffer[] = []
  let commitLogOffset = CUT_AT
  for (const [queueOffset, { topic, body, properties }] of messages.entries()) {
    const record = encodeMessage({
      topic,
      queueId: 0,
      queueOffset,
      commitLogOffset,
      sysFlag: 0,
      flag: 7,
      reconsumeTimes: 0,
      bornTimestamp: 1,
      bornHost: host,
      storeTimestamp: 2,
      storeHost: host,
      preparedTransactionOffset: 0,
      body: Buffer.from(body),
      propertiesBytes: Buffer.from(properties),
    })
    if (queueOffset === 1) record.fill('rubbish', 0, 60)
    records.push(record)
    commitLogOffset += record.length
  }
  return Buffer.concat(records)
}

describe('store restore', () => {
  it('shows the messages that were cut off a log, and sends them once', async (t) => {
    const system = await TestSystem.start(t, {})
    const client = await system.client()
    await client.producer().send({ topic: 'orders', body: 'there' })
    const dir = mkdtempSync(join(tmpdir(), 'ternmq-'))
    t.after(() => rmSync(dir, { recursive: true }))
    for (const name of ['commitlog', 'ternmq/cut']) mkdirSync(join(dir, name), { recursive: true })
    const id = (index: number): string => `UNIQ_KEY\u0001ID${index}\u0002TAGS\u0001A\u0002`
    const waiting = `${id(3)}DELAY\u00011\u0002REAL_TOPIC\u0001orders\u0002REAL_QID\u00010\u0002`
    const cut = cutLog([
      { topic: 'orders', body: 'm0', properties: id(0) },
      { topic: 'orders', body: 'm1', properties: id(1) },
      { topic: 'orders', body: 'm2', properties: 'TAGS\u0001A\u0002' },
      { topic: 'SCHEDULE_TOPIC_XXXX', body: 'm3', properties: waiting },
      { topic: 'RMQ_SYS_TRANS_OP_HALF_TOPIC', body: 'm4', properties: id(4) },
    ])
    writeFileSync(join(dir, 'ternmq/cut', `${String(CUT_AT).padStart(20, '0')}-1`), cut)
    const cli = new TestCli(system)
    const run = (...words: string[]): Promise<Restored[]> => cli.json('store', 'restore', dir, ...words)
    assert.deepEqual(
      (await run()).map(({ topic, messages }) => [topic, messages]),
      [['orders', 3]],
    )
    const offline = await new TestCli().run('-n', '127.0.0.1:1', 'store', 'restore', dir)
    assert.match(offline.out, /orders/, 'the list requires no broker')
    const bodies = (): string[] =>
      ['there', 'm0', 'm1', 'm2', 'm3', 'm4'].filter((body) => seen.includes(body))
    const seen: string[] = []
    const consumer = client.consumer({ group: 'g', topic: 'orders', from: 'earliest' })
    void consumer.run(({ text }) => void seen.push(text))
    const [first] = await run('--send')
    assert.deepEqual([first?.restored, first?.skipped, first?.failed], [3, 0, 0])
    await until(() => seen.length === 4)
    assert.deepEqual(bodies(), ['there', 'm0', 'm2', 'm3'])
    assert.match((await cli.run('store', 'restore', dir, '--send')).out, /No messages to restore/)
    // without the file that records the restored messages, those with a unique id are found in the
    // topic
    rmSync(join(dir, 'ternmq/cut', `${String(CUT_AT).padStart(20, '0')}-1.restored`))
    const [again] = await run('--send')
    assert.deepEqual([again?.restored, again?.skipped], [1, 2])
    await consumer.close()
  })

  it('sends only the committed records of Kafka transactions', async (t) => {
    const system = await TestSystem.start(t, {})
    const cli = new TestCli(system)
    for (const topic of ['orders', 'other']) await cli.json('topic', 'create', topic, '--queues', '1')
    const dir = mkdtempSync(join(tmpdir(), 'ternmq-'))
    t.after(() => rmSync(dir, { recursive: true }))
    for (const name of ['commitlog', 'ternmq/cut']) mkdirSync(join(dir, name), { recursive: true })
    const records = [
      ['orders', 'idempotent', 'p 5 0 0 0'],
      ['orders', 'damaged', 'p 5 0 1 0'],
      ['orders', 'aborted', 't 7 0 0 0'],
      ['orders', 'open', 't 8 0 0 0'],
      ['orders', '', 'a 7 0 0 0'],
      ['orders', 'first', 't 7 0 1 1'],
      ['orders', 'second', 't 7 0 2 0'],
      ['orders', '', 'c 7 0 0 0'],
      ['orders', 'next', 't 7 0 3 0'],
      ['other', '', 'c 8 0 0 0'],
    ].map(([topic = '', body = '', mark]) => ({ topic, body, properties: `TERN_PID\u0001${mark}\u0002` }))
    writeFileSync(join(dir, 'ternmq/cut', `${String(CUT_AT).padStart(20, '0')}-1`), cutLog(records))
    assert.match((await cli.run('store', 'restore', dir)).error, /Kafka transactions have written 2 of these/)
    const rows = await cli.json<Restored[]>('store', 'restore', dir, '--send')
    assert.deepEqual(
      rows.map(({ topic, messages, restored }) => [topic, messages, restored]),
      [['orders', 3, 3]],
    )
    const seen: string[] = []
    const consumer = (await system.client()).consumer({ group: 'g', topic: 'orders', from: 'earliest' })
    void consumer.run(({ text }) => void seen.push(text))
    await until(() => seen.length === 3)
    await consumer.close()
    assert.deepEqual(seen.toSorted(), ['first', 'idempotent', 'second'])
    assert.match((await cli.run('store', 'restore', dir, '--send')).out, /No messages to restore/)
  })

  it('skips delayed messages that still wait, as two brokers can have set aside the same ones', async (t) => {
    const system = await TestSystem.start(t, { settings: { messageDelayLevel: '1h' } })
    await (await system.client()).producer().send({ topic: 'orders', body: 'there' })
    const properties =
      'UNIQ_KEY\u0001ID0\u0002DELAY\u00011\u0002REAL_TOPIC\u0001orders\u0002REAL_QID\u00010\u0002'
    const cut = cutLog([{ topic: 'SCHEDULE_TOPIC_XXXX', body: 'm0', properties }])
    const results: (readonly number[])[] = []
    for (let broker = 0; broker < 2; broker++) {
      const dir = mkdtempSync(join(tmpdir(), 'ternmq-'))
      t.after(() => rmSync(dir, { recursive: true }))
      for (const name of ['commitlog', 'ternmq/cut']) mkdirSync(join(dir, name), { recursive: true })
      writeFileSync(join(dir, 'ternmq/cut', `${String(CUT_AT).padStart(20, '0')}-1`), cut)
      const [result] = await new TestCli(system).json<Restored[]>('store', 'restore', dir, '--send')
      results.push([result?.restored ?? 0, result?.skipped ?? 0])
    }
    assert.deepEqual(results, [
      [1, 0],
      [0, 1],
    ])
  })

  it('names a topic that must be created first', async (t) => {
    const system = await TestSystem.start(t, { settings: { autoCreateTopicEnable: 'false' } })
    const dir = mkdtempSync(join(tmpdir(), 'ternmq-'))
    t.after(() => rmSync(dir, { recursive: true }))
    for (const name of ['commitlog', 'ternmq/cut']) mkdirSync(join(dir, name), { recursive: true })
    const cut = cutLog([{ topic: 'gone', body: 'm0', properties: 'UNIQ_KEY\u0001ID0\u0002' }])
    writeFileSync(join(dir, 'ternmq/cut', `${String(CUT_AT).padStart(20, '0')}-1`), cut)
    const { error } = await new TestCli(system).run('store', 'restore', dir, '--send')
    assert.match(error, /1 messages were not sent. Run ternmq topic create gone, then this command again/)
  })
})
