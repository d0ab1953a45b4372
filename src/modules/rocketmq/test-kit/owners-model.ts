import assert from 'node:assert/strict'
import { FaultyDisk } from '../../../base/host/simulated/faulty-disk.ts'
import { randomBelow } from '../../../base/host/simulated/random-range.ts'
import { SeededRandom } from '../../../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../../../base/host/simulated/virtual-clock.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { MarkScope } from '../../../broker/tables/metadata/deletion-marks.ts'
import { TEST_START_MS, testHost } from '../../../broker/test-kit/broker-fixture.ts'
import { ensureRetryTopic } from '../../../broker/topics/retries/retry-topic.ts'
import { decodeMessages, type MessageExt } from '../../../protocol/message/message-codec.ts'
import { retryTopicOf } from '../../../protocol/model/names.ts'
import { ModuleFixture } from '../../test-kit/module-fixture.ts'
import { countPending } from '../model/admin/pending-counts.ts'
import { PLAIN_PULL } from '../model/pull/message-puller.ts'
import { rocketmqModel } from '../model/rocketmq-model.ts'
import { TestPops } from './test-pops.ts'

/** `%RETRY%a_b_c` has three owners, and `%RETRY%a_b` has two. */
const GROUPS = ['a', 'a_b', 'a_b_c']
const TOPICS = ['b', 'b_c', 'c']
const POPPING = ['a b', 'a b_c', 'a_b c']

/** All delays are 5 s, and only `#wait` lets that much time pass. */
const SENDS: readonly Record<string, string>[] = [{}, {}, { DELAY: '2' }, { TIMER_DELAY_SEC: '5' }]

/** What a group has got from a topic. */
interface Pair {
  readonly group: string
  readonly topic: string
  readonly isPopping: boolean
  readonly seen: Set<string>
  /** Bodies that must come again. */
  readonly failed: Set<string>
}

/** Performs random steps on a broker, and compares each delivery and each preview with a model. */
export class OwnersModel {
  readonly history: string[] = []
  readonly #seed: number
  readonly #random: SeededRandom
  readonly #pairs: readonly Pair[]
  /** The messages of the present topics, by body. */
  readonly #sent = new Map<string, { readonly topic: string; isDelayed: boolean }>()
  #disk: FaultyDisk
  #test: ModuleFixture

  constructor(seed: number) {
    this.#seed = seed
    this.#random = new SeededRandom(seed)
    this.#pairs = GROUPS.flatMap((group) =>
      TOPICS.map((topic): Pair => {
        const isPopping = POPPING.includes(`${group} ${topic}`) || randomBelow(this.#random, 4) === 0
        return { group, topic, isPopping, seen: new Set(), failed: new Set() }
      }),
    )
    const clock = new VirtualClock(TEST_START_MS)
    this.#disk = new FaultyDisk({ clock })
    this.#test = this.#open(clock)
  }

  async step(): Promise<void> {
    const pair = this.#pairs[randomBelow(this.#random, this.#pairs.length)] as Pair
    const steps: [weight: number, name: string, run: () => Promise<void>][] = [
      [9, 'send', () => this.#send(pair.topic)],
      [18, 'consume', () => this.#consume(pair, true)],
      [4, 'wait', () => this.#wait()],
      [1, 'delete topic', () => this.#deleteTopic(pair.topic)],
      [1, 'delete group', () => this.#deleteGroup(pair.group)],
      [2, 'skip', () => this.#skip(pair)],
      [1, 'kill', () => this.#kill()],
    ]
    const choices = steps.flatMap((step) => Array.from({ length: step[0] }, () => step))
    const [, name, run] = choices[randomBelow(this.#random, choices.length)] ?? assert.fail()
    this.history.push(`${name} ${pair.group} ${pair.topic}`)
    await run()
    await this.#test.clock.advance(2)
  }

  /** Consumes the rest, and checks that nothing is missing. */
  async finish(): Promise<void> {
    await this.#wait()
    for (const pair of this.#pairs) {
      for (let round = 0; round < 4; round++) await this.#consume(pair, false)
      const missing = this.#bodiesOf(pair.topic).filter((body) => !pair.seen.has(body))
      assert.deepEqual([...missing, ...pair.failed], [], `lost for ${pair.group} in ${pair.topic}`)
    }
    await this.#test.close()
  }

  get #broker(): Broker {
    return this.#test.broker
  }

  #open(clock: VirtualClock): ModuleFixture {
    const store = { commitLogFileBytes: 65_536 }
    const settings = { isRaftMember: this.#seed % 4 >= 2 }
    const test = ModuleFixture.make({ host: testHost(this.#disk, clock), store, settings })
    // as at an old feature level, where owners must share a queue
    if (this.#seed % 2 === 1) test.broker.store.features.allows = () => false
    test.broker.open()
    return test
  }

  async #kill(): Promise<void> {
    await this.#test.clock.advance(2)
    this.#disk = this.#disk.afterProcessKill()
    this.#test = this.#open(new VirtualClock(this.#test.clock.nowMs()))
  }

  async #wait(): Promise<void> {
    await this.#test.clock.advance(6000)
    for (const message of this.#sent.values()) message.isDelayed = false
  }

  #bodiesOf(topic: string): string[] {
    return [...this.#sent].flatMap(([body, each]) => (each.topic === topic ? [body] : []))
  }

  async #send(topic: string): Promise<void> {
    if (!this.#broker.topics.get(topic)) this.#test.topic(topic, 1)
    const properties = SENDS[randomBelow(this.#random, SENDS.length)] ?? {}
    const body = `m${this.history.length}`
    this.#sent.set(body, { topic, isDelayed: Object.keys(properties).length > 0 })
    await this.#test.send({ topic, body, properties })
  }

  async #consume({ group, topic, isPopping }: Pair, mayFail: boolean): Promise<void> {
    if (!this.#broker.topics.get(topic)) return
    await this.#test.clock.advance(1)
    if (isPopping) {
      const pops = new TestPops(this.#test, { group, topic, invisibleMs: 5000 })
      for (const held of (await pops.pop()) ?? [])
        if (this.#handle({ group, topic }, held.message, mayFail)) await pops.ack(held)
      return
    }
    const { groups, topics } = this.#broker
    const { retry } = this.#broker.feature(rocketmqModel)
    const { name } = ensureRetryTopic(topics, groups.getOrCreate(group))
    for (const message of [...(await this.#pull(group, topic)), ...(await this.#pull(group, name))]) {
      const origin = message.properties.get('RETRY_TOPIC') ?? message.topic
      if (this.#handle({ group, topic: origin }, message, mayFail)) continue
      const rules = { delayLevel: 2, reconsumeTimesMax: undefined, isUnitMode: false }
      await this.#settled(retry.sendBack({ group, physicalOffset: message.commitLogOffset, ...rules }))
    }
  }

  async #pull(group: string, topic: string): Promise<MessageExt[]> {
    const { offsets, store } = this.#broker
    const { puller } = this.#broker.feature(rocketmqModel)
    const queueOffset = offsets.find(group, topic)?.get(0) ?? 0
    const pull = puller.begin({
      ...{ connectionId: 0, group, topic, queueId: 0, queueOffset, countMax: 32, bytesMax: 65_536 },
      ...{ ...PLAIN_PULL, hasSubscription: true, subscription: '*', expressionType: 'TAG' },
    })
    let status = puller.read(pull)
    for (; status === 'loading'; status = puller.read(pull)) await store.reader.load()
    offsets.of(group, topic).commit(0, store.reader.nextBeginOffset)
    if (status !== 'FOUND') return []
    const bytes = Buffer.alloc(store.reader.slices.bytes)
    store.reader.slices.copyTo(bytes, 0)
    return decodeMessages(bytes)
  }

  /** @returns whether the consumer has succeeded */
  #handle(scope: MarkScope, message: MessageExt, mayFail: boolean): boolean {
    const body = String(message.body)
    const text = `${scope.group} got ${body} from ${scope.topic} with ${message.reconsumeTimes} retries`
    const { failed, seen } = this.#pairsIn(scope)[0] ?? assert.fail(text)
    assert.deepEqual(this.#sent.get(body), { topic: scope.topic, isDelayed: false }, text)
    assert.ok(message.reconsumeTimes === 0 ? !seen.has(body) : failed.delete(body), text)
    seen.add(body)
    if (mayFail && randomBelow(this.#random, 3) > 0) failed.add(body)
    return !failed.has(body)
  }

  async #deleteTopic(topic: string): Promise<void> {
    await this.#drop({ topic }, ({ deletions }) => deletions.deleteTopicSafely(topic))
    for (const body of this.#bodiesOf(topic)) this.#sent.delete(body)
  }

  /** With the requests of the tools. */
  async #deleteGroup(group: string): Promise<void> {
    await this.#drop({ group }, ({ deletions }) => deletions.deleteGroup(group, true))
    this.#broker.deletions.deleteTopic(retryTopicOf(group))
    for (const { seen } of this.#pairsIn({ group })) seen.clear()
  }

  async #skip({ group, topic }: Pair): Promise<void> {
    if (this.#broker.topics.get(topic))
      await this.#drop({ group, topic }, ({ deletions }) => deletions.skipRetries(group, topic))
  }

  /** Checks the preview of a change, and makes it. A Raft leader may fail after the announcement. */
  async #drop(scope: MarkScope, change: (broker: Broker) => Promise<unknown> | undefined): Promise<void> {
    const broker = this.#broker
    const pairs = this.#pairsIn(scope)
    const { delayed, held, retries } = await this.#settled(countPending(broker, scope))
    const waiting = [...this.#sent.values()].filter(
      (each) => each.isDelayed && !scope.group && each.topic === scope.topic,
    )
    assert.deepEqual(
      [delayed, held + retries],
      [waiting.length, pairs.flatMap(({ failed }) => [...failed]).length],
    )
    for (const { failed } of pairs) failed.clear()
    const fails = randomBelow(this.#random, 3) === 0
    const committed = (): Promise<void> => new Promise((resolve) => fails || resolve())
    if (broker.settings.isRaftMember) broker.replication = { committed } as Broker['replication']
    const pending = change(broker)
    broker.replication = undefined
    await (fails ? this.#kill() : pending)
  }

  #pairsIn({ group, topic }: MarkScope): Pair[] {
    return this.#pairs.filter(
      (each) => (group ?? each.group) === each.group && (topic ?? each.topic) === each.topic,
    )
  }

  #settled<Result>(promise: Promise<Result>): Promise<Result> {
    return this.#test.clock.advanceUntilSettled(promise, 1000)
  }
}
