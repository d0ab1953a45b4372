import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { RETAINED_TOPIC } from '../../protocol/model/names.ts'
import { queueOf, restart, stateOf, type TestRecord, TestRetention } from '../test-kit/test-retention.ts'

const STEPS = 30

describe('kept records', () => {
  for (const [name, upgradeAt] of Object.entries({ carried: STEPS, migrated: STEPS / 2, compacted: 0 }))
    it(`agree with a model when they are ${name}`, async () => {
      for (let seed = 1; seed <= 2; seed++) await new Model(seed).run(upgradeAt)
    })
})

const MODEL_CONFIGS = {
  C: { 'cleanup.policy': 'compact,delete', 'delete.retention.ms': '0', 'segment.ms': '1' },
  F: { 'retention.ms': '-1' },
}

interface ModelQueue {
  readonly topic: keyof typeof MODEL_CONFIGS
  readonly queueId: number
  start: number
  sent: TestRecord[]
}

/** Sends, deletes records and topics, lets files expire and crashes. */
class Model {
  readonly #seed: number
  readonly #random: SeededRandom
  readonly #queues: ModelQueue[] = []
  #kept = new TestRetention()

  constructor(seed: number) {
    this.#seed = seed
    this.#random = new SeededRandom(seed)
    for (const topic of ['C', 'F'] as const) {
      this.#kept.topic(topic, MODEL_CONFIGS[topic])
      for (const queueId of [0, 1]) this.#queues.push({ topic, queueId, start: 0, sent: [] })
    }
  }

  /** @param upgradeAt the first step at level 5 */
  async run(upgradeAt: number): Promise<void> {
    for (let step = 0; step < STEPS; step++) {
      if (step === upgradeAt) this.#kept.broker.store.features.upgrade(5)
      await this.#change(this.#queues[this.#below(this.#queues.length)] as ModelQueue)
      if (this.#below(3) === 0) {
        await this.#kept.clock.advance(6000)
        this.#kept = restart(this.#kept, this.#below(2) === 0 ? 'kill' : `torn ${step}`)
      }
      for (const queue of this.#queues) await this.#check(queue, `seed ${this.#seed}, step ${step}`)
    }
    const { broker } = this.#kept
    if (upgradeAt === STEPS) return assert.ok(queueOf(broker, RETAINED_TOPIC, 1).maxOffset > 10)
    for (let round = 0; round < 2; round++) await this.#kept.expire()
    for (const { queueId, sent, start, topic } of this.#queues) {
      const left = sent.slice(start)
      assert.deepEqual(
        await this.#kept.read(topic, queueId),
        topic === 'F' ? left : stateOf(left),
        `seed ${this.#seed}`,
      )
    }
  }

  #below(end: number): number {
    return this.#random.u32() % end
  }

  async #change(model: ModelQueue): Promise<void> {
    const kept = this.#kept
    const { queueId, sent, topic } = model
    for (let count = this.#below(25); count > 0; count--) {
      const bytes = this.#below(20) === 0 ? 2500 : this.#below(40)
      const value = this.#below(6) === 0 ? null : 'v'.repeat(bytes)
      sent.push(kept.put(queueOf(kept.broker, topic, queueId), `k${this.#below(20)}`, value))
    }
    await kept.fill(this.#below(5))
    const choice = this.#below(12)
    if (choice === 0) {
      model.start += this.#below(sent.length - model.start + 1)
      kept.broker.retained.starts.raise(topic, new Map([[queueId, model.start]]))
    } else if (choice === 1) await this.#recreate(topic)
    else if (choice < 9) await kept.clean()
  }

  async #recreate(topic: ModelQueue['topic']): Promise<void> {
    this.#kept.broker.deletions.deleteTopic(topic)
    this.#kept.topic(topic, MODEL_CONFIGS[topic])
    for (const each of this.#queues) if (each.topic === topic) Object.assign(each, { start: 0, sent: [] })
    // the simulated disk never writes by itself, so only a checkpoint makes the removal of files durable
    await this.#kept.clock.advance(11_000)
  }

  async #check({ queueId, sent: all, start, topic }: ModelQueue, where: string): Promise<void> {
    const { broker } = this.#kept
    const [found, sent] = [await this.#kept.read(topic, queueId), all.slice(start)]
    const offsets = new Set(found.map(({ offset }) => offset))
    assert.equal(broker.views.of(queueOf(broker, topic, queueId), 'topic').start, start, where)
    assert.deepEqual(found, topic === 'F' ? sent : sent.filter(({ offset }) => offsets.has(offset)), where)
    assert.deepEqual(stateOf(found), stateOf(sent), where)
  }
}
