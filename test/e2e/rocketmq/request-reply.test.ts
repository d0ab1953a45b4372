import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestSystem, untilTopic } from '../../harness/test-system.ts'

describe('requests with replies', () => {
  it('return each reply to the request that it belongs to', async (t) => {
    const system = await TestSystem.start(t)
    const [requester, responder] = [await system.client(), await system.client()]
    await responder.admin.createTopic({ topic: 'questions', queueCount: 2 })
    await untilTopic(responder, 'questions')
    const replies = responder.producer({ group: 'answers' })
    void responder.consumer({ group: 'desk', topic: 'questions', from: 'earliest' }).run(async (message) => {
      await replies.reply(message, { body: `${message.text}!` })
    })
    const producer = requester.producer()
    const asked = ['a', 'b', 'c']
    const answers = await Promise.all(
      asked.map((body) => producer.request({ topic: 'questions', body }, { timeoutMs: 20_000 })),
    )
    assert.deepEqual(
      answers.map(({ text }) => text),
      ['a!', 'b!', 'c!'],
    )
    const stored = system.broker?.store.queues.existing('DefaultCluster_REPLY_TOPIC', 0)
    assert.equal(stored?.maxOffset, 3)
  })
})
