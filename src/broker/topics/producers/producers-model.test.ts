import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MqError } from '../../../base/errors.ts'
import { FaultyDisk } from '../../../base/host/simulated/faulty-disk.ts'
import { randomBelow } from '../../../base/host/simulated/random-range.ts'
import { SeededRandom } from '../../../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../../../base/host/simulated/virtual-clock.ts'
import { ModuleFixture } from '../../../modules/test-kit/module-fixture.ts'
import type { MessageExt } from '../../../protocol/message/message-codec.ts'
import { PRODUCER_MARK } from '../../../protocol/message/producer-mark.ts'
import type { LogCopier } from '../../../store/copy/log-copier.ts'
import { TestStore } from '../../../store/test-kit/test-store.ts'
import { TEST_START_MS, testHost } from '../../test-kit/broker-fixture.ts'
import { TEST_TOPIC, type TestBatch, TestProducers } from '../../test-kit/test-producers.ts'
import type { AbortedRange } from './aborted-ranges.ts'

/** `PRODUCER_SEEDS=500 npm test -- producers-model` runs more. */
const SEEDS = Number(process.env.PRODUCER_SEEDS ?? 5)
const STEPS = 150
const QUEUE_IDS = [0, 1]

/** Producers from this id on are transactional. */
const FIRST_TRANSACTIONAL = 2

/** What a queue must show, computed from all its records without the code under test. */
class Model {
  readonly producers = new Map<number, { epoch: number; next: number; open: number[] }>()
  readonly aborted: AbortedRange[] = []
  readonly #hidden = new Set<number>()
  readonly #messages: readonly MessageExt[]

  constructor(messages: readonly MessageExt[]) {
    this.#messages = messages
    for (const { properties, queueOffset } of messages) {
      const [kind, ...numbers] = properties.get(PRODUCER_MARK)?.split(' ') ?? []
      const [producerId = 0, epoch = 0, sequence = 0] = numbers.map(Number)
      if (kind) this.#add(queueOffset, { kind, producerId, epoch, sequence })
    }
  }

  get stableEnd(): number {
    return Math.min(this.#messages.length, ...[...this.producers.values()].flatMap(({ open }) => open))
  }

  get shown(): number[] {
    return [...Array(this.stableEnd).keys()].filter((offset) => !this.#hidden.has(offset))
  }

  #add(offset: number, mark: { kind: string; producerId: number; epoch: number; sequence: number }): void {
    const { epoch, kind, producerId, sequence } = mark
    const known = this.producers.get(producerId)
    const producer = known ?? { epoch, next: -1, open: [] }
    this.producers.set(producerId, producer)
    assert.ok(epoch >= producer.epoch, `a fenced producer has written offset ${offset}`)
    if (epoch > producer.epoch) Object.assign(producer, { epoch, next: 0 })
    if (kind === 'p' || kind === 't') {
      assert.ok(producer.next < 0 || producer.next === sequence, `a gap or a duplicate at offset ${offset}`)
      producer.next = sequence + 1
      if (kind === 't') producer.open.push(offset)
      return
    }
    const open = producer.open.splice(0)
    for (const each of kind === 'a' ? [...open, offset] : [offset]) this.#hidden.add(each)
    if (kind === 'a' && open[0] !== undefined)
      this.aborted.push({ producerId, firstOffset: open[0], markerOffset: offset })
  }
}

/** One broker and its disk. */
class Machine {
  readonly disk: FaultyDisk
  readonly test: ModuleFixture
  readonly kafka: TestProducers
  readonly copier: LogCopier | undefined

  constructor(disk: FaultyDisk | undefined, nowMs: number, isSlave: boolean) {
    const clock = new VirtualClock(nowMs)
    this.disk = disk ?? new FaultyDisk({ clock })
    const settings = { isSlave, slaveReadEnable: true }
    this.test = ModuleFixture.open({
      host: testHost(this.disk, clock),
      settings,
      store: { index: undefined },
    })
    if (!this.test.broker.topics.get(TEST_TOPIC)) this.test.topic(TEST_TOPIC, QUEUE_IDS.length)
    this.kafka = new TestProducers(this.test)
    this.copier = isSlave ? this.test.broker.store.copyLog() : undefined
  }

  async stop(): Promise<FaultyDisk> {
    await this.test.clock.advanceUntilSettled(this.test.close(), 60_000)
    return this.disk.afterProcessKill()
  }

  /** Stops, and cuts the log as `LogTruncation` does. The tables stay as they are. */
  async cutAt(endsAt: number): Promise<FaultyDisk> {
    const disk = await this.stop()
    const { broker, clock } = this.test
    const { store } = new TestStore(testHost(disk, clock), { ...broker.store.settings, endsAt })
    store.open()
    await clock.advanceUntilSettled(store.close(), 60_000)
    return disk.afterProcessKill()
  }

  /** Compares each queue with its model. Before the replay has ended, consumers may get less, but nothing else. */
  async compare(random: SeededRandom): Promise<void> {
    const { broker, clock } = this.test
    const { producers } = broker
    const early = QUEUE_IDS.map((queueId) => producers.stableEnd(this.kafka.queue(queueId)))
    await clock.settle()
    await clock.advanceUntilSettled(producers.whenKnown(), 10_000)
    for (const queueId of QUEUE_IDS) {
      const model = new Model(await this.test.messages(TEST_TOPIC, queueId))
      const queue = this.kafka.queue(queueId)
      assert.ok((early[queueId] ?? 0) <= model.stableEnd, 'the stable end was too high at first')
      assert.equal(producers.stableEnd(queue), model.stableEnd)
      const pulled = await this.kafka.pullAll({ queueId })
      assert.deepEqual(
        pulled.map(({ queueOffset }) => queueOffset),
        model.shown,
      )
      const from = randomBelow(random, queue.maxOffset + 1)
      const end = from + 1 + randomBelow(random, 20)
      const aborted = model.aborted.filter((each) => each.markerOffset >= from && each.firstOffset < end)
      assert.deepEqual(producers.abortedIn(queue, from, end), aborted)
      const skippedTo = producers.afterSkipped(queue, from)
      assert.deepEqual(
        model.shown.filter((offset) => offset >= from && offset < skippedTo),
        [],
      )
      const states = producers.producersOf(queue).map(({ epoch, nextSequence: next, open, producerId }) => {
        const offsets = model.producers.get(producerId)?.open ?? []
        assert.equal(open?.firstOffset, offsets[0])
        return [producerId, { epoch, next, open: offsets }] as const
      })
      assert.deepEqual(new Map(states), model.producers)
    }
  }
}

/** A master, its slave, and clients that repeat what has failed. */
class World {
  readonly #random: SeededRandom
  #master = new Machine(undefined, TEST_START_MS, false)
  #slave = new Machine(undefined, TEST_START_MS, true)
  readonly #epochs = [0, 0, 0, 0, 0]
  /** The batches of the present epochs, by producer and queue. */
  readonly #sent = new Map<string, (TestBatch & { firstSequence: number; count: number })[]>()

  constructor(seed: number) {
    this.#random = new SeededRandom(seed)
  }

  async step(): Promise<void> {
    const roll = this.#below(100)
    if (roll < 55) await this.#turn()
    else if (roll < 60) await this.#failingTurn()
    else if (roll < 64) await this.#pass()
    else if (roll < 80) await this.#copy()
    else if (roll < 86) await this.compare()
    else if (roll < 90) await this.#restartSlave()
    else if (roll < 99) await this.#replaceMaster()
    else await this.#deleteTopic()
  }

  async compare(): Promise<void> {
    await this.#master.compare(this.#random)
    await this.#slave.compare(this.#random)
  }

  #below(count: number): number {
    return randomBelow(this.#random, count)
  }

  get #nowMs(): number {
    return Math.max(this.#master.test.clock.nowMs(), this.#slave.test.clock.nowMs()) + 1
  }

  async #turn(): Promise<void> {
    for (let count = this.#below(6); count >= 0; count--) {
      try {
        this.#act(this.#below(this.#epochs.length), this.#below(QUEUE_IDS.length))
      } catch (error) {
        if (!(error instanceof MqError)) throw error
      }
    }
    await this.#master.test.clock.advance(1)
  }

  #act(producerId: number, queueId: number): void {
    const { kafka, test } = this.#master
    const roll = this.#below(10)
    const isTransactional = producerId >= FIRST_TRANSACTIONAL
    if (roll === 0) test.put({ topic: TEST_TOPIC, queueId })
    else if (roll < 4 && isTransactional) this.#end(producerId)
    else {
      const batches = this.#sent.get(`${producerId} ${queueId}`) ?? []
      this.#sent.set(`${producerId} ${queueId}`, batches)
      const { count = 0, firstSequence = 0 } = batches.at(-1) ?? {}
      const place = { producerId, queueId, epoch: this.#epochs[producerId] ?? 0, isTransactional }
      batches.push({ ...place, firstSequence: firstSequence + count, count: 1 + this.#below(4) })
      const repeated = batches.slice(-1 - this.#below(5))
      // a client whose batches were lost for good begins a new epoch
      const isStuck = repeated.map((batch) => kafka.put(batch).kind).every((kind) => kind === 'outOfOrder')
      if (isStuck && repeated.length > 3) this.#bump(producerId)
    }
  }

  #end(producerId: number): void {
    if (this.#below(5) === 0) this.#bump(producerId)
    const marker = { producerId, epoch: this.#epochs[producerId] ?? 0, isCommit: this.#below(2) === 0 }
    const queues = QUEUE_IDS.map((queueId) => ({ topic: TEST_TOPIC, queueId }))
    void this.#master.test.broker.producers.writeMarkers(queues, marker)
  }

  #bump(producerId: number): void {
    this.#epochs[producerId] = (this.#epochs[producerId] ?? 0) + 1
    for (const queueId of QUEUE_IDS) this.#sent.delete(`${producerId} ${queueId}`)
  }

  async #failingTurn(): Promise<void> {
    const { disk, test } = this.#master
    const heal = disk.fail(({ kind, path }) => kind === 'write' && path.includes('commitlog'), 'EIO')
    await this.#turn()
    heal()
    await test.clock.advance(2000)
  }

  /** Long enough for checkpoints, and sometimes for snapshots. */
  async #pass(): Promise<void> {
    const delayMs = this.#below(2) === 0 ? 12_000 : 72_000
    for (const { test } of [this.#master, this.#slave]) await test.clock.advance(delayMs)
  }

  /** The slave gets some more bytes. They may end within a batch. */
  async #copy(isAll = false): Promise<void> {
    const { copier, test } = this.#slave
    const { store } = this.#master.test.broker
    const from = copier?.nextOffset ?? 0
    const end = isAll ? store.confirmedEnd : Math.max(from, store.confirmedEnd - this.#below(600))
    for (const bytes of store.followLog().read(from, end)) copier?.append(bytes)
    await test.clock.settle()
  }

  async #imageOf(machine: Machine): Promise<FaultyDisk> {
    const roll = this.#below(4)
    if (roll === 0) return machine.stop()
    if (roll === 1) return machine.disk.afterProcessKill()
    return machine.disk.afterPowerLoss(roll === 2 ? 'lost' : 'torn', this.#random)
  }

  async #restartSlave(): Promise<void> {
    this.#slave = new Machine(await this.#imageOf(this.#slave), this.#nowMs, true)
    this.#copyDeletions()
    if (this.#below(2) === 0) await this.#copy()
    await this.#slave.compare(this.#random)
  }

  /** The master crashes and starts again, has its log cut, or is replaced by its slave. */
  async #replaceMaster(): Promise<void> {
    const roll = this.#below(5)
    const endsAt = this.#slave.test.broker.store.confirmedEnd
    const isCut = roll === 0 && endsAt > 0 && this.#master.test.broker.store.deletions.all.size === 0
    const image = isCut
      ? await this.#master.cutAt(endsAt)
      : await this.#imageOf(roll === 1 ? this.#slave : this.#master)
    this.#master = new Machine(image, this.#nowMs, false)
    const { store } = this.#master.test.broker
    if (roll === 1 || store.confirmedEnd < (this.#slave.copier?.nextOffset ?? 0)) this.#replaceSlave()
    if (this.#below(2) === 0) await this.#master.compare(this.#random)
  }

  #replaceSlave(): void {
    this.#slave = new Machine(undefined, this.#nowMs, true)
    this.#copyDeletions()
  }

  #copyDeletions(): void {
    for (const [topic, logEnd] of this.#master.test.broker.store.deletions.all)
      this.#slave.test.broker.tableCopies.apply(`z${topic} ${logEnd}`)
  }

  async #deleteTopic(): Promise<void> {
    const { test } = this.#master
    await this.#copy(true)
    // all records of the old topic are durable, so that the deletion is in the same place of both logs
    for (const machine of [this.#master, this.#slave]) await machine.test.clock.advance(1000)
    test.broker.deletions.deleteTopic(TEST_TOPIC)
    test.topic(TEST_TOPIC, QUEUE_IDS.length)
    this.#copyDeletions()
    await test.clock.settle()
  }
}

describe('the state of Kafka producers', () => {
  it('equals that of the log after random sends, failed writes, crashes and changes of the master [sweep]', async () => {
    for (let seed = 1; seed <= SEEDS; seed++) {
      const world = new World(seed)
      try {
        for (let step = 0; step < STEPS; step++) await world.step()
        await world.compare()
      } catch (cause) {
        throw new Error(`seed ${seed} has failed`, { cause })
      }
    }
  })
})
