import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { largestChange } from '../../../broker/test-kit/test-queues.ts'
import { CLEAN, SessionsFixture, TestLink } from '../test-kit/test-sessions.ts'
import { JOURNAL_KINDS } from './state/parts.ts'

const COUNT = 10_000
const SLICE = 4096
const LAST = `t/${COUNT - 1}`

async function subscribed(): Promise<SessionsFixture> {
  const test = new SessionsFixture({ commitLogFileBytes: 2 ** 22 })
  const link = await test.connect('c')
  for (let index = 0; index < COUNT; index++) link.subscribe(`t/${index}`)
  link.subscribe('$share/g/shared')
  link.client.end('normal')
  await test.stored()
  return test
}

describe('very many subscriptions of a deleted session', () => {
  it('end at once, and are freed in slices', async () => {
    const test = await subscribed()
    test.send('shared', 'old')
    test.sessions.delete('c')
    assert.equal(test.sessions.counts.subscriptions, COUNT - SLICE)
    for (const name of [LAST, 'shared']) {
      assert.equal(test.sessions.hasMatch(name, false), false)
      assert.equal(test.sessions.hasSubscriberWithPermit(name, Boolean), false)
      assert.equal(test.send(name, 'old'), 'noSubscribers')
    }
    const link = new TestLink(test.sessions, 'c')
    link.subscribe(LAST)
    link.subscribe('$share/g/shared')
    link.client.end('normal')
    test.send(LAST, 'during')
    await test.pass(100)
    test.send(LAST, 'after')
    await test.stored()
    assert.equal(test.sessions.counts.subscriptions, 2)
    await test.restart('kill')
    assert.deepEqual(await test.drain(await test.connect('c')), ['during', 'after'])
    assert.equal(test.sessions.counts.subscriptions, 2)
  })

  it('are left out of a restatement that has begun', async () => {
    const test = await subscribed()
    const rows = test.engine.definitions.get(JOURNAL_KINDS.subscription)?.checkpointItems()[Symbol.iterator]()
    assert.ok(rows?.next().value)
    test.sessions.delete('c')
    assert.equal(rows?.next().value, undefined)
  })
})

describe('Sessions.disconnectSubscribers', () => {
  it('works in slices, and leaves the other clients', async () => {
    const test = new SessionsFixture()
    const links = Array.from({ length: 1000 }, (_, index) => new TestLink(test.sessions, `c${index}`, CLEAN))
    for (const [index, link] of links.entries()) link.subscribe(index === 0 ? 'other/a' : 'orders/a')
    const closedCount = (): number => links.filter(({ closedFor }) => closedFor === 'partlyRead').length
    const largest = largestChange(test.test.clock, closedCount)
    test.sessions.disconnectSubscribers(new Set(['orders']))
    await test.pass(100)
    assert.deepEqual([closedCount(), links[0]?.closedFor, largest()], [999, undefined, 256])
  })
})
