import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { largestChange } from '../../../broker/test-kit/test-queues.ts'
import { STRANGER, TestBridge } from '../../bridge/test-kit/test-bridge.ts'
import { TestHosts, testConnection } from '../test-kit/test-hosts.ts'
import { OPERATOR } from './types/clients.ts'

const KEYS = Array.from({ length: 10_000 }, (_, index) => String(index + 1))

function bound(t: TestContext, type = 'direct'): TestHosts {
  const test = new TestHosts(t)
  test.queue('q')
  test.exchange('x', type)
  for (const key of KEYS) test.bind('x', 'q', key)
  return test
}

describe('very many bindings', () => {
  for (const ends of [['queue'], ['exchange'], ['queue', 'exchange'], ['exchange', 'queue']])
    it(`end at once with their ${ends.join(' and ')}, and are freed in slices`, async (t) => {
      const test = bound(t)
      for (const end of ends)
        if (end === 'queue') test.host.queues.delete('q', OPERATOR)
        else test.host.exchanges.delete('x')
      assert.ok(test.host.bindings.count >= KEYS.length - 4096 * ends.length)
      test.queue('q')
      test.exchange('x', 'direct')
      const kept = test.bind('x', 'q', '9999')
      const check = (): void => {
        assert.deepEqual([test.reached('x', ['9999']), test.reached('x', ['9998'])], [['q'], []])
        assert.deepEqual([...test.host.bindings.all(), ...test.host.bindings.to('queue', 'q')], [kept, kept])
      }
      check()
      for (const next of [() => test.pass(100), () => test.restart()]) {
        await next()
        await test.pass(100)
        check()
        assert.equal(test.host.bindings.count, 1)
      }
    })

  for (const isAutoDelete of [false, true])
    it(`of a deleted exchange to itself do not keep an auto-delete source (auto-delete: ${isAutoDelete})`, async (t) => {
      const test = new TestHosts(t)
      test.exchange('source', 'direct', { isAutoDelete: true })
      test.exchange('x', 'direct', { isAutoDelete })
      for (const key of KEYS.slice(0, 300)) test.bind('x', 'x', key)
      test.bind('source', 'x')
      test.host.exchanges.delete('x')
      for (const next of [() => test.pass(100), () => test.restart()]) {
        await next()
        assert.deepEqual([test.host.exchanges.find('source'), test.host.bindings.count], [undefined, 0])
      }
    })

  it('of a deleted queue take no message of a hash exchange', (t) => {
    const test = bound(t, 'x-consistent-hash')
    test.queue('other')
    test.bind('x', 'other', '1')
    test.host.queues.delete('q', OPERATOR)
    for (const key of 'abcd') assert.deepEqual(test.reached('x', [key]), ['other'])
  })

  it('do not lift the bar of an equal new binding', async (t) => {
    const test = new TestBridge(t)
    for (const key of [...KEYS, 'orders.#']) test.subscribe('q', key)
    test.host.queues.delete('q', OPERATOR)
    test.subscribe('q', 'orders.#', STRANGER)
    await test.pass(100)
    test.fixture.topic('orders', 1)
    await test.pass(2000)
    test.fixture.put({ topic: 'orders', body: 'a' })
    await test.pass(2000)
    assert.deepEqual(await test.bodies('q'), [])
  })
})

describe('very many exclusive queues', () => {
  it('are deleted in slices, and their names are free at once', async (t) => {
    const test = new TestHosts(t)
    const [one, other] = [testConnection(), testConnection()]
    for (const name of KEYS) test.queue(name, {}, { isExclusive: true }, one)
    const largest = largestChange(test.fixture.clock, () => test.host.queues.count)
    assert.ok(test.host.disconnect(one))
    const kept = test.queue('9999', {}, { isExclusive: true }, other)
    await test.pass(100)
    assert.deepEqual([[...test.host.queues.all()], largest()], [[kept], 4096])
  })
})
