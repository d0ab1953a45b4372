import assert from 'node:assert/strict'
import { fields } from './device.mjs'
import { atLevels, numbers, PERSISTENT, RETAIN } from './scene.mjs'

async function retainAll(s, topics, payload) {
  const publisher = await s.connect({ protocolVersion: 4 })
  await Promise.all(topics.map((topic) => publisher.publish(topic, payload, RETAIN)))
}

export const retainedChecks = {
  ...atLevels([3, 4, 5], {
    async retained(s) {
      const live = await s.subscriber('+')
      await live.publish('a', 'old', RETAIN)
      await live.publish('a', 'new', { ...RETAIN, qos: 0 })
      await live.publish('a', 'passing')
      assert.deepEqual(fields(await live.only(3), 'text', 'retain'), [
        'old false',
        'new false',
        'passing false',
      ])
      const late = await s.subscriber('+')
      assert.deepEqual(fields(await late.only(1), 'text', 'retain', 'qos'), ['new true 0'])
    },
  }),

  async 'retain-options'(s) {
    await s.publish('a', 'kept', RETAIN)
    const device = await s.connect({ resubscribe: false })
    for (const [rh, texts] of [
      [1, ['kept']],
      [1, []],
      [0, ['kept']],
      [2, []],
    ]) {
      await device.subscribe('a', { rh, rap: true })
      await device.gets(texts)
    }
    for (const retain of [true, false]) await device.publish('a', 'live', { retain })
    assert.deepEqual(fields(await device.only(2), 'retain'), ['true', 'false'])
  },

  async 'many-retained'(s) {
    const topics = numbers(2500)
    await retainAll(s, topics, 'on')
    for (const session of [{}, PERSISTENT]) {
      const device = await s.subscriber('#', session)
      assert.deepEqual(fields(await device.only(topics.length), 'topic').sort(), topics.toSorted())
    }
  },

  async 'retained-before-newer'(s) {
    const topics = numbers(200)
    await retainAll(s, topics, 'old')
    const wire = await s.wire({ properties: { receiveMaximum: 5 } })
    await wire.subscribe(s.topic('#'), 1)
    const publisher = await s.connect()
    for (const topic of topics) await publisher.publish(topic, 'new', { retain: topic % 2 === 0 })
    const updated = new Set()
    while (updated.size < topics.length) {
      const { topic, payload, messageId } = await wire.next('publish')
      assert.ok(!updated.has(topic), `${topic} got "${payload}" after the new message`)
      if (`${payload}` === 'new') updated.add(topic)
      wire.send('puback', { messageId })
    }
    await wire.isQuiet()
  },
}
