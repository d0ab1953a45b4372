import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestHosts, testConnection } from '../test-kit/test-hosts.ts'
import { inertSettings } from './rules/inert-settings.ts'
import { OPERATOR } from './types/clients.ts'
import type { Table } from './types/table.ts'

const QUORUM = { 'x-queue-type': 'quorum' }
const hold = (): void => undefined

describe('HostQueues', () => {
  it('refuses bad declarations, and creates nothing', (t) => {
    const test = new TestHosts(t)
    const cases: [Table, RegExp][] = [
      [{ 'x-expires': 0 }, /^invalid arg 'x-expires' for queue 'q' in vhost '\/': {value_zero,0}$/],
      [{ 'x-message-ttl': '5' }, /"expected integer, got longstr"/],
      [{ 'x-max-length': -1 }, /{value_negative,-1}/],
      [{ 'x-max-priority': 256 }, /{max_value_exceeded,256}/],
      [{ 'x-dead-letter-exchange': true }, /^invalid type 'bool'/],
      [{ 'x-dead-letter-exchange': 'é'.repeat(128) }, /name_too_long/],
      [{ 'x-dead-letter-routing-key': 'k' }, /routing_key_but_no_dlx_defined/],
      [{ 'x-queue-type': 'other' }, /unsupported queue type 'other'/],
      [{ 'x-delivery-limit': 1 }, /of queue type rabbit_classic_queue/],
      [{ ...QUORUM, 'x-max-priority': 1 }, /of queue type rabbit_quorum_queue/],
    ]
    for (const [table, message] of cases)
      assert.throws(() => test.queue('q', table), { reason: 'preconditionFailed', message })
    assert.throws(() => test.queue('q', QUORUM, { isDurable: false }), /invalid property 'non-durable'/)
    assert.throws(() => test.queue('', QUORUM), /server-named/)
    assert.throws(() => test.queue('amq.q'), { reason: 'accessRefused' })
    assert.equal(test.host.queues.count, 0)
  })

  it('compares only known arguments in a repeated declaration', (t) => {
    const test = new TestHosts(t)
    const queue = test.queue('q', { 'x-max-length': 5, own: 1, 'x-target-group-size': 3 })
    assert.equal(test.queue('q', { 'x-max-length': 5, 'x-queue-type': 'classic' }), queue)
    assert.throws(() => test.queue('q'), /received none but current is the value '5' of type 'byte'/)
    assert.throws(() => test.queue('q', {}, { isDurable: false }), /'durable'.*'false' but current is 'true'/)
    assert.deepEqual(inertSettings({ 'x-expires': 1, expires: 1, 'x-queue-mode': 'lazy' }, 'x-'), [
      'expires',
      'x-queue-mode',
    ])
  })

  it('keeps an exclusive queue for its connection, and deletes it with its bindings', (t) => {
    const test = new TestHosts(t)
    const owner = testConnection()
    const { name } = test.queue('', {}, { isExclusive: true }, owner)
    assert.match(name, /^amq\.gen-[\w-]{22}$/)
    const binding = test.bind('amq.fanout', name)
    assert.throws(() => test.host.queues.delete(name, testConnection()), { reason: 'resourceLocked' })
    assert.throws(() => test.host.bindings.remove(binding, testConnection()), { reason: 'resourceLocked' })
    test.queue('own', {}, { isExclusive: true }, owner)
    assert.throws(() => test.queue('own', {}, {}, owner), { reason: 'resourceLocked' })
    test.host.disconnect(owner)
    assert.deepEqual([test.host.queues.count, test.host.bindings.count], [0, 0])
  })

  it('allows no other consumer beside an exclusive one', (t) => {
    const test = new TestHosts(t)
    const queue = test.queue('q')
    const first = test.consume(queue, hold, { isExclusive: true })
    assert.throws(() => test.consume(queue, hold), /in exclusive use/)
    first.cancel()
    test.consume(queue, hold)
    test.consume(queue, hold)
    assert.throws(() => test.consume(queue, hold, { isExclusive: true }), { reason: 'accessRefused' })
  })

  it('deletes under conditions', (t) => {
    const test = new TestHosts(t)
    const { queues } = test.host
    test.consume(test.queue('q'), hold)
    test.publish('', 'q')
    assert.throws(() => queues.delete('q', OPERATOR, { ifEmpty: true }), /not empty/)
    assert.throws(() => queues.delete('q', OPERATOR, { ifUnused: true }), /in use/)
    assert.deepEqual([queues.delete('q', OPERATOR), queues.delete('q', OPERATOR)], [1, 0])
  })

  it('merges the best policy, the operator policy and the arguments', (t) => {
    const test = new TestHosts(t)
    const { operatorPolicies, policies, queues } = test.host
    const table = { 'x-max-length': 5, 'x-message-ttl': 900, 'x-overflow': 'drop-head' }
    const all = [test.queue('c', table), test.queue('q', { ...table, ...QUORUM })]
    const rules = (): string[] =>
      all
        .map((queue) => queues.rulesOf(queue))
        .map((each) =>
          [each.policies.policy, each.countMax, each.ttlMs, each.overflow, each.returnsMax].join(),
        )
    test.policy('low', { 'max-length': 1 })
    test.policy('high', { 'max-length': 9, 'message-ttl': 800, overflow: 'reject-publish' }, { priority: 1 })
    test.policy('cap', { 'message-ttl': 700 }, { pattern: '^(?!q)' }, operatorPolicies)
    assert.deepEqual(rules(), ['high,5,700,dropOldest,Infinity', 'high,5,800,refuse,20'])
    policies.delete('high')
    test.policy('quorum only', { 'delivery-limit': -1 }, { priority: 2 })
    assert.deepEqual(rules(), ['low,1,700,dropOldest,Infinity', 'quorum only,5,900,dropOldest,Infinity'])
  })

  it('refuses policies that it could not apply', (t) => {
    const test = new TestHosts(t)
    assert.throws(() => test.policy('p', { 'ha-mode': 'all' }), /ha-mode.*not recognised/)
    assert.throws(
      () => test.policy('p', { 'alternate-exchange': 'x' }, {}, test.host.operatorPolicies),
      /not recognised/,
    )
    assert.throws(() => test.policy('p', { expires: 0 }), /not a valid expires/)
    assert.throws(() => test.policy('p', { expires: 1 }, { pattern: '(' }), /invalid pattern/)
    assert.throws(() => test.policy('p', { expires: 1 }, { applyTo: 'some' }), /apply-to/)
    assert.deepEqual(test.host.policies.all(), [])
  })
})
