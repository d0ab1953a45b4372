import { EventEmitter, once } from 'node:events'
import { inspect } from 'node:util'
import { within } from '#ternmq/test/harness/within.ts'

const WAIT_MS_MAX = 30_000

/** What has arrived and was not taken yet, in order. */
export class Inbox {
  #items = []
  #events = new EventEmitter()

  add(item) {
    this.#items.push(item)
    this.#events.emit('added')
  }

  async take(count) {
    const what = () => `${count} items. Got ${this.#items.length}, the last: ${inspect(this.#items.at(-1))}`
    while (this.#items.length < count) await within(WAIT_MS_MAX, once(this.#events, 'added'), what)
    return this.#items.splice(0, count)
  }

  async next() {
    return (await this.take(1))[0]
  }
}
