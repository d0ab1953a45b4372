import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { PopRequest } from '../modules/rocketmq/model/pop/pop-request.ts'
import { TestPops } from '../modules/rocketmq/test-kit/test-pops.ts'
import { TestTransactions } from '../modules/rocketmq/test-kit/test-transactions.ts'
import { RecordScan } from '../protocol/message/record-scan.ts'

const LOG_FILE = '/store/commitlog/00000000000000000000'

/** Groups that pop from the same topic with different options. */
const POPS: readonly Partial<PopRequest>[] = [
  { group: 'billing' },
  { group: 'filtering', expression: 'a' },
  { group: 'ordering', isOrdered: true },
]

/** Returns the value by which a byte of a record is changed (XOR). */
type Damage = (byte: number, index: number) => number

const DAMAGES: readonly Damage[] = [
  () => 0x11,
  // replaced by zeros
  (byte) => byte,
  // wrong length
  (_, index) => (index === 3 ? 0x11 : 0),
  // one wrong byte in the body
  (_, index) => (index === 90 ? 0x01 : 0),
]

interface Written {
  readonly topic: string
  readonly body: string
  readonly at: number
  readonly bytes: Buffer
}

/** Opens a broker with messages in all features. */
async function busy(): Promise<TestTransactions> {
  const tx = TestTransactions.open({ store: { commitLogFileBytes: 256 * 1024 }, bootId: 'boot' })
  const { test } = tx
  const committed = await tx.prepare('committed')
  const rolledBack = await tx.prepare('rolled back')
  for (const body of ['committed by a check', 'asked']) await tx.prepare(body)
  await tx.rounds(2)
  await tx.commit(committed)
  await tx.rollBack(rolledBack)
  const asked = tx.checks.findLastIndex(({ message }) => message.body.toString() === 'committed by a check')
  await tx.commit(tx.checked(asked), { isFromCheck: true })
  await tx.prepare('open')
  for (const topic of ['popped', 'late']) test.topic(topic, 1)
  for (const [index, ms] of [500, 3000, 40_000].entries()) {
    await test.send({ topic: 'late', body: `delayed ${index}`, properties: { DELAY: `${1 + 2 * index}` } })
    await test.send({ topic: 'late', body: `timed ${index}`, properties: { TIMER_DELAY_MS: `${ms}` } })
  }
  for (const [index, tag] of [...'abaabaaba'].entries())
    await test.send({ topic: 'popped', body: `popped ${index}`, properties: { TAGS: tag } })
  await test.clock.advance(1200)
  for (const request of POPS) {
    const pops = popsOf(tx, request)
    const [first, second] = (await pops.pop({ countMax: 3 })) ?? []
    assert(first && second)
    await pops.ack(first)
    await test.clock.advance(50)
    await pops.change(second, 20_000)
    await pops.pop({ countMax: 2 })
  }
  await test.clock.advance(100)
  return tx
}

function popsOf({ test }: TestTransactions, request: Partial<PopRequest>): TestPops {
  return new TestPops(test, { topic: 'popped', invisibleMs: 10_000, ...request })
}

function writtenBy({ test }: TestTransactions): Written[] {
  const { store } = test.broker
  const records: Written[] = []
  const scan = new RecordScan()
  for (let at = 0; at < store.log.end; at += scan.bytes) {
    const bytes = store.recordAt(at)
    assert(bytes && scan.read(bytes, 0, bytes.length, at) === 'message')
    const body = bytes.toString('utf8', scan.bodyAt, scan.bodyEnd)
    records.push({ topic: scan.topic, body, at, bytes: Buffer.from(bytes) })
  }
  return records
}

/**
 * Waits until everything is delivered after a start.
 * @returns an entry per delivery, with the consumer
 */
async function allThatComes(tx: TestTransactions): Promise<string[]> {
  const came: string[] = []
  let index = 0
  for (let round = 0; round < 4; round++) {
    for (const request of POPS) came.push(...(await popAll(popsOf(tx, request))))
    await tx.rounds(1)
    for (; index < tx.checks.length; index++) {
      const isRolledBack = tx.checks[index]?.message.body.toString() === 'rolled back'
      await tx.end(tx.checked(index), isRolledBack ? 'ROLLED_BACK' : 'COMMITTED', { isFromCheck: true })
    }
  }
  const sent = [...(await tx.bodies()), ...(await tx.test.bodies('late'))]
  return [...came, ...sent.map((body) => `consumers: ${body}`)]
}

async function popAll(pops: TestPops): Promise<string[]> {
  const came: string[] = []
  for (let popped = await pops.pop(); popped && popped.length > 0; popped = await pops.pop()) {
    for (const each of popped) {
      came.push(`${pops.request.group}: ${each.body}`)
      await pops.ack(each)
    }
  }
  return came
}

/** Returns the items that `items` contains more often than `others`. */
function without(items: readonly string[], others: readonly string[]): string[] {
  const left = [...others]
  return items.filter((item) => {
    const index = left.indexOf(item)
    if (index >= 0) left.splice(index, 1)
    return index < 0
  })
}

/** Returns what is delivered after a kill with a record damaged in this way, then restores the record. */
async function allBeside(tx: TestTransactions, { at, bytes }: Written, damage: Damage): Promise<string[]> {
  const change = (): void => {
    for (const [index, byte] of bytes.entries()) {
      const xor = damage(byte, index)
      if (xor !== 0) tx.disk.corrupt(LOG_FILE, at + index, xor)
    }
  }
  change()
  const again = tx.killed()
  const came = await allThatComes(again)
  await again.close()
  change()
  return came
}

function assertBeside(whole: string[], came: string[], { body, topic }: Written, damage: Damage): void {
  const text = `${topic}: ${body}, ${damage}`
  const missing = without(whole, came).filter((each) => !each.endsWith(`: ${body}`))
  assert.deepEqual(missing, [], text)
  // without its acknowledgement, a message is delivered again
  const isAck = /"ao":\d/.test(body)
  assert.equal(without(came, whole).length, isAck ? 1 : 0, text)
}

describe('one damaged record', () => {
  it('hides no later message, even if that was consumed and only its own header contains its position', async () => {
    const tx = TestTransactions.open({ bootId: 'boot' })
    const at: number[] = []
    for (let i = 0; i < 3; i++) at.push(await tx.test.send({ topic: 'orders', body: `${i}` }))
    await tx.test.send({ topic: 'orders', queueId: 1 })
    tx.test.broker.offsets.of('billing', 'orders').commit(0, 3)
    await tx.test.clock.advance(10)
    for (let byte = 0; byte < 50; byte++) tx.disk.corrupt(LOG_FILE, (at[2] ?? 0) + byte, 0x11)
    const { test } = tx.killed()
    await test.send({ topic: 'orders', body: 'next' })
    assert.equal(test.pull('billing', 'orders', 0, 3), 1)
    assert.deepEqual(await test.bodies('orders'), ['0', '1', 'next'])
  })

  for (const stop of ['a kill', 'a clean stop']) {
    it(`affects only itself, whatever the broker wrote it for, after ${stop} [sweep]`, async () => {
      const tx = await busy()
      const records = writtenBy(tx)
      if (stop === 'a clean stop') await tx.close()
      const whole = await allThatComes(tx.killed())
      assert(whole.length > 30 && records.length > 40)
      for (const [index, record] of records.entries()) {
        for (const each of [index, index + 1]) {
          const damage = DAMAGES[each % DAMAGES.length] as Damage
          assertBeside(whole, await allBeside(tx, record, damage), record, damage)
        }
      }
    })
  }
})
