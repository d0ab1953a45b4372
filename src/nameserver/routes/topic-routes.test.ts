import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TOPIC_LIMITS, TopicRoutes } from './topic-routes.ts'

const queuesOf = (brokerName: string) => {
  return { brokerName, readQueueNums: 1, writeQueueNums: 1, perm: 6, topicSysFlag: 0 }
}

/** Adds topics of a broker, like a registration. */
function put(table: TopicRoutes, brokerName: string, topics: readonly string[]): void {
  table.checkLimits(brokerName, topics)
  for (const topic of topics) table.put(topic, queuesOf(brokerName))
}

describe('TopicRoutes', () => {
  it('limits the number of topics, and of brokers of all topics', () => {
    const table = new TopicRoutes({ ...TOPIC_LIMITS, topicsMax: 3, entriesMax: 5 })
    put(table, 'a', ['T', 'U'])
    assert.throws(() => put(table, 'a', ['V', 'W']), {
      kind: 'busy',
      message: /broker a: there would be 4, more than 3/,
    })
    put(table, 'a', ['T', 'U', 'V'])
    assert.throws(() => put(table, 'b', ['T', 'U', 'V']), {
      kind: 'busy',
      message: /broker b: there would be 6 routes, more/,
    })
    put(table, 'b', ['T', 'U'])
    put(table, 'a', ['T', 'U', 'V'])
  })

  it('frees the space of removed topics, however they were removed', () => {
    const table = new TopicRoutes({ topicsMax: 3, entriesMax: 5, mappingCharsMax: 15 })
    const ways: (() => void)[] = [
      () => table.removeBrokers(new Set(['a', 'b'])),
      () => {
        for (const topic of ['T', 'U', 'V']) table.delete(topic)
      },
      () => {
        for (const topic of ['T', 'U', 'V']) table.deleteFromBrokers(topic, ['b', 'a', 'nobody'])
      },
      () => {
        table.retain('a', new Set())
        table.retain('b', new Set())
      },
    ]
    for (const way of [...ways, ...ways]) {
      put(table, 'a', ['T', 'U', 'V'])
      put(table, 'b', ['T', 'U'])
      table.putMapping('T', 'a', { id: 1234 })
      table.putMapping('T', 'a', { id: 5678 })
      assert.throws(() => put(table, 'b', ['V']), { kind: 'busy' })
      assert.throws(() => table.putMapping('U', 'a', { id: 1 }), { kind: 'busy' })
      way()
      assert.deepEqual([...table.names()].flat(), [])
      assert.equal(table.mappingsOf('T'), undefined)
    }
  })

  it('keeps only the given topics of a broker', () => {
    const table = new TopicRoutes()
    put(table, 'a', ['T', 'U', 'V'])
    put(table, 'b', ['U'])
    table.retain('a', new Set(['T']))
    assert.deepEqual([...table.names()].flat(), ['T', 'U'])
    assert.deepEqual(table.queuesOf('U'), [queuesOf('b')])
    assert.deepEqual([...table.namesOf(new Set(['a']))].flat(), ['T'])
  })

  it('removes a broker with many topics at once, and frees their space in steps', () => {
    const names = Array.from({ length: 5000 }, (_, i) => `T${i}`)
    const table = new TopicRoutes({ ...TOPIC_LIMITS, topicsMax: 5000 })
    put(table, 'a', names)
    put(table, 'b', ['T4000'])
    table.putMapping('T4999', 'a', {})
    assert.equal(table.removeBrokers(new Set(['a'])), false)
    assert.deepEqual([table.queuesOf('T4998'), table.queuesOf('T4000')], [undefined, [queuesOf('b')]])
    put(table, 'a', ['T4999'])
    assert.equal(table.mappingsOf('T4999'), undefined)
    assert.equal(table.sweep(), false)
    put(
      table,
      'c',
      names.slice(2).map((name) => `new-${name}`),
    )
    assert.equal(table.sweep(), true)
    assert.deepEqual([...table.namesOf(new Set(['a', 'b']))].flat(), ['T4000', 'T4999'])
  })

  it('stores no mapping of an unknown topic', () => {
    const table = new TopicRoutes()
    table.putMapping('T', 'a', {})
    assert.equal(table.mappingsOf('T'), undefined)
  })
})
