import assert from 'node:assert/strict'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Random } from '#ternmq/base/host.ts'
import { ErrorCode } from '#ternmq/modules/kafka/gateway/codec/error-code.ts'
import { PRODUCE } from '#ternmq/modules/kafka/gateway/produce/produce-api.ts'
import { CreateTopics } from '#ternmq/modules/kafka/gateway/topics/create-topics.ts'
import { DeleteRecords } from '#ternmq/modules/kafka/gateway/topics/delete-records.ts'
import { DeleteTopics } from '#ternmq/modules/kafka/gateway/topics/delete-topics.ts'
import { batchOf, produceOf, type TestRecord } from '#ternmq/modules/kafka/test-kit/test-batches.ts'
import { firstCodeOf, TestProducer } from '#ternmq/modules/kafka/test-kit/test-transactions.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { ResponseCode } from '#ternmq/protocol/frame/response-code.ts'
import { draw } from '../draw.ts'
import type { Tally } from '../tally.ts'
import { LeaderLink, type LinkParts } from './leader-link.ts'
import { type Sent, TopicLedger } from './topic-ledger.ts'
import { type Action, configsOf, type TopicPlan } from './topic-plans.ts'
import { ID, type Readings, readTopic } from './topic-readings.ts'

const { NONE } = ErrorCode
const KEY_COUNT = 24
const TIMER_MS_MAX = 8000
const TRANSACTION_MS_MAX = 900_000
const IDLE_MS_MAX = 5000

/** A record of a system topic, without the body of a timer. */
const SYSTEM_RECORD_BYTES = 200

const SEND = {
  producerGroup: 'writers',
  defaultTopic: 'TBW102',
  defaultTopicQueueNums: 1,
  queueId: 0,
  sysFlag: 0,
  flag: 0,
}

export interface ClientParts extends LinkParts {
  readonly random: Random
  readonly tally: Tally
  /** The retention of a topic without a setting. */
  readonly brokerMs: number
}

/** The only client of a topic. It does one thing at a time, so its ledger knows what each reading must have. */
export class TopicClient {
  /** What its timers have added to system topics, which have the broker's retention. */
  systemBytes = 0
  readonly plan: TopicPlan
  readonly link: LeaderLink
  readonly ledger: TopicLedger
  readonly #parts: ClientParts
  /** By transactional id. One that has failed is replaced. */
  readonly #producers = new Map<string, TestProducer>()

  /** Each returns whether it was acknowledged. */
  readonly #actions: Readonly<Record<Action, () => Promise<boolean>>> = {
    produce: () => this.#produce(),
    idempotent: () => this.#sendBatch('', this.#newBatch()),
    transact: () => this.transact(() => this.link.pause(randomBelow(this.#parts.random, 1000))),
    idle: () => this.transact(() => this.#idle()),
    send: () => this.#send(0),
    timer: () => this.#send(1000 + randomBelow(this.#parts.random, TIMER_MS_MAX)),
    trim: () => this.#trim(),
    recreate: () => this.#recreate(),
  }

  constructor(parts: ClientParts, plan: TopicPlan) {
    this.#parts = parts
    this.plan = plan
    this.link = new LeaderLink(parts)
    this.ledger = new TopicLedger(plan, parts.brokerMs)
  }

  async create(): Promise<void> {
    const { name } = this.plan
    const configs = configsOf(this.plan, randomBelow(this.#parts.random, 3) > 0)
    const code = await this.link.ask(
      CreateTopics,
      { topics: [{ name, partitionCount: 1, configs }] },
      ({ topics }) => topics[0]?.errorCode,
    )
    assert(
      code === NONE || code === ErrorCode.TOPIC_ALREADY_EXISTS,
      `the creation of ${name} got the error ${code}`,
    )
  }

  /** Reads only after an acknowledgement, because a leader that was replaced can still serve its old state. */
  async act(actions = this.plan.actions): Promise<void> {
    const { host, random, tally } = this.#parts
    const action = draw(random, actions as Record<Action, number>)
    const seat = this.link.seat
    const isDone = await this.#actions[action]()
    host.log.debug(
      { topic: this.plan.name, action, isDone, start: this.ledger.start, end: this.ledger.end },
      'ACTED',
    )
    if (!isDone) return this.link.drop()
    tally.add(action)
    if (seat !== this.link.seat || randomBelow(random, 12) === 0) await this.read()
  }

  /** Reads and checks the topic. @returns a text if that must be tried again */
  async read(): Promise<Readings | string> {
    const readings = await readTopic(this.link, this.plan.name, this.#parts.host.clock)
    if (typeof readings === 'string') this.link.drop()
    else for (const reading of [readings.kafka, readings.rocketmq]) this.ledger.check(reading)
    this.#parts.tally.add(typeof readings === 'string' ? 'interrupted reading' : 'reading')
    return readings
  }

  #newRecord(mayDelete: boolean): Sent {
    const { host, random } = this.#parts
    const value = random.bytes(
      mayDelete && randomBelow(random, 4) === 0 ? 0 : 1 + randomBelow(random, this.plan.valueBytesMax),
    )
    // some keys are rare, so that their records pass through many compactions
    const key = `key-${randomBelow(random, 1 + randomBelow(random, KEY_COUNT))}`
    return this.ledger.add({ key, value, sentMs: host.clock.nowMs() })
  }

  #newBatch(): Sent[] {
    return Array.from({ length: 1 + randomBelow(this.#parts.random, 5) }, () =>
      this.#newRecord(this.plan.isCompacted === true),
    )
  }

  async #produce(): Promise<boolean> {
    const records = this.#newBatch()
    const compression = draw(this.#parts.random, { none: 3, gzip: 1 })
    const response = await this.link.kafka(
      PRODUCE,
      produceOf(this.plan.name, [
        batchOf(records.map(recordOf), { baseTimeMs: timeOf(records), compression }),
      ]),
    )
    const result = response?.topics[0]?.partitions[0]
    if (result?.errorCode === NONE) this.ledger.acknowledged(records, result.baseOffset)
    return result?.errorCode === NONE
  }

  async #send(delayMs: number): Promise<boolean> {
    const sent = this.#newRecord(false)
    const properties = Object.entries({
      [ID]: sent.id,
      KEYS: sent.key,
      ...(delayMs > 0 && { TIMER_DELAY_MS: delayMs }),
    })
      .map(([name, value]) => `${name}\x01${value}\x02`)
      .join('')
    const fields = { ...SEND, topic: this.plan.name, bornTimestamp: Math.floor(sent.sentMs), properties }
    const response = await this.link.rocketmq(RequestCode.SEND_MESSAGE, fields, sent.value)
    if (response?.code !== ResponseCode.SUCCESS) return false
    if (delayMs > 0) {
      sent.state = 'due'
      this.systemBytes += SYSTEM_RECORD_BYTES + sent.value.length
    } else this.ledger.acknowledged([sent], Number(response.extFields.queueOffset))
    return true
  }

  #sendBatch(id: string, records: readonly Sent[]): Promise<boolean> {
    return this.#as(id, async (producer) => {
      producer.timeMs = timeOf(records)
      const code = await producer.send(this.plan.name, 0, records.map(recordOf))
      if (code === NONE) this.ledger.acknowledged(records, producer.baseOffset)
      return code
    })
  }

  /** Other producers continue behind the open transaction, also with transactions of their own. */
  async #idle(): Promise<void> {
    const { random } = this.#parts
    for (let round = 0; round < 3; round++) {
      await this.link.pause(randomBelow(random, IDLE_MS_MAX))
      if (randomBelow(random, 2) === 0) await this.#sendBatch('', this.#newBatch())
      else await this.transact(async () => undefined, `${this.plan.name}-other`)
    }
  }

  /** Sends a batch, waits, and commits or aborts. @returns whether that end was acknowledged */
  async transact(wait: () => Promise<void>, id = this.plan.name): Promise<boolean> {
    const { name } = this.plan
    const records = this.#newBatch()
    const mark = (state: Sent['state']): void => {
      for (const sent of records) sent.state = state
    }
    mark('uncommitted')
    if (!(await this.#as(id, (producer) => producer.add(name, [0]))) || !(await this.#sendBatch(id, records)))
      return false
    await wait()
    const isCommit = randomBelow(this.#parts.random, 3) > 0
    const isEnded = await this.#as(id, (producer) => producer.end(isCommit))
    if (isCommit) mark(isEnded ? 'stored' : 'unknown')
    return isEnded
  }

  /** The successor of a failed producer aborts its open transaction. */
  async #as(id: string, request: (producer: TestProducer) => Promise<number | undefined>): Promise<boolean> {
    const code = await request(this.#producers.get(id) ?? (await this.#newProducer(id)))
    if (code === NONE) return true
    this.#parts.tally.add(`producer replaced after error ${code}`)
    await this.#newProducer(id)
    return false
  }

  async #newProducer(id: string): Promise<TestProducer> {
    const producer = new TestProducer(this.link.ask, id)
    producer.timeoutMs = TRANSACTION_MS_MAX
    assert.equal(await producer.init(), NONE)
    this.#producers.set(id, producer)
    return producer
  }

  async #trim(): Promise<boolean> {
    const { ledger, link, plan } = this
    const offset = Math.max(ledger.start, ledger.end - randomBelow(this.#parts.random, 10))
    const code = await link.ask(
      DeleteRecords,
      { topics: [{ name: plan.name, partitions: [{ partition: 0, offset }] }] },
      firstCodeOf,
    )
    assert.equal(code, NONE, `the deletion of ${plan.name} before ${offset} got the error ${code}`)
    ledger.start = offset
    return true
  }

  /** Only a deletion that is acknowledged counts: a leader can lack a topic whose deletion is never committed. */
  async #recreate(): Promise<boolean> {
    const request = { topics: [{ name: this.plan.name }] }
    for (let code: number | undefined; code !== NONE; await this.create()) {
      code = await this.link.ask(DeleteTopics, request, ({ topics }) => topics[0]?.errorCode)
      assert(
        code === NONE || code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
        `a deletion got the error ${code}`,
      )
    }
    this.ledger.topicDeleted()
    return true
  }
}

/** The broker counts `retention.ms` from this time, and the ledger from `sentMs`. */
function timeOf(records: readonly Sent[]): number {
  return Math.ceil(Math.max(...records.map(({ sentMs }) => sentMs)))
}

function recordOf({ id, key, value }: Sent): TestRecord {
  return { key, value: value.length > 0 ? value : null, headers: [[ID, id]] }
}
