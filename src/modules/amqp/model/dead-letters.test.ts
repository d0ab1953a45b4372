import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TEST_FORMAT, TestHosts } from '../test-kit/test-hosts.ts'
import { OPERATOR } from './types/clients.ts'
import type { Table } from './types/table.ts'

const to = (queue: string): Table => ({ 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': queue })

describe('dead letters', () => {
  it('circle through a retry queue while a consumer rejects them', async (t) => {
    const test = new TestHosts(t)
    test.queue('wait', { ...to('work'), 'x-message-ttl': 100 })
    const seen: Table[] = []
    test.consume(test.queue('work', to('wait')), (message, delivery) => {
      if (seen.push(TEST_FORMAT.headersOf(message)) < 4) delivery.reject()
    })
    test.publish('', 'work')
    await test.pass(1000)
    assert.equal(seen.length, 4)
    assert.deepEqual(seen[1]?.['x-death'], [
      { queue: 'wait', reason: 'expired' },
      { queue: 'work', reason: 'rejected' },
    ])
  })

  it('end in a cycle without a rejection', async (t) => {
    const test = new TestHosts(t)
    const queues = [
      test.queue('a', { ...to('b'), 'x-message-ttl': 10 }),
      test.queue('b', { ...to('a'), 'x-max-length': 0 }),
    ]
    test.publish('', 'a')
    await test.pass(1000)
    for (const queue of queues) assert.deepEqual([queue.published, queue.listAt(0).count], [1, 0])
  })

  it('are routed within the publish that a queue refuses', (t) => {
    const test = new TestHosts(t)
    test.queue('full', { ...to('dead'), 'x-max-length': 0, 'x-overflow': 'reject-publish-dlx' })
    test.queue('dead')
    test.queue('other')
    assert.deepEqual(test.reached('', ['full', 'other']), ['dead', 'other'])
  })

  it('wait with at-least-once until all destinations take them, and arrive once', async (t) => {
    const test = new TestHosts(t)
    const table = {
      'x-queue-type': 'quorum',
      'x-message-ttl': 1,
      'x-dead-letter-exchange': 'x',
      'x-overflow': 'reject-publish',
    }
    test.queue('drops', table)
    test.queue('holds', { ...table, 'x-dead-letter-strategy': 'at-least-once' })
    test.queue('full', { 'x-max-length': 1, 'x-overflow': 'reject-publish' })
    test.publish('', 'drops', 'holds', 'full')
    await test.pass(2000)
    await test.restart()
    test.exchange('x', 'fanout')
    await test.pass(2000)
    const free = test.queue('free')
    for (const name of ['free', 'full']) test.bind('x', name)
    await test.pass(3000)
    assert.equal(free.published, 0)
    test.host.queues.purge('full', OPERATOR)
    await test.pass(3000)
    assert.deepEqual([free.published, test.host.queues.purge('full', OPERATOR)], [1, 1])
  })
})
