import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { QueuesFixture, TestReceiver, textOf } from '../test-kit/test-queues.ts'
import type { QueueMessage } from './model/queue-message.ts'
import type { Receiver } from './model/receiver.ts'

async function join(
  f: QueuesFixture,
  fields: Partial<Receiver>,
  how: 'subscribe' | 'watch' = 'subscribe',
): Promise<TestReceiver> {
  const receiver = Object.assign(new TestReceiver(), { credit: 1e9 }, fields)
  receiver.subscription = f.engine[how](f.queue('q'), receiver)
  await f.pass(1)
  return receiver
}

describe('selectors', () => {
  it('look once at each message of a backlog, and leave it unflagged', async () => {
    const f = new QueuesFixture({ commitLogFileBytes: 1 << 22 })
    let looks = 0
    f.publish('q', `${'a'.repeat(6000)}b`)
    const picky = await join(f, { accepts: (message) => ++looks > 0 && textOf(message) === 'b' })
    f.publish('q', 'ab')
    await f.pass(100)
    assert.deepEqual([picky.bodies, looks], [['b', 'b'], 6003])
    assert.deepEqual((await f.consume('q', 1)).bodies, ['a'])
  })

  it('let skipped messages expire and overflow', async () => {
    const f = new QueuesFixture()
    f.queue('q', { ttlMs: 100, countMax: 1, hasDeadLetters: true })
    await join(f, { accepts: () => false })
    f.publish('q', 'ab')
    await f.pass(200)
    assert.deepEqual(await f.bodies('dead'), ['a:overflow', 'b:expired'])
  })

  it('flag only returns after the dispatcher has closed', async () => {
    const f = new QueuesFixture()
    f.queue('q', { countsReturns: true, flagsOnlyReturns: true })
    f.publish('q', 'abc')
    const { got, subscription } = await join(f, { accepts: (message) => textOf(message) !== 'a' })
    subscription?.cancel()
    for (const { body, delivery } of got) delivery.release(body === 'c')
    await f.pass(2000)
    assert.deepEqual((await f.consume('q')).bodies, ['a', 'b', 'c*'])
  })
})

describe('groups', () => {
  it('keep their consumer until they are closed', async () => {
    const f = new QueuesFixture()
    const groupOf = (message: QueueMessage) => Number(textOf(message))
    const all = [await join(f, { groupOf }), await join(f, { groupOf })]
    for (const body of ['1', '1025', '-1025', '1', '-1', '1']) {
      f.publish('q', [body])
      await f.pass(1)
    }
    assert.deepEqual(
      all.map(({ bodies }) => bodies.join(' ')),
      ['1 1 -1', '1025 -1025 1'],
    )
  })

  it('lose their consumer only without an unacknowledged message, and after 4,096 others', async () => {
    const f = new QueuesFixture({ commitLogFileBytes: 1 << 22 })
    const groupOf = (message: QueueMessage) => Number(textOf(message))
    const first = await join(f, { groupOf, credit: 4100 })
    f.publish(
      'q',
      Array.from({ length: 4100 }, (_, at) => `${at + 1}`),
    )
    await f.pass(100)
    for (const { delivery } of first.got.slice(1, 4097)) delivery.ack()
    const second = await join(f, { groupOf })
    f.publish('q', ['1', '2', '3', '2', '5000'])
    await f.pass(10)
    assert.deepEqual(second.bodies, ['5000'])
    first.got[4097]?.delivery.ack()
    await f.pass(10)
    first.grant(9)
    await f.pass(10)
    assert.deepEqual(
      [second.bodies, first.bodies.slice(4100)],
      [
        ['5000', '2', '2'],
        ['1', '3'],
      ],
    )
  })

  it('go to the consumer that has waited longest, also to one without groupOf', async () => {
    const f = new QueuesFixture()
    const all = [await join(f, { groupOf: (message) => Number(textOf(message)) }), await join(f, {})]
    for (const body of '11212') {
      f.publish('q', body)
      await f.pass(1)
    }
    assert.deepEqual(
      all.map(({ bodies }) => bodies.join('')),
      ['111', '22'],
    )
  })
})

describe('a browser', () => {
  it('follows credit and selector, skips expired messages, and ends with its queue', async () => {
    const f = new QueuesFixture()
    f.publish('q', 'ab')
    f.publish('q', 'c', { ttlMs: 5 })
    const browser = await join(f, { credit: 1, accepts: (message) => textOf(message) !== 'b' }, 'watch')
    const dry: string[] = []
    await f.pass(2000)
    f.publish('q', 'd')
    browser.subscription?.whenDrained?.(() => dry.push(browser.bodies.join('')))
    browser.grant(5)
    await f.pass(1)
    const { consumers, ready } = f.engine.statusOf(f.queue('q'))
    f.engine.delete(f.queue('q'))
    assert.deepEqual([dry, consumers, ready, browser.isCancelled], [['ad'], 0, 4, true])
  })
})
