import assert from 'node:assert/strict'
import { MqError } from '#ternmq/base/errors.ts'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { QueueEngine } from '#ternmq/broker/queues/queue-engine.ts'
import { messageWith, TestReceiver, textOf } from '#ternmq/broker/test-kit/test-queues.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import type { Stage } from './stage.ts'

const NAME = 'jobs'
const SHAPE = { space: '/', lifetime: 'durable', isAutoDelete: false, details: '' } as const
const BODY_BYTES = 3000
const HOLD_MS = 150

/** Uses a queue of the engine within the leader's process, and acknowledges its messages out of order. */
export class QueueClient {
  readonly #stage: Stage
  /** By the number of the message. */
  readonly #states: ('unknown' | 'ready' | 'acknowledged')[] = []

  constructor(stage: Stage) {
    this.#stage = stage
  }

  /** Consumes only after a confirmed message, because a leader that was replaced has an old state. */
  act(machine: ServerMachine): void {
    const engine = machine.system?.broker?.queues
    if (!engine?.isServing || machine.process.isPaused) return
    const { clock, process } = machine
    const later = (delayMs: number, step: () => void): void =>
      void clock.after(delayMs, () => unlessRefused(engine, step))
    process.run(() =>
      later(0, () => {
        const id = this.#states.push('unknown') - 1
        engine.publish(messageWith(bodyOf(id)), [engine.create(NAME, SHAPE)])
        engine.whenStored((isStored) => {
          if (!isStored || process.isDead) return
          this.#states[id] = 'ready'
          if (id % 4 === 3) later(0, () => later(HOLD_MS, this.#consume(engine)))
        }, true)
      }),
    )
  }

  /** See `TopicLedger.mark`. */
  mark(): () => void {
    const states = [...this.#states]
    return () => {
      for (const [id, state] of this.#states.entries()) if (state !== states[id]) this.#states[id] = 'unknown'
    }
  }

  async audit(engine: QueueEngine): Promise<void> {
    const queue = engine.find(SHAPE.space, NAME)
    const found = queue ? await engine.browse(queue, { skip: 0, countMax: 1e9, bytesMax: 1e9 }) : []
    const ids = found.map(({ message }) => this.#idOf(textOf(message)))
    const expected = this.#states.flatMap((state, id) => (state === 'ready' || ids.includes(id) ? id : []))
    assert.equal(ids.join(), expected.join(), `I31: the queue has [${ids}] instead of [${expected}]`)
  }

  /** @returns the step that settles the deliveries */
  #consume(engine: QueueEngine): () => void {
    const { random, tally } = this.#stage
    const receiver = Object.assign(new TestReceiver(), { credit: 8 })
    const subscription = engine.subscribe(engine.create(NAME, SHAPE), receiver)
    const before = [...this.#states]
    return () => {
      subscription.cancel()
      for (const { body, delivery } of receiver.got.toReversed()) {
        const id = this.#idOf(body, before)
        if (this.#states[id] !== 'ready' || randomBelow(random, 2) === 0) {
          delivery.release(false)
          continue
        }
        this.#states[id] = 'unknown'
        delivery.ack()
        tally.add('queue ack')
        engine.whenStored((isStored) => {
          if (isStored) this.#states[id] = 'acknowledged'
        }, true)
      }
    }
  }

  #idOf(body: string, states = this.#states): number {
    const id = Number.parseInt(body, 10)
    assert(body === bodyOf(id), 'I3: the queue has a message that was not sent')
    assert(states[id] !== 'acknowledged', `I32: the acknowledged message ${id} has returned`)
    return id
  }
}

function bodyOf(id: number): string {
  return ''.padEnd(BODY_BYTES, `${id} `)
}

function unlessRefused(engine: QueueEngine, step: () => void): void {
  try {
    if (engine.isServing) step()
  } catch (error) {
    if (!(error instanceof MqError) || error.kind === 'internal') throw error
  }
}
