import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ModuleFixture } from '../../../modules/test-kit/module-fixture.ts'
import { offsetMessageIdText } from '../../../protocol/message/message-id.ts'
import { MessageDraft } from '../../../store/append/message-draft.ts'

describe('a failed message that a client sends with a new key', () => {
  it('keeps the offset id of an original without a key', async (t) => {
    const test = ModuleFixture.open()
    t.after(() => test.close())
    const { store } = test.broker
    const [topic, host] = ['%RETRY%billing', Buffer.of(127, 0, 0, 1, 0, 0, 0, 1)]
    for (const name of ['orders', topic]) test.topic(name, 1)
    await test.send({ topic: 'orders' })
    const place = { queue: store.queues.existing('orders', 0), topic: Buffer.from('orders') }
    store.append(Object.assign(new MessageDraft(), place, { storeHost: host, bornHost: host }), undefined, 0)
    await test.clock.settle()
    const [keyed = '', keyless = ''] = (await test.messages('orders')).map((message) =>
      offsetMessageIdText({ host: message.storeHost, offset: message.commitLogOffset }),
    )
    const sent = { UNIQ_KEY: 'new', RETRY_TOPIC: 'orders', ORIGIN_MESSAGE_ID: keyless }
    const cases: [changes: Record<string, string>, id: string][] = [
      [{}, keyless],
      [{ ORIGIN_MESSAGE_ID: keyed }, 'new'],
      [{ ORIGIN_MESSAGE_ID: `0A${keyless.slice(2)}` }, 'new'],
      [{ ORIGIN_MESSAGE_ID: 'no id' }, 'new'],
      [{ RETRY_TOPIC: 'other' }, 'new'],
      [{ COPIED_FROM: '1' }, 'new'],
    ]
    for (const [changes, id] of cases) {
      for (const reconsumeTimes of [1, 99])
        await test.send({ topic, reconsumeTimes, properties: { ...sent, ...changes } })
      for (const name of [topic, '%DLQ%billing'])
        assert.equal(
          (await test.messages(name)).at(-1)?.properties.get('UNIQ_KEY'),
          id,
          JSON.stringify(changes),
        )
    }
  })
})
