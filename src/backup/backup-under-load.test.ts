import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { randomBelow } from '../base/host/simulated/random-range.ts'
import { SeededRandom } from '../base/host/simulated/seeded-random.ts'
import { type StoreSettings, testSettings } from '../broker/test-kit/broker-fixture.ts'
import type { ModuleFixture } from '../modules/test-kit/module-fixture.ts'
import { configOf, TestMachine } from './test-kit/test-backups.ts'

/** `BACKUP_SEEDS=200 npm test -- backup-under-load` runs more. */
const SEEDS = Number(process.env.BACKUP_SEEDS ?? 3)
const TOPICS = ['busy', 'recreated', 'quiet']
const QUEUES = TOPICS.flatMap((topic) => [0, 1].map((queueId) => ({ topic, queueId })))
const LATER = 'later'

interface Sent {
  readonly body: string
  readonly physicalOffset: number
}

/** What a queue had at some time. `sent` is the same list until its topic is deleted. */
interface QueueState {
  readonly sent: Sent[]
  readonly end: number
  readonly committed: number
}

/** Clients and an operator who use a broker at random, and what the broker has acknowledged to them. */
class Load {
  readonly test: ModuleFixture
  /** Bodies of delayed messages and timers. */
  readonly delayed: Sent[] = []
  readonly #random: SeededRandom
  readonly #queues = new Map<string, { sent: Sent[]; committed: number }>()
  readonly #retention = { ...testSettings().retention }
  #count = 0

  constructor(machine: TestMachine, random: SeededRandom, store: Partial<StoreSettings>) {
    this.#random = random
    this.test = machine.open('/store', { ...store, retention: this.#retention })
    this.test.topic(LATER, 1)
    for (const topic of TOPICS) this.#create(topic)
    this.test.broker.groups.getOrCreate('g')
  }

  get state(): QueueState[] {
    return QUEUES.map(({ queueId, topic }) => {
      const { committed, sent } = this.#of(topic, queueId)
      return { sent, end: sent.length, committed }
    })
  }

  async step(): Promise<void> {
    const { broker, clock } = this.test
    const choice = randomBelow(this.#random, 100)
    const [topic, queueId] = [TOPICS[randomBelow(this.#random, 2)] as string, randomBelow(this.#random, 2)]
    if (choice < 55) this.send(topic, queueId)
    else if (choice < 60) this.#sendDelayed()
    else if (choice < 80) this.commit(topic, queueId)
    else if (choice < 83) {
      broker.deletions.deleteTopic('recreated')
      this.#create('recreated')
    } else if (choice < 96) await clock.advance(randomBelow(this.#random, 6000))
    else await this.#expire()
    await clock.settle()
  }

  send(topic: string, queueId: number): void {
    const body = `${this.#count++}`.padEnd(20 + randomBelow(this.#random, 900), '.')
    const physicalOffset = this.test.put({ topic, queueId, body, properties: { KEYS: `k${this.#count}` } })
    this.#of(topic, queueId).sent.push({ body, physicalOffset })
  }

  commit(topic: string, queueId: number): void {
    const queue = this.#of(topic, queueId)
    queue.committed = queue.sent.length
    this.test.broker.offsets.of('g', topic).commit(queueId, queue.committed)
  }

  #sendDelayed(): void {
    const body = `delayed-${this.#count++}`
    const properties = randomBelow(this.#random, 2) === 0 ? { DELAY: '3' } : { TIMER_DELAY_SEC: '12' }
    this.delayed.push({ body, physicalOffset: this.test.put({ topic: LATER, body, properties }) })
  }

  /** Deletes the files that were last written 20 s ago. */
  async #expire(): Promise<void> {
    const { broker, clock } = this.test
    this.#retention.fileReservedHours = 20 / 3600
    await clock.advanceUntilSettled(broker.store.deleteExpired(), 60_000)
    this.#retention.fileReservedHours = 72
  }

  #create(topic: string): void {
    this.test.topic(topic, 2)
    for (const queueId of [0, 1]) this.#queues.set(`${topic}/${queueId}`, { sent: [], committed: 0 })
  }

  #of(topic: string, queueId: number): { sent: Sent[]; committed: number } {
    return this.#queues.get(`${topic}/${queueId}`) as { sent: Sent[]; committed: number }
  }
}

interface Taken {
  readonly number: number
  readonly expiredEnd: number
  /** The queues when the backup began, and when it had ended. */
  readonly before: readonly QueueState[]
  readonly after: readonly QueueState[]
  readonly delayed: readonly Sent[]
}

async function compare(
  restored: ModuleFixture,
  { after, before, delayed, expiredEnd }: Taken,
): Promise<void> {
  const { offsets, store } = restored.broker
  for (const [index, { queueId, topic }] of QUEUES.entries()) {
    const [first, last] = [before[index], after[index]] as [QueueState, QueueState]
    const end = store.queues.existing(topic, queueId)?.maxOffset ?? 0
    const committed = offsets.find('g', topic)?.get(queueId) ?? 0
    assert.ok(committed <= end, `${topic}/${queueId}: offset ${committed} is after the end ${end}`)
    // the cut can be before or after a deletion during the backup
    if (first.sent !== last.sent) continue
    assert.ok(end >= first.end && end <= last.end, `${topic}/${queueId} ends at ${end}, not ${first.end}`)
    assert.ok(committed >= first.committed && committed <= last.committed, `offset of ${topic}/${queueId}`)
    const expected = first.sent
      .slice(0, end)
      .flatMap(({ body, physicalOffset }, offset) => (physicalOffset >= expiredEnd ? [[offset, body]] : []))
    const found = await restored.messages(topic, queueId)
    assert.deepEqual(
      found.map(({ body, queueOffset }) => [queueOffset, body.toString()]),
      expected,
    )
  }
  await restored.clock.advance(15_000)
  const delivered = await restored.bodies(LATER)
  assert.equal(new Set(delivered).size, delivered.length, 'a delayed message was delivered twice')
  for (const { body, physicalOffset } of delayed)
    assert.ok(physicalOffset < expiredEnd || delivered.includes(body), `${body} was not delivered`)
}

/** Makes three backups of a broker under load, which is stopped then. */
async function takeBackups(machine: TestMachine, random: SeededRandom, isSpread: boolean): Promise<Taken[]> {
  const dirs = ['/a', '/b']
  const spread = { commitLogDir: '/a', commitLogDirs: { writable: dirs, readOnly: [] } }
  const load = new Load(machine, random, isSpread ? spread : {})
  const config = configOf('/store', { storePathCommitLog: isSpread ? dirs.join() : '' })
  for (const queueId of [0, 0, 0, 1]) load.send('quiet', queueId)
  await machine.clock.settle()
  load.commit('quiet', 0)
  const steps = async (count: number): Promise<void> => {
    for (let step = 0; step < count; step++) await load.step()
  }
  machine.meanwhile = () => steps(randomBelow(random, 3))
  const taken: Taken[] = []
  for (let round = 0; round < 3; round++) {
    await steps(1 + randomBelow(random, 80))
    const [before, delayed] = [load.state, [...load.delayed]]
    const { manifest, number, problems } = await machine.backup({ config })
    assert.deepEqual(problems, [])
    const { log, segments } = manifest.stores[0] ?? assert.fail()
    const expiredEnd = Math.min(
      log?.files[0]?.start ?? 0,
      segments?.list.expiredEnd ?? Number.POSITIVE_INFINITY,
    )
    taken.push({ number, expiredEnd, before, after: load.state, delayed })
  }
  await load.test.close()
  return taken
}

/** @returns the number of backups whose log has lost files to retention */
async function runSeed(seed: number): Promise<number> {
  const random = new SeededRandom(seed)
  const machine = new TestMachine()
  const taken = await takeBackups(machine, random, seed % 2 === 0)
  machine.disk = machine.disk.afterPowerLoss('lost', random)
  for (const each of taken) {
    const rootDir = `/restored-${each.number}`
    await machine.restore(rootDir, { number: each.number })
    machine.disk = machine.disk.afterPowerLoss('lost', random)
    const restored = machine.open(rootDir)
    await compare(restored, each)
    await restored.close()
  }
  return taken.filter(({ expiredEnd }) => expiredEnd > 0).length
}

describe('backups during sends, commits, deletions of topics and retention', () => {
  it('have all that was acknowledged before they began, and survive a power loss [sweep]', async () => {
    let expiredCount = 0
    for (let seed = 1; seed <= SEEDS; seed++)
      expiredCount += await runSeed(seed).catch((cause) => {
        throw new Error(`seed ${seed}`, { cause })
      })
    assert.ok(expiredCount >= SEEDS / 2, `only ${expiredCount} backups were made after retention`)
  })
})
