import { type Client, ClientError, connect, type ReceivedMessage, sql } from '#ternmq/client/index.ts'
import { RequestCode, type RequestCodeName } from '#ternmq/protocol/frame/request-code.ts'
import { dlqTopicOf } from '#ternmq/protocol/model/names.ts'
import { poll } from '../peer/interruption.ts'

interface Parts {
  /** The client that lives as long as the bench. */
  readonly client: Client
  readonly namesrv: string
  /** Servers whose metrics this cycle reads. */
  readonly httpPorts: readonly number[]
  readonly number: number
}

const STEP_MS_MAX = 25_000

/** Requests that are sent with names of topics, groups and clients that never exist. */
const QUESTIONS: readonly RequestCodeName[] = [
  'QUERY_CONSUMER_OFFSET',
  'UPDATE_CONSUMER_OFFSET',
  'GET_MAX_OFFSET',
  'SEARCH_OFFSET_BY_TIMESTAMP',
  'GET_CONSUMER_LIST_BY_GROUP',
  'GET_CONSUME_STATS',
  'GET_TOPIC_STATS_INFO',
  'GET_SUBSCRIPTIONGROUP_CONFIG',
  'QUERY_MESSAGE',
  'UNREGISTER_CLIENT',
]

/** The life of two topics and their groups, whose names no other cycle has. */
export class SoakCycle {
  readonly #parts: Parts
  readonly #topic: string
  /** A topic that its first message creates. */
  readonly #implicitTopic: string
  readonly #groups: Readonly<Record<'tags' | 'ordered' | 'pop', string>>
  readonly #open = new Set<string>()
  #broker = ''

  constructor(parts: Parts) {
    this.#parts = parts
    this.#topic = this.#name('topic')
    this.#implicitTopic = this.#name('implicit')
    this.#groups = { tags: this.#name('tags'), ordered: this.#name('ordered'), pop: this.#name('pop') }
  }

  /** What the cycle waits for. A consumer without an open call is closing. */
  get openSteps(): string {
    return `cycle ${this.#parts.number} (${[...this.#open].join(', ') || 'visitor.close()'})`
  }

  /** @throws the first error, after everything was deleted */
  async run(): Promise<void> {
    const { client, namesrv } = this.#parts
    try {
      await this.#step('createTopic()', client.admin.createTopic({ topic: this.#topic, queueCount: 4 }))
      await this.#step('clusterInfo()', this.#findBroker())
      await using visitor = await this.#step(
        'connect()',
        connect({ namesrv, instanceName: this.#name('client') }),
      )
      await this.#step('producers', this.#send())
      const steps = [
        this.#step('tag consumer', this.#fail(visitor)),
        this.#step('ordered consumer', this.#consumeInOrder()),
        this.#step('pop consumer', this.#pop()),
        this.#step('questions', this.#askForNothing()),
      ]
      for (const step of await Promise.allSettled(steps)) if (step.status === 'rejected') throw step.reason
    } finally {
      await this.#step(
        'deletion',
        repeated(() => this.#delete()),
      )
    }
  }

  #step<Result>(name: string, work: Promise<Result>): Promise<Result> {
    this.#open.add(name)
    return work.finally(() => this.#open.delete(name))
  }

  #name(kind: string): string {
    return `soak-cycle-${this.#parts.number}-${kind}`
  }

  async #findBroker(): Promise<void> {
    const { brokerAddrTable } = await this.#parts.client.admin.clusterInfo()
    const [address] = [...brokerAddrTable.values()].flatMap(({ brokerAddrs }) => brokerAddrs.get(0) ?? [])
    if (address === undefined) throw new Error('there is no master')
    this.#broker = address
  }

  async #send(): Promise<void> {
    const { client, number } = this.#parts
    const topic = this.#topic
    await repeated(() => client.admin.route(topic))
    const group = this.#name('producer')
    const message = { topic, body: 'x'.repeat(200), keys: this.#name('key') }
    await using producer = client.producer({ group })
    await producer.send({ ...message, tag: 'fails', properties: { TERN_DEDUP_KEY: this.#name('once') } })
    await producer.send({ ...message, tag: 'pop' })
    await producer.send({ ...message, properties: { cycle: String(number) }, delayLevel: 1 })
    await producer.send({ ...message, topic: this.#implicitTopic })
    // it is due when its topic is gone
    if (number % 4 === 0) await producer.send({ ...message, topic: this.#implicitTopic, delayMs: 2000 })
    await using transactions = client.transactionProducer({ group: `${group}-tx`, check: () => 'rollback' })
    await transactions.send(
      { ...message, properties: { cycle: String(number) } },
      async () => 'commit' as const,
    )
    await transactions.send(message, async () => 'rollback' as const)
  }

  /** A message is retried, and becomes a dead letter. */
  async #fail(visitor: Client): Promise<void> {
    const options = { group: this.#groups.tags, topic: this.#topic, filter: `fails || ${this.#name('tag')}` }
    await using consumer = visitor.consumer({ ...options, from: 'earliest', manualAck: true })
    await this.#step('retry()', consumer.retry(await this.#step('tag pull()', next(consumer))))
    await this.#step('reject()', consumer.reject(await this.#step('tag pull()', next(consumer))))
  }

  async #consumeInOrder(): Promise<void> {
    const { client, number } = this.#parts
    const options = {
      group: this.#groups.ordered,
      topic: this.#topic,
      filter: sql`cycle = ${String(number)}`,
    }
    await using consumer = client.consumer({
      ...options,
      from: 'earliest',
      ordered: true,
      pullSuspendMs: 500,
    })
    await this.#step('ordered pull()', next(consumer))
    await this.#step('ordered pull()', next(consumer))
  }

  /** A message is not acknowledged in time, and comes again. */
  async #pop(): Promise<void> {
    const [group, topic] = [this.#groups.pop, this.#topic]
    const mode = { topic, consumerGroup: group, mode: 'POP', popShareQueueNum: 0 }
    await this.#step('pop mode', this.#ask('SET_MESSAGE_REQUEST_MODE', {}, mode))
    await using consumer = this.#parts.client.pop({ group, topic, filter: 'pop', invisibleMs: 500 })
    consumer.forget(await this.#step('pop pull()', next(consumer)))
    await this.#step('ack()', consumer.ack(await this.#step('pop pull()', next(consumer))))
  }

  async #askForNothing(): Promise<void> {
    const { client, httpPorts } = this.#parts
    const [topic, group] = [this.#name('no-topic'), this.#name('no-group')]
    const names = { topic, group, consumerGroup: group, clientID: this.#name('no-client'), key: topic }
    const numbers = { queueId: '0', commitOffset: '0', timestamp: '0', maxNum: '1' }
    const fields = { ...names, ...numbers, beginTimestamp: '0', endTimestamp: '1' }
    for (const name of QUESTIONS) await this.#ask(name, fields).catch(expectRefusal)
    await client.admin.route(topic).catch(expectRefusal)
    for (const port of httpPorts) await this.#step(`metrics of port ${port}`, readMetrics(port))
  }

  /** Deletes what an admin must. The retry topics are left to the broker. */
  async #delete(): Promise<void> {
    await this.#findBroker()
    for (const groupName of Object.values(this.#groups))
      await this.#ask('DELETE_SUBSCRIPTIONGROUP', { groupName, cleanOffset: 'true' })
    for (const topic of [this.#topic, this.#implicitTopic, dlqTopicOf(this.#groups.tags)]) {
      await this.#ask('DELETE_TOPIC_IN_BROKER', { topic })
      await this.#parts.client.admin.askNamesrv({
        code: RequestCode.DELETE_TOPIC_IN_NAMESRV,
        extFields: { topic },
      })
    }
  }

  async #ask(name: RequestCodeName, extFields: Record<string, string>, json?: object): Promise<void> {
    const body = Buffer.from(json ? JSON.stringify(json) : '')
    await this.#parts.client.admin.ask(this.#broker, { code: RequestCode[name], extFields, body })
  }
}

async function next(consumer: {
  pull(options: { max: number; waitMs: number }): Promise<ReceivedMessage[]>
}): Promise<ReceivedMessage> {
  const [message] = await consumer.pull({ max: 1, waitMs: STEP_MS_MAX })
  if (!message) throw new Error(`no message within ${STEP_MS_MAX} ms`)
  return message
}

async function readMetrics(port: number): Promise<void> {
  await (await fetch(`http://127.0.0.1:${port}/metrics`)).arrayBuffer()
}

async function repeated(step: () => Promise<unknown>): Promise<void> {
  await poll(step, { what: 'a step of the cycle', withinMs: STEP_MS_MAX, everyMs: 100, isFinal: () => false })
}

function expectRefusal(error: unknown): void {
  const isRefusal =
    error instanceof ClientError && (error.responseCode !== undefined || error.code === 'topicNotExist')
  if (!isRefusal) throw error
}
