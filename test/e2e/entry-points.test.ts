import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import * as client from '#ternmq/client/index.ts'
import * as testing from '#ternmq/testing/index.ts'

describe('the published entry points', () => {
  it('have the same exports as the modules that they bundle', async () => {
    for (const [name, compiled] of Object.entries({ client, testing })) {
      const published: Record<string, unknown> = await import(`ternmq/${name}`)
      assert.deepEqual(Object.keys(published).sort(), Object.keys(compiled).sort())
    }
  })

  it('share their error classes [sweep]', async () => {
    const { createTestBroker }: typeof testing = await import('ternmq/testing')
    const { ClientError, Reject }: typeof client = await import('ternmq/client')
    await using broker = await createTestBroker({
      topics: ['there'],
      settings: { autoCreateTopicEnable: false },
    })
    const mine = await broker.connect()
    const producer = mine.producer()
    const sent = producer.send({ topic: 'absent', body: 'x' })
    await assert.rejects(sent, (error) => error instanceof ClientError && error.code === 'topicNotExist')
    await producer.send({ topic: 'there', body: 'x' })
    const consumer = mine.consumer({ group: 'group', topic: 'there', from: 'earliest' })
    void consumer.run(() => {
      throw new Reject('no')
    })
    assert.equal((await broker.waitFor('%DLQ%group')).length, 1)
    await broker.stop()
    await assert.rejects(producer.send({ topic: 'there', body: 'x' }), { code: 'connectionLost' })
  })
})
