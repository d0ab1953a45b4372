import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { cleanReason, reasonOf } from '../../../../protocol/message/dead-letter-reason.ts'
import { copyFields } from '../../../../protocol/message/message-copy.ts'
import { subscriptionGroupConfig } from '../../../../protocol/model/subscription-group-config.ts'
import { ModuleFixture } from '../../../test-kit/module-fixture.ts'
import { TestPops } from '../../test-kit/test-pops.ts'
import { rocketmqModel } from '../rocketmq-model.ts'
import type { MessageRetry } from './message-retry.ts'

const [RETRY, DLQ] = ['%RETRY%billing', '%DLQ%billing']
const INHERITED = { TERN_DLQ_CAUSE: 'denied', TERN_DLQ_REASON: 'inherited' }

function opened(t: TestContext): ModuleFixture {
  const test = ModuleFixture.open({ store: { commitLogFileBytes: 1024 * 1024 } })
  t.after(() => test.close())
  for (const name of ['orders', RETRY, DLQ]) test.topic(name, 1)
  test.broker.groups.put({ ...subscriptionGroupConfig('billing'), retryMaxTimes: 0 })
  return test
}

async function sendBack(
  test: ModuleFixture,
  given: Partial<Parameters<MessageRetry['sendBack']>[0]>,
  properties: Record<string, string> = INHERITED,
): Promise<void> {
  const physicalOffset = await test.send({ topic: 'orders', properties })
  const request = { group: 'billing', delayLevel: 0, reconsumeTimesMax: undefined, isUnitMode: false }
  await Promise.all([
    test.broker.feature(rocketmqModel).retry.sendBack({ ...request, physicalOffset, ...given }),
    test.clock.settle(),
  ])
}

async function reasons(test: ModuleFixture): Promise<string[]> {
  return (await test.messages(DLQ)).map(({ properties }) =>
    Object.keys(INHERITED)
      .flatMap((name) => properties.get(name) ?? [])
      .join(': '),
  )
}

describe('the cause of a dead letter', () => {
  it('follows from a send-back, and is left out of a redrive', async (t) => {
    const test = opened(t)
    await sendBack(test, {})
    await sendBack(test, { delayLevel: -1, reason: 'card\u0002KEYS\u0001declined' })
    await sendBack(test, { delayLevel: -1, cause: 'ordered' })
    assert.deepEqual(await reasons(test), ['exhausted', 'rejected: card KEYS declined', 'ordered'])
    for (const letter of await test.messages(DLQ))
      assert.doesNotMatch(
        String(copyFields(letter, { topic: RETRY, queueId: 0, drop: [] }).properties),
        /TERN_/,
      )
  })

  it('outlasts the reason in a full record', async (t) => {
    const test = opened(t)
    await sendBack(test, { reconsumeTimesMax: 3, reason: 'r'.repeat(500) }, { own: 'x'.repeat(32_560) })
    assert.deepEqual(await reasons(test), ['tooLarge'])
  })

  it('is set in copies that clients send', async (t) => {
    const test = opened(t)
    const given = { TERN_GIVEN_CAUSE: 'rejected', TERN_DLQ_REASON: 'no\ncard' }
    await test.send({ topic: RETRY, reconsumeTimes: 1, properties: INHERITED })
    await test.send({ topic: RETRY, reconsumeTimes: 1, properties: given })
    await test.send({ topic: RETRY, properties: { DELAY: '3', own: 'x'.repeat(32_000) } })
    await test.send({ topic: DLQ, properties: { ...INHERITED, TERN_GIVEN_CAUSE: 'denied' } })
    assert.deepEqual(await reasons(test), ['exhausted', 'rejected: no card', 'tooLarge', 'rejected'])
  })

  it('stays in a dead letter that is restored', async (t) => {
    const test = opened(t)
    await test.send({ topic: DLQ, properties: { ...INHERITED, COPIED_FROM: '1' } })
    assert.deepEqual(await reasons(test), ['denied: inherited'])
  })

  it('is set for popped messages', async (t) => {
    const test = opened(t)
    const pops = new TestPops(test, { countMax: 1, invisibleMs: 500 })
    for (let count = 0; count < 3; count++) await test.send({ topic: 'orders', properties: INHERITED })
    await pops.pop()
    await test.clock.advance(700)
    for (const isOrdered of [false, true])
      for (const held of (await pops.pop({ isOrdered })) ?? [])
        await Promise.all([
          test.broker.feature(rocketmqModel).pops.deadLetters.move(held),
          test.clock.settle(),
        ])
    assert.deepEqual(await reasons(test), ['unacknowledged', 'rejected', 'ordered'])
  })

  it('is unknown for an old dead letter', () => {
    assert.deepEqual(reasonOf(new Map()), { cause: 'unknown', reason: undefined })
  })

  it('comes with at most 512 bytes of whole, printable characters', () => {
    assert.equal(cleanReason(`a${'😀'.repeat(1000)}`), `a${'😀'.repeat(127)}`)
    assert.equal(cleanReason('\u001b[2J\u202ea\ud800'), '[2J a')
    assert.equal(cleanReason('\n'), undefined)
  })
})

describe('a rejected message', () => {
  it('is marked for a redrive if its group pops', async (t) => {
    const test = opened(t)
    await sendBack(test, { delayLevel: -1 })
    await new TestPops(test, { countMax: 1, invisibleMs: 60_000 }).pop()
    await sendBack(test, { delayLevel: -1 })
    const marks = (await test.messages(DLQ)).map(({ properties }) => properties.has('1ST_POP_TIME'))
    assert.deepEqual(marks, [false, true])
  })
})
