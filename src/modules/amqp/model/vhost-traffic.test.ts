import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestHosts, testMessage } from '../test-kit/test-hosts.ts'

describe('HostTraffic', () => {
  it('counts the built-in exchanges of each virtual host apart', (t) => {
    const test = new TestHosts(t)
    test.hosts.put('other')
    test.publish('amq.direct', 'key')
    const counts = test.hosts.all().map(({ exchanges }) => test.hosts.traffic.of(exchanges.get('amq.direct')))
    assert.deepEqual([counts[0]?.received, counts[1]], [1, undefined])
  })

  it('never lowers the dropped messages for a returned reply', (t) => {
    const test = new TestHosts(t)
    const { traffic } = test.hosts
    for (const key of ['amq.rabbitmq.reply-to.gone', 'missing']) {
      test.publish('', key)
      traffic.countReturn(undefined, testMessage('', [key]))
    }
    assert.deepEqual([traffic.dropped, traffic.returned], [0, 1])
  })
})
