import assert from 'node:assert/strict'
import { eventually, FinalError } from './eventually.mjs'

/**
 * What was given to a connector, compared with what the broker has. An item is `{ key, value }`, and no two
 * are equal.
 */
export class Flow {
  #options
  #given = []

  /**
   * @param service the connector
   * @param topic that it writes to
   * @param produce gives it new items, and returns them
   * @param itemsOf returns the items of a message
   * @param isOrdered whether the items of a key must be in one queue, in order
   */
  constructor(options) {
    this.#options = options
  }

  async produce() {
    this.#given.push(...(await this.#options.produce()))
  }

  /** Waits until the broker has all items and no others. @returns their counts, as text */
  async expectAll({ mayRepeat = () => true } = {}) {
    const given = new Set(this.#given.map(textOf))
    const stored = await eventually(async () => {
      await this.#options.service.requireRunning()
      const items = await this.stored()
      const texts = new Set(items.map(textOf))
      expectNone(
        `of ${given.size} are missing`,
        [...given].filter((text) => !texts.has(text)),
      )
      return items
    })
    expectNone(
      'were never given',
      stored.map(textOf).filter((text) => !given.has(text)),
    )
    const repeats = stored.length - given.size
    assert.ok(repeats === 0 || mayRepeat(), `${repeats} arrived again`)
    if (this.#options.isOrdered) this.#expectOrder(stored)
    return `${given.size} of ${given.size} so far, and ${repeats} repeats`
  }

  async stored() {
    const { broker, topic, itemsOf } = this.#options
    return (await broker.read(topic)).flatMap((message) => {
      try {
        return itemsOf(message).map((item) => ({ ...item, queueId: message.queue.queueId }))
      } catch (cause) {
        throw new FinalError(`unexpected message ${message.text.slice(0, 300)}: ${cause.message}`, { cause })
      }
    })
  }

  /** A repeat may come after later items. So only the first arrival of each counts. */
  #expectOrder(stored) {
    const storedByKey = byKey(stored)
    for (const [key, given] of byKey(this.#given)) {
      const items = storedByKey.get(key)
      assert.equal(new Set(items.map(({ queueId }) => queueId)).size, 1, `key ${key} is in several queues`)
      assert.deepEqual([...new Set(items.map(textOf))], given.map(textOf), `key ${key} is out of order`)
    }
  }
}

function textOf({ key, value }) {
  return JSON.stringify([key, value])
}

function byKey(items) {
  const lists = new Map()
  for (const item of items) lists.set(item.key, [...(lists.get(item.key) ?? []), item])
  return lists
}

function expectNone(what, texts) {
  assert.ok(texts.length === 0, `${texts.length} ${what}, such as ${texts[0]?.slice(0, 300)}`)
}
