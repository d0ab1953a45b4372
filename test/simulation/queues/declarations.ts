import assert from 'node:assert/strict'
import type { VirtualHost } from '#ternmq/modules/amqp/model/virtual-host.ts'
import type { AmqpLink } from './amqp-link.ts'

type Step = (link: AmqpLink, name: string) => Promise<unknown>

const binding = (name: string, routingKey: string) => ({ queue: name, exchange: name, routingKey })

/** The life of an exchange and a queue of the same name, with the state after each step. */
const STEPS: readonly (readonly [string, Step])[] = [
  ['exchange', (link, exchange) => link.call('exchange.declare', { exchange, type: 'topic', durable: true })],
  ['exchange, queue of 0', (link, queue) => link.call('queue.declare', { queue, durable: true })],
  ['exchange, queue of 0, #', (link, name) => link.call('queue.bind', binding(name, '#'))],
  ['exchange, queue of 0, #, a.*', (link, name) => link.call('queue.bind', binding(name, 'a.*'))],
  [
    'exchange, queue of 2, #, a.*',
    (link, exchange) => {
      for (const routingKey of ['a.b', 'c']) link.publish({ exchange, routingKey }, 'text')
      return link.call('tx.commit')
    },
  ],
  ['exchange, queue of 2, a.*', (link, name) => link.call('queue.unbind', binding(name, '#'))],
  ['exchange, queue of 0, a.*', (link, queue) => link.call('queue.purge', { queue })],
  ['exchange', (link, queue) => link.call('queue.delete', { queue })],
  ['', (link, exchange) => link.call('exchange.delete', { exchange })],
]

export const STEP_COUNT = STEPS.length

/** Changes definitions, and knows the states that they may have (I42). */
export class Declarations {
  /** By name. A step without a response leaves two possible states. */
  readonly #states = new Map<string, { readonly all: string[]; confirmed: number }>()

  /** Takes the first steps with a new name. The channel must be transactional. */
  async add(link: AmqpLink, stepCount: number): Promise<void> {
    const name = `declared-${this.#states.size}`
    const states = { all: [''], confirmed: 0 }
    this.#states.set(name, states)
    for (const [state, step] of STEPS.slice(0, stepCount)) {
      states.all.push(state)
      await step(link, name)
      states.confirmed++
    }
  }

  /** Lets all steps so far be undone, from the last one on. */
  excuse(): void {
    for (const states of this.#states.values()) states.confirmed = 0
  }

  check({ bindings, exchanges, queues }: VirtualHost): void {
    for (const [name, { all, confirmed }] of this.#states) {
      const queue = queues.find(name)
      const keys = [...bindings.all()].filter(({ source }) => source === name).map(({ key }) => key)
      const parts = [exchanges.find(name) && 'exchange', queue && `queue of ${queues.statusOf(queue).ready}`]
      const state = [...parts, ...keys.sort()].filter(Boolean).join(', ')
      assert(all.includes(state, confirmed), `I42: ${name} has "${state}" instead of "${all[confirmed]}"`)
    }
  }
}
