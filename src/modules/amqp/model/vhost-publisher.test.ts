import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestHosts, testMessage } from '../test-kit/test-hosts.ts'
import { hashOf } from './routing/text-hash.ts'
import { storedText } from './rules/value-checks.ts'
import { OPERATOR } from './types/clients.ts'
import { SELECTOR_ARGUMENT } from './types/jms-format.ts'
import { NEEDS_SYNC, REFUSED, ROUTED } from './types/outcome.ts'
import type { Table } from './types/table.ts'

describe('HostPublisher', () => {
  it('takes the further keys of a reply to a temporary topic as names of queues', (t) => {
    const test = new TestHosts(t)
    const { name } = test.queue('jms.temp-topic.t')
    test.queue('cc')
    test.bind('amq.direct', test.queue('reader').name, name)
    test.bind('amq.direct', test.queue('private').name, 'cc')
    for (const keys of [
      [name, 'cc', 'reader'],
      ['cc', name],
    ])
      assert.deepEqual(test.reached('', keys), ['cc', 'reader'])
    test.host.queues.delete(name, OPERATOR)
    assert.deepEqual(test.reached('', [test.queue(name).name]), [])
  })

  it('ignores an invalid filter of an older release, and uses the feature jms for a new one', async (t) => {
    const test = new TestHosts(t)
    const usesJms = () => test.fixture.broker.store.features.state.used.includes('jms')
    test.queue('q')
    test.host.state.record([
      '+binding',
      ['amq.direct', 'queue', 'q', 'k', storedText({ [SELECTOR_ARGUMENT]: 'a =' })],
    ])
    await test.restart()
    assert.deepEqual([test.reached('amq.direct', ['k']), usesJms()], [['q'], false])
    test.bind('amq.direct', 'q', 'k', { [SELECTOR_ARGUMENT]: 'a = 1' })
    assert.ok(usesJms())
  })

  it('reports the outcome, also of a transaction', (t) => {
    const test = new TestHosts(t)
    test.queue('plain')
    test.queue('quorum', { 'x-queue-type': 'quorum' })
    test.queue('full', { 'x-max-length': 0, 'x-overflow': 'reject-publish' })
    const keys = ['none', 'plain', 'quorum']
    const outcomes = [0, ROUTED, ROUTED | NEEDS_SYNC]
    assert.deepEqual(
      keys.map((key) => test.publish('', key)),
      outcomes,
    )
    assert.deepEqual(
      test.host.publisher.storeAll(
        keys.map((key) => test.host.publisher.route(testMessage('', [key]))),
        OPERATOR,
      ),
      outcomes,
    )
    assert.equal(test.publish('', 'full'), ROUTED | REFUSED)
    assert.deepEqual(test.reached('', ['plain', 'quorum', 'plain']), ['plain', 'quorum'])
    assert.throws(() => test.publish('x'), { message: "no exchange 'x' in vhost '/'" })
    assert.throws(() => test.publish('amq.rabbitmq.trace'), { reason: 'accessRefused' })
  })

  it('leaves out the queues that were deleted during a transaction', (t) => {
    const test = new TestHosts(t)
    const { publisher, queues } = test.host
    const routes = ['kept', 'deleted'].map((name) =>
      publisher.route(testMessage('', [test.queue(name).name])),
    )
    queues.delete('deleted', OPERATOR)
    assert.deepEqual(publisher.storeAll(routes, OPERATOR), [ROUTED, 0])
  })

  it('matches many # against a long key, and words with equal hashes', (t) => {
    const test = new TestHosts(t)
    test.bind('amq.topic', test.queue('long').name, `${'#.a.'.repeat(60)}b`)
    assert.deepEqual(test.reached('amq.topic', [`${'a.'.repeat(126)}c`]), [])
    assert.deepEqual(test.reached('amq.topic', [`${'a.'.repeat(126)}b`]), ['long'])
    assert.equal(hashOf('costarring'), hashOf('liquid'))
    for (const word of ['costarring', 'liquid']) test.bind('amq.topic', test.queue(word).name, `${word}.*`)
    assert.deepEqual(test.reached('amq.topic', ['liquid.a']), ['liquid'])
    test.host.queues.delete('liquid', OPERATOR)
    assert.deepEqual(test.reached('amq.topic', ['costarring.a']), ['costarring'])
  })

  it('matches headers', (t) => {
    const test = new TestHosts(t)
    for (const mode of ['all', 'any', 'all-with-x', 'any-with-x'])
      test.bind('amq.headers', test.queue(mode).name, '', {
        'x-match': mode,
        a: 1,
        valueOf: null,
        'x-c': [2],
      })
    const reached = (headers: Table): string => test.reached('amq.headers', [], { headers }).join()
    assert.equal(reached({ a: '1' }), '')
    assert.equal(reached({ 'x-c': [2] }), 'any-with-x')
    assert.equal(reached({ a: 1, valueOf: 0 }), 'all,any,any-with-x')
    assert.equal(reached({ a: 1, valueOf: 0, 'x-c': [2] }), 'all,all-with-x,any,any-with-x')
    assert.throws(() => test.bind('amq.headers', 'all', '', { 'x-match': 'some' }), /Invalid x-match/)
  })

  it('hashes by weight, and moves only the keys of a removed queue [sweep]', (t) => {
    const test = new TestHosts(t)
    test.exchange('x', 'x-consistent-hash', { arguments: { 'hash-property': 'message_id' } })
    for (const weight of '136') test.bind('x', test.queue(weight).name, weight)
    const spread = (): string[] =>
      Array.from({ length: 1000 }, (_, id) => test.reached('x', [], { messageId: `m${id}` }).join())
    const before = spread()
    for (const weight of '136')
      assert.equal(Math.round(before.filter((name) => name === weight).length / 100), Number(weight))
    test.host.queues.delete('3', OPERATOR)
    assert.ok(spread().every((name, id) => name === before[id] || before[id] === '3'))
    assert.throws(() => test.bind('x', '1', 'heavy'), /must be an integer/)
  })

  it('uses the alternate exchange of a policy, but not for a filtered forward', (t) => {
    const test = new TestHosts(t)
    test.bind('amq.fanout', test.queue('rest').name)
    test.bind('amq.direct', test.queue('q').name, 'k')
    assert.deepEqual(test.reached('amq.direct', []), [])
    test.policy('p', { 'alternate-exchange': 'amq.fanout' })
    assert.deepEqual(test.reached('amq.direct', []), ['rest'])
    const forward = (isAccepted: boolean): number =>
      test.host.publisher.forward('amq.direct', testMessage('', ['k']), () => isAccepted)
    assert.deepEqual([forward(false), forward(true)], [0, ROUTED])
  })
})
