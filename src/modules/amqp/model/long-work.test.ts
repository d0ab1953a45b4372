import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { TestHosts } from '../test-kit/test-hosts.ts'
import { OPERATOR } from './types/clients.ts'

const COUNT = 10_000

function bound(t: TestContext, isAutoDelete = false): TestHosts {
  const hosts = new TestHosts(t)
  hosts.exchange('x', 'topic', { isAutoDelete })
  hosts.queue('q')
  for (let index = 0; index < COUNT; index++) hosts.bind('x', 'q', `${index}.*`)
  return hosts
}

describe('a deletion with many bindings', () => {
  for (const end of ['queue', 'exchange', 'both'])
    it(`takes effect at once, and frees them in several turns: ${end}`, async (t) => {
      const hosts = bound(t)
      if (end !== 'exchange') hosts.host.queues.delete('q', OPERATOR)
      if (end !== 'queue') hosts.host.exchanges.delete('x', { ifUnused: end === 'both' })
      assert.ok(hosts.host.bindings.count > 0)
      assert.deepEqual([...hosts.host.bindings.all()], [])
      hosts.exchange('x', 'topic')
      hosts.queue('q')
      const binding = hosts.bind('x', 'q', '9999.*')
      const check = (): void => {
        assert.deepEqual([hosts.reached('x', ['9998.a']), hosts.reached('x', ['9999.a'])], [[], ['q']])
        assert.deepEqual(
          [...hosts.host.bindings.all()].map(({ key }) => key),
          [binding.key],
        )
      }
      check()
      await hosts.pass(100)
      check()
      assert.equal(hosts.host.bindings.count, 1)
      await hosts.restart()
      check()
    })

  for (const isDeclaredAgain of [false, true])
    it(`deletes an auto-delete exchange, but not its successor: ${isDeclaredAgain}`, async (t) => {
      const hosts = bound(t, true)
      hosts.host.queues.delete('q', OPERATOR)
      if (isDeclaredAgain) assert.ok(hosts.exchange('x', 'topic', { isAutoDelete: true }))
      await hosts.pass(100)
      assert.equal(hosts.host.exchanges.find('x') !== undefined, isDeclaredAgain)
      assert.equal(hosts.hosts.estimates.bindings?.(), 0)
    })

  it('is completed by a stop', async (t) => {
    const hosts = bound(t, true)
    hosts.host.queues.delete('q', OPERATOR)
    await hosts.restart()
    assert.equal(hosts.host.exchanges.find('x'), undefined)
  })
})
