import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { SerializeType } from '../../../../protocol/frame/frame.ts'
import type { RemotingCommand } from '../../../../protocol/frame/remoting-command.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import { decodeMessages } from '../../../../protocol/message/message-codec.ts'
import { BATCH_COUNT_MAX } from '../../model/send/batch-check.ts'
import { TestGateway } from '../test-kit/test-gateway.ts'

const LONG = {
  producerGroup: 'g',
  topic: 'orders',
  defaultTopic: 'TBW102',
  defaultTopicQueueNums: '4',
  queueId: '1',
  sysFlag: '0',
  bornTimestamp: '1',
  flag: '7',
  properties: 'TAGS\u0001A\u0002',
  reconsumeTimes: '0',
}
const SHORT = {
  a: 'g',
  b: 'orders',
  c: 'TBW102',
  d: '4',
  e: '1',
  f: '0',
  g: '1',
  h: '7',
  i: 'TAGS\u0001A\u0002',
}

/** Returns an entry of a batch: sizes, magic, CRC, flag, body, properties. */
function entry(body: string, properties = ''): Buffer {
  const bytes = Buffer.alloc(22 + body.length + properties.length)
  bytes.writeInt32BE(bytes.length)
  bytes.writeInt32BE(body.length, 16)
  bytes.write(body, 20)
  bytes.writeInt16BE(properties.length, 20 + body.length)
  bytes.write(properties, 22 + body.length)
  return bytes
}

const DELAYS = ['DELAY', 'TIMER_DELAY_SEC', 'TIMER_DELAY_MS', 'TIMER_DELIVER_MS']

type Answer = Promise<RemotingCommand | undefined>

/**
 * Returns functions that send one message with given properties, or a batch of three whose second
 * message has some of its own.
 */
async function shop(t: TestContext): Promise<{
  gateway: TestGateway
  one: (properties: string) => Answer
  batch: (own: string, shared?: string) => Answer
}> {
  const gateway = await TestGateway.open()
  t.after(() => gateway.close())
  gateway.test.topic('orders')
  const client = await gateway.connect()
  const ask = async (code: number, i: string, body: Buffer): Answer =>
    (await client.ask(code, { ...SHORT, i }, { body })).response
  return {
    gateway,
    one: (properties) => ask(RequestCode.SEND_MESSAGE_V2, properties, Buffer.from('m')),
    batch: (own, shared = '') =>
      ask(RequestCode.SEND_BATCH_MESSAGE, shared, Buffer.concat([entry('a'), entry('b', own), entry('c')])),
  }
}

describe('sends through the RocketMQ gateway', () => {
  it('accept long and short field names with any code, in both header formats', async (t) => {
    const gateway = await TestGateway.open()
    t.after(() => gateway.close())
    gateway.test.topic('orders')
    const client = await gateway.connect()
    let count = 0
    for (const code of [RequestCode.SEND_MESSAGE, RequestCode.SEND_MESSAGE_V2]) {
      for (const fields of [LONG, SHORT]) {
        for (const serializeType of [SerializeType.JSON, SerializeType.ROCKETMQ]) {
          const { response } = await client.ask(code, fields, { body: Buffer.from('m'), serializeType })
          assert.equal(response?.code, ResponseCode.SUCCESS)
          assert.deepEqual(
            [response.extFields.queueId, response.extFields.queueOffset],
            ['1', String(count++)],
          )
        }
      }
    }
    for (const message of await gateway.test.messages('orders', 1)) {
      assert.deepEqual([message.flag, message.properties.get('TAGS')], [7, 'A'])
    }
  })

  it('return the ids of all messages of a batch, and the offset of the first [sweep]', async (t) => {
    const gateway = await TestGateway.open()
    t.after(() => gateway.close())
    gateway.test.topic('orders')
    const client = await gateway.connect()
    const body = Buffer.concat(['m0', 'm1', 'm2'].map((text) => entry(text)))
    const { response } = await client.ask(RequestCode.SEND_BATCH_MESSAGE, { ...SHORT, m: 'true' }, { body })
    assert.equal(response?.code, ResponseCode.SUCCESS)
    assert.equal(response.extFields.msgId?.split(',').length, 3)
    assert.deepEqual([response.extFields.queueId, response.extFields.queueOffset], ['1', '0'])
    assert.deepEqual(await gateway.test.bodies('orders', 1), ['m0', 'm1', 'm2'])
  })

  it('are batches with any request code if their field batch is true [sweep]', async (t) => {
    const gateway = await TestGateway.open()
    t.after(() => gateway.close())
    gateway.test.topic('orders')
    const client = await gateway.connect()
    const body = Buffer.concat(['m0', 'm1'].map((text) => entry(text)))
    await client.ask(RequestCode.SEND_MESSAGE_V2, { ...SHORT, m: 'true' }, { body })
    await client.ask(RequestCode.SEND_MESSAGE, { ...LONG, batch: 'true' }, { body })
    assert.deepEqual(await gateway.test.bodies('orders', 1), ['m0', 'm1', 'm0', 'm1'])
  })

  it('return FLUSH_SLAVE_TIMEOUT if no slave has copied the message in time', async (t) => {
    const { gateway, one, batch } = await shop(t)
    gateway.test.loseSlaves()
    for (const response of [await one(''), await one('TIMER_DELAY_MS\u0001500\u0002'), await batch('')])
      assert.equal(response?.code, ResponseCode.FLUSH_SLAVE_TIMEOUT)
    assert.equal((await gateway.test.bodies('orders', 1)).length, 4)
  })

  it('are rejected if their fields would prevent delivery', async (t) => {
    const gateway = await TestGateway.open()
    t.after(() => gateway.close())
    gateway.test.topic('orders')
    const client = await gateway.connect()
    const codeOf = async (fields: Record<string, string>): Promise<number | undefined> =>
      (await client.ask(RequestCode.SEND_MESSAGE_V2, { ...SHORT, ...fields }, { body: Buffer.from('m') }))
        .response?.code
    // prepared and rolled back without a transaction, all flags, too many bits, an unknown
    // compression
    for (const f of ['4', '12', '-1', '99999999999', '1025'])
      assert.equal(await codeOf({ f }), ResponseCode.MESSAGE_ILLEGAL, `sysFlag ${f}`)
    assert.equal(await codeOf({ h: '99999999999' }), ResponseCode.MESSAGE_ILLEGAL)
    assert.equal(await codeOf({ j: '-99999999999' }), ResponseCode.MESSAGE_ILLEGAL)
    assert.deepEqual(await gateway.test.bodies('orders', 1), [])
    for (const f of ['0', '1', '2', '8', '257', '16'])
      assert.equal(await codeOf({ f }), ResponseCode.SUCCESS, `sysFlag ${f}`)
    assert.equal((await gateway.test.bodies('orders', 1)).length, 6)
    for (const d of ['-3', '0']) assert.notEqual(await codeOf({ b: 'new', d }), ResponseCode.SUCCESS)
    assert.equal(gateway.test.broker.topics.get('new'), undefined)
  })

  it('are rejected if a numeric property is not a number, in single messages, batches and transactions', async (t) => {
    const { gateway, one, batch } = await shop(t)
    const others = ['CHECK_IMMUNITY_TIME_IN_SECONDS', 'MAX_RECONSUME_TIMES', 'TRANSACTION_CHECK_TIMES']
    for (const name of [...DELAYS, ...others, 'TIMER_ROLL_TIMES', 'REAL_QID', 'INNER_NUM', 'INNER_BASE']) {
      for (const value of ['', '3sw81-abc', ' 3', '3.5', '0x3', '99999999999999999999']) {
        const pair = `${name}\u0001${value}\u0002`
        const responses = [
          await one(pair),
          await one(`${pair}TRAN_MSG\u0001true\u0002`),
          await batch('', pair),
        ]
        for (const response of responses) {
          assert.equal(response?.code, ResponseCode.MESSAGE_ILLEGAL, `${name} ${value}`)
          assert.match(response.remark ?? '', new RegExp(name))
        }
      }
    }
    assert.equal((await batch('INNER_NUM\u0001x\u0002'))?.code, ResponseCode.MESSAGE_ILLEGAL)
    assert.deepEqual(await gateway.test.bodies('orders', 1), [])
    assert.match(
      (await one('DELAY\u00012147483648\u0002'))?.remark ?? '',
      /DELAY is too large, more than 2147483647/,
    )
    // parsed as in Java
    for (const value of ['0', '-1', '+0', '00'])
      assert.equal((await one(`DELAY\u0001${value}\u0002`))?.code, ResponseCode.SUCCESS)
    assert.equal((await one('DELAY\u0001+1\u0002'))?.code, ResponseCode.SUCCESS)
    assert.equal((await gateway.test.bodies('orders', 1)).length, 4)
    await gateway.test.clock.advance(1100)
    assert.equal((await gateway.test.bodies('orders', 1)).length, 5)
  })

  it('accept all properties that brokers add, because consumers and consoles resend them', async (t) => {
    const { gateway, one, batch } = await shop(t)
    const noted = {
      DELAY: '0',
      REAL_TOPIC: 'orders',
      REAL_QID: '3',
      RECONSUME_TIME: '2',
      MAX_RECONSUME_TIMES: '-1',
      TIMER_ROLL_TIMES: '2',
      TIMER_OUT_MS: '1735689600000',
      TIMER_DELAY_MS: '5000',
      TIMER_ENQUEUE_MS: '1735689600000',
      TIMER_DEQUEUE_MS: '1735689600000',
      TRANSACTION_CHECK_TIMES: '1',
      CHECK_IMMUNITY_TIME_IN_SECONDS: '-1',
      INNER_NUM: '4',
      INNER_BASE: '0',
    }
    const pairs = Object.entries(noted).map(([name, value]) => `${name}\u0001${value}\u0002`)
    for (const response of [await one(pairs.join('')), await batch(pairs.join(''))])
      assert.equal(response?.code, ResponseCode.SUCCESS, response?.remark)
    assert.equal((await gateway.test.bodies('orders', 1)).length, 4)
  })

  it('reject a whole batch if one of its messages has a delay, which would be ignored', async (t) => {
    const { gateway, batch } = await shop(t)
    for (const name of DELAYS) {
      for (const value of ['3', 'x'])
        assert.equal((await batch(`${name}\u0001${value}\u0002`))?.code, ResponseCode.MESSAGE_ILLEGAL, name)
    }
    assert.deepEqual(await gateway.test.bodies('orders', 1), [])
    assert.equal((await batch('DELAY\u00010\u0002'))?.code, ResponseCode.SUCCESS)
    assert.deepEqual(await gateway.test.bodies('orders', 1), ['a', 'b', 'c'])
  })

  it('keep their order behind a large batch, which is found by its keys [sweep]', async (t) => {
    const index = { slotCount: 1000, entryCount: 100_000 }
    const gateway = await TestGateway.open({ store: { commitLogFileBytes: 4 << 20, index } })
    t.after(() => gateway.close())
    gateway.test.topic('orders')
    const client = await gateway.connect()
    const bodies = Array.from({ length: 3000 }, (_, at) => `m${at}`)
    const body = Buffer.concat(bodies.map((text) => entry(text, `KEYS\u0001key-${text}\u0002`)))
    const batch = client.post(RequestCode.SEND_BATCH_MESSAGE, SHORT, { body })
    const refused = client.post(RequestCode.SEND_BATCH_MESSAGE, SHORT, {
      body: Buffer.concat([body, entry('')]),
    })
    const after = await client.ask(RequestCode.SEND_MESSAGE_V2, SHORT, { body: Buffer.from('after') })
    assert.equal(batch.response?.extFields.msgId?.split(',').length, 3000)
    assert.match(refused.response?.remark ?? '', /empty body/)
    assert.deepEqual(
      [batch.response.extFields.queueOffset, after.response?.extFields.queueOffset],
      ['0', '3000'],
    )
    assert.deepEqual(await gateway.test.bodies('orders', 1), [...bodies, 'after'])
    const search = { topic: 'orders', maxNum: '32', beginTimestamp: '0', endTimestamp: `${2 ** 50}` }
    const { response } = await client.ask(RequestCode.QUERY_MESSAGE, { ...search, key: 'key-m2999' })
    const found = decodeMessages(response?.body ?? Buffer.alloc(0))
    assert.deepEqual(
      found.map((each) => [`${each.body}`, each.properties.get('TAGS')]),
      [['m2999', 'A']],
    )
  })

  it('are refused if the copies of the properties of a batch would take too much memory', async (t) => {
    const gateway = await TestGateway.open()
    t.after(() => gateway.close())
    gateway.test.topic('orders')
    const client = await gateway.connect()
    const body = Buffer.concat(new Array<Buffer>(2000).fill(entry('m')))
    const fields = { ...SHORT, i: `note\u0001${'n'.repeat(30_000)}\u0002` }
    const { response } = await client.ask(RequestCode.SEND_BATCH_MESSAGE, fields, { body })
    assert.equal(response?.code, ResponseCode.MESSAGE_ILLEGAL)
    assert.match(response.remark ?? '', /each of the 2000 messages gets .* send it in parts/)
  })

  it('are limited in the number of messages stored in one turn', async (t) => {
    const gateway = await TestGateway.open()
    t.after(() => gateway.close())
    gateway.test.topic('orders')
    const client = await gateway.connect()
    const body = Buffer.concat(new Array<Buffer>(BATCH_COUNT_MAX + 1).fill(entry('m')))
    const { response } = await client.ask(RequestCode.SEND_BATCH_MESSAGE, { ...SHORT, m: 'true' }, { body })
    assert.equal(response?.code, ResponseCode.MESSAGE_ILLEGAL)
    assert.match(response.remark ?? '', /more than 32768 messages/)
    assert.deepEqual(await gateway.test.bodies('orders', 1), [])
  })

  it('set the unit flag of a new topic if the client is in unit mode', async (t) => {
    const gateway = await TestGateway.open()
    t.after(() => gateway.close())
    const client = await gateway.connect()
    for (const [name, unitMode, topicSysFlag] of [
      ['of-a-unit', 'true', 1],
      ['of-none', 'false', 0],
    ] as const) {
      const queues = { e: '0', k: unitMode }
      await client.ask(
        RequestCode.SEND_MESSAGE_V2,
        { ...SHORT, ...queues, b: name },
        { body: Buffer.from('m') },
      )
      assert.equal(gateway.test.broker.topics.get(name)?.config.topicSysFlag, topicSysFlag)
    }
  })
})
