import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { checkTopic, QUEUES_TOPIC, SystemTopic } from '../../protocol/model/names.ts'
import { messageWith, QueuesFixture, type TestReceiver } from '../test-kit/test-queues.ts'
import { RESTORED_FILE } from '../topics/replication/log-takeover.ts'
import { JOURNAL_QUEUE_ID, MESSAGES_QUEUE_ID } from './journal/queue-topic.ts'

const NAMES = ['a', 'b', 'c', 'd']

const numbers = (count: number) => Array.from({ length: count }, (_, index) => `${index}`)

/** Random operations, and what they must leave: by queue and body, whether it was delivered. */
class Walk {
  readonly f = new QueuesFixture({ commitLogFileBytes: 4096 })
  readonly #model = new Map(NAMES.map((name) => [name, new Map<string, boolean>()]))
  readonly #random: SeededRandom
  #held: (TestReceiver['got'][number] & { name: string })[] = []
  #count = 0

  constructor(seed: number) {
    this.#random = new SeededRandom(seed)
  }

  async step() {
    const [kind, name] = [this.#below(40), NAMES[this.#below(NAMES.length)] as string]
    if (kind < 12) this.#publish()
    else if (kind < 20) await this.#receive(name)
    else if (kind < 28) this.#settle()
    else if (kind < 37) await this.f.pass([0, 1, 1, 1100][this.#below(4)] as number)
    else if (kind === 37) this.#clear(name)
    else await this.restart()
  }

  async restart() {
    const how = (['stop', 'kill', 'lost', 'torn 1'] as const)[this.#below(4)] ?? 'stop'
    if (how !== 'stop') assert.ok(await this.f.stored(how !== 'kill'))
    await this.f.restart(how)
    this.#held = []
    for (const name of NAMES) assert.deepEqual(await this.f.bodies(name), this.#ready(name))
    assert.equal(this.f.engine.countOf('/'), NAMES.length)
  }

  #below(end: number) {
    return this.#random.u32() % end
  }

  #ready(name: string) {
    const held = new Set(this.#held.filter((each) => each.name === name).map(({ body }) => body))
    return [...(this.#model.get(name)?.keys() ?? [])].filter((body) => !held.has(body))
  }

  #publish() {
    for (let left = this.#below(30); left > 0; left--) {
      const [body, names] = [`${this.#count++}`, NAMES.filter(() => this.#below(2) === 0)]
      this.f.engine.publish(
        messageWith(body),
        names.map((name) => this.f.queue(name)),
      )
      for (const name of names) this.#model.get(name)?.set(body, false)
    }
  }

  async #receive(name: string) {
    const [credit, expected] = [this.#below(60), this.#ready(name)]
    const { ready, readyBytes } = this.f.engine.statusOf(this.f.queue(name))
    assert.deepEqual([ready, readyBytes], [expected.length, expected.join('').length])
    const { got, subscription } = await this.f.consume(name, credit)
    subscription?.cancel()
    assert.deepEqual(
      got.map(({ body }) => body),
      expected.slice(0, credit),
    )
    for (const each of got) {
      assert.ok(each.delivery.isRedelivered || !this.#model.get(name)?.get(each.body))
      this.#model.get(name)?.set(each.body, true)
      this.#held.push({ ...each, name })
    }
  }

  #settle() {
    this.#held = this.#held.filter(({ body, delivery, name }) => {
      const kind = this.#below(3)
      if (kind === 1) delivery.release(true)
      if (kind === 2 && this.#model.get(name)?.delete(body)) delivery.ack()
      return kind === 0
    })
  }

  #clear(name: string) {
    const [queue, ready] = [this.f.queue(name), this.#ready(name)]
    if (this.#below(2) === 0) {
      this.f.engine.delete(queue)
      this.#model.get(name)?.clear()
    } else assert.equal(this.f.engine.purge(queue), ready.length)
    for (const body of ready) this.#model.get(name)?.delete(body)
  }
}

/** Restarts with one record destroyed. */
async function damage(f: QueuesFixture, queueId: number, offset: number) {
  const { queues, settings } = f.test.broker.store
  const position = queues.existing(QUEUES_TOPIC, queueId)?.entrySync(offset)?.physicalOffset as number
  const at = position % settings.commitLogFileBytes
  const path = `${settings.commitLogDir}/${`${position - at}`.padStart(20, '0')}`
  await f.restart('stop', (disk) => {
    for (const index of [88, 90, 93]) disk.corrupt(path, at + index, 0x5a)
  })
}

describe('the recovery of queues', () => {
  it('matches a model through stops, kills and power losses [sweep]', async () => {
    for (let seed = 1; seed <= 4; seed++) {
      const walk = new Walk(seed)
      for (let step = 0; step < 150; step++) await walk.step()
      await walk.restart()
      assert.ok(walk.f.engine.exactBases?.spareBase)
    }
  })

  it('keeps changes that are made during a restatement, and entries of several records [sweep]', async () => {
    for (const rounds of [2, 5, 9, 14, 30]) {
      const f = new QueuesFixture({ commitLogFileBytes: 4096 })
      const queues = numbers(200).map((name) => f.queue(name))
      for (const body of numbers(rounds)) {
        f.engine.delete(queues.splice(body.length * 70, 1)[0] ?? assert.fail())
        f.engine.publish(messageWith(body), queues)
        await f.pass(1)
      }
      await f.restart('kill')
      assert.deepEqual(
        new Map([...f.engine.all()].map((queue) => [queue.name, f.engine.statusOf(queue).ready])),
        new Map(queues.map(({ name }) => [name, rounds])),
      )
    }
  })

  for (const [how, flagged] of [
    ['stop', 2],
    ['kill', 64],
    ['lost', 500],
  ] as const)
    it(`flags ${flagged} messages as redelivered after two deliveries and '${how}'`, async () => {
      const f = new QueuesFixture()
      f.publish('q', numbers(500))
      await f.stored(true)
      await f.consume('q', 2)
      await f.restart(how)
      const expected = numbers(500).map((body, index) => (index < flagged ? `${body}*` : body))
      assert.deepEqual((await f.consume('q')).bodies, expected)
    })

  it('flags a delivery after a power loss right after a start, and a stop during the next load', async () => {
    const f = new QueuesFixture()
    f.publish('q', 'a')
    await f.restart('stop')
    assert.deepEqual((await f.consume('q')).bodies, ['a'])
    await f.reopen('lost')
    await f.restart('stop')
    assert.deepEqual((await f.consume('q')).bodies, ['a*'])
  })

  it('shares no topic with those that producers have created', async () => {
    assert.throws(() => checkTopic(QUEUES_TOPIC), /invalid topic name/)
    const f = new QueuesFixture()
    const topics = ['rmq_sys_QUEUES', 'rmq_sys_host_events']
    for (const topic of topics) {
      f.test.broker.topics.forSend(topic, SystemTopic.AUTO_CREATE, 2)
      f.test.put({ topic, body: 'own' })
    }
    f.publish('q', 'a')
    await f.restart('stop')
    for (const topic of topics) assert.deepEqual(await f.test.bodies(topic), ['own'])
    assert.deepEqual(await f.bodies('q'), ['a'])
  })

  for (const cause of ['power loss', 'restore'])
    it(`flags all messages after a ${cause}, also if the first start ends before its first entry`, async () => {
      const f = new QueuesFixture()
      f.publish('q', 'ab')
      await f.stored(true)
      await f.reopen(cause === 'restore' ? 'stop' : 'lost', (disk) => {
        if (cause === 'restore')
          disk.openSync(RESTORED_FILE.pathIn(f.test.broker.store.settings.rootDir), 'create').closeSync()
      })
      assert.ok(!f.engine.isServing)
      // the store reports a restore until its log grows
      f.test.topic('Orders')
      f.test.put({ topic: 'Orders' })
      await f.restart('stop')
      f.publish('q', 'c')
      await f.restart('stop')
      assert.deepEqual((await f.consume('q')).bodies, ['a*', 'b*', 'c'])
    })

  it('expires messages after a start whose clock is behind', async () => {
    const f = new QueuesFixture()
    f.publish('q', 'a', { ttlMs: 5000 })
    await f.stored()
    f.test.clock.setWallMs(f.test.clock.nowMs() - 3_600_000)
    await f.restart('kill')
    await f.pass(5000)
    assert.deepEqual(await f.bodies('q'), [])
  })

  it('answers a taker whose mark cannot be written', async () => {
    const f = new QueuesFixture()
    let answers = 0
    f.publish('q', 'a')
    await f.stored()
    f.disk.fail(({ kind, path }) => kind.startsWith('write') && path.includes('commitlog'), 'ENOSPC')
    f.engine.getOne(f.queue('q'), { deliver: () => assert.fail(), empty: () => answers++ })
    await f.pass(0)
    assert.equal(answers, 1)
  })

  it('returns to the state of the log after a failed write', async () => {
    const f = new QueuesFixture()
    let resets = 0
    f.engine.listen({ reset: () => resets++ })
    f.publish('q', 'a')
    const receiver = await f.consume('q')
    const mend = f.disk.fail(
      ({ kind, path }) => kind.startsWith('write') && path.includes('commitlog'),
      'ENOSPC',
    )
    receiver.got[0]?.delivery.ack()
    f.publish('q', 'b')
    assert.equal(await f.stored(), false)
    mend()
    await f.pass(5000)
    f.publish('q', 'c')
    assert.deepEqual([(await f.consume('q')).bodies, receiver.bodies, resets], [['a*', 'c'], ['a'], 1])
  })

  it('loses only the message whose record is damaged', async () => {
    const f = new QueuesFixture()
    f.publish('q', 'abc')
    await f.stored()
    await damage(f, MESSAGES_QUEUE_ID, 1)
    assert.deepEqual([(await f.consume('q')).bodies, f.engine.totals.lost], [['a', 'c'], 1])
  })

  it('loses no message with any record of the journal [sweep]', async () => {
    for (let offset = 0, end = 1; offset < end; offset++) {
      const f = new QueuesFixture({ commitLogFileBytes: 4096 })
      for (const body of numbers(11)) {
        f.publish('q', [body])
        await f.pass(1)
      }
      end = f.test.broker.store.queues.existing(QUEUES_TOPIC, JOURNAL_QUEUE_ID)?.maxOffset ?? 0
      await damage(f, JOURNAL_QUEUE_ID, offset)
      assert.deepEqual(await f.bodies('q'), numbers(11), `offset ${offset}`)
      await f.restart('kill')
      assert.deepEqual(await f.bodies('q'), numbers(11), `offset ${offset}, second start`)
    }
  })

  it('keeps the messages of a queue whose only definition is damaged', async () => {
    const f = new QueuesFixture()
    for (const body of 'ab') {
      f.publish('q', body)
      await f.stored()
    }
    await damage(f, JOURNAL_QUEUE_ID, 0)
    assert.deepEqual(await f.bodies('recovered.0'), ['a', 'b'])
  })
})
