import assert from 'node:assert/strict'
import { type Client, type Message, type ReceivedMessage, sql } from '#ternmq/client/index.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { decodeMessages } from '#ternmq/protocol/message/message-codec.ts'
import { RESUME_MS, type Replicas, START_MS } from './replicas.ts'

/** `Plain` has ordinary messages, `Later` delays, timers and transactions, and `Jobs` is popped. Each has one queue. */
export const TOPICS = ['Plain', 'Later', 'Jobs'] as const

export const ROUNDS = [0, 1, 2] as const

const PLAIN_PER_ROUND = 18
const PLAIN_COUNT = ROUNDS.length * PLAIN_PER_ROUND

/** What waits becomes due when the damaged replica leads. */
const DUE_MS = RESUME_MS + 4000

/** Adds one round of messages. The cells must deliver what it leaves pending. */
export async function fillRocketmq(client: Client, { clock }: Replicas, round: number): Promise<void> {
  const producer = client.producer()
  const later = (kind: string): Message => ({ topic: 'Later', body: `${kind}-${round}` })
  const deciding = client.transactionProducer({ group: 'deciders', check: () => 'unknown' })
  await producer.send({ ...later('past-delay'), delayLevel: 1 })
  await producer.send({ ...later('delay'), delayLevel: 2 + round })
  await producer.send({ ...later('past-timer'), delayMs: 1500 })
  await producer.send({ ...later('overdue-timer'), delayMs: ((round + 1) * RESUME_MS) / 4 })
  await producer.send({ ...later('timer'), deliverAtMs: START_MS + DUE_MS })
  for (const outcome of ['commit', 'rollback', 'unknown'] as const)
    await deciding.send(later(outcome), () => outcome)
  for (const kind of ['done', 'held']) await producer.send({ topic: 'Jobs', body: `${kind}-${round}` })
  const popping = client.pop({
    group: 'popped',
    topic: 'Jobs',
    invisibleMs: Math.ceil(DUE_MS - clock.monoMs()),
  })
  const [done, held] = await popping.pull()
  assert(done && held)
  await popping.ack(done)
  for (let left = PLAIN_PER_ROUND; left > 0; left--)
    await producer.send(plain((round + 1) * PLAIN_PER_ROUND - left))
}

/** The offset that the group `resumed` commits in a round. */
export function resumedAt(round: number): number {
  return round * PLAIN_PER_ROUND + 5
}

/** Sends more, and consumes everything. Each group must get exactly its messages, unchanged and once. */
export class RocketmqCheck {
  readonly #client: Client
  readonly #replicas: Replicas
  readonly #outstanding = new Set<string>()
  #failure: unknown

  constructor(client: Client, replicas: Replicas) {
    this.#client = client
    this.#replicas = replicas
  }

  /** @throws the first error of a consumer */
  get missing(): string | undefined {
    if (this.#failure !== undefined) throw this.#failure
    const { size } = this.#outstanding
    return size === 0
      ? undefined
      : `I25: ${size} deliveries are missing: ${[...this.#outstanding].slice(0, 3).join(', ')}`
  }

  consume(): void {
    const client = this.#client
    const numbers = Array.from({ length: PLAIN_COUNT + 1 }, (_, number) => number)
    const plainIds = (isWanted: (number: number) => boolean): string[] =>
      numbers.filter(isWanted).map(plainId)
    const perRound = (...kinds: string[]): string[] =>
      kinds.flatMap((kind) => ROUNDS.map((round) => `${kind}-${round}`))
    const pulled = [
      { group: 'resumed', ids: plainIds((number) => number >= resumedAt(ROUNDS.length - 1)) },
      { group: 'even', filter: 'even', ids: plainIds((number) => number % 2 === 0) },
      { group: 'odd', filter: 'odd', ids: plainIds((number) => number % 2 === 1) },
      { group: 'selected', filter: sql`number < ${3}`, ids: plainIds((number) => number < 3) },
      {
        group: 'later',
        topic: 'Later',
        ids: perRound(
          'past-delay',
          'delay',
          'past-timer',
          'overdue-timer',
          'timer',
          'commit',
          'unknown',
          'new',
        ),
      },
    ]
    for (const { ids, ...options } of pulled)
      client
        .consumer({ topic: 'Plain', from: 'earliest', ...options })
        .run(this.#expect(options.group, ids))
        .catch(this.#failed)
    client
      .pop({ group: 'popped', topic: 'Jobs' })
      .run(this.#expect('popped', [...perRound('held'), 'new']))
      .catch(this.#failed)
  }

  async send(): Promise<void> {
    const producer = this.#client.producer()
    const { queueOffset } = await producer.send(plain(PLAIN_COUNT))
    assert.equal(queueOffset, PLAIN_COUNT, `I2: a new message got the offset ${queueOffset}`)
    for (const number of [0, PLAIN_COUNT >> 1, PLAIN_COUNT - 1]) {
      const repeated = await producer.send(plain(number))
      assert.equal(repeated.queueOffset, number, `the duplicate of ${plainId(number)} was stored`)
    }
    await producer.send({ topic: 'Jobs', body: 'new' })
    await producer.send({ topic: 'Later', body: 'new-0', delayLevel: 1 })
    await producer.send({ topic: 'Later', body: 'new-1', delayMs: 1000 })
    // this commits an ended transaction too, if the broker has forgotten the end
    const deciding = this.#client.transactionProducer({ group: 'deciders', check: () => 'commit' })
    await deciding.send({ topic: 'Later', body: 'new-2' }, () => 'commit')
  }

  /** All messages of `Plain` share a key. A damaged index is rebuilt in the background. */
  async findByKey(): Promise<void> {
    const extFields = {
      topic: 'Plain',
      key: 'shared',
      maxNum: '64',
      beginTimestamp: '0',
      endTimestamp: String(2 * START_MS),
    }
    const address = `${this.#replicas.leading?.address}:10911`
    for (let attempt = 0; ; attempt++) {
      const found = await this.#client.admin
        .ask(address, { code: RequestCode.QUERY_MESSAGE, extFields })
        .then(({ body }) => decodeMessages(body).length, String)
      if (found === PLAIN_COUNT + 1) return
      assert(attempt < 10, `the key index finds ${found} instead of ${PLAIN_COUNT + 1} messages`)
      await this.#replicas.pause(1000)
    }
  }

  readonly #failed = (error: unknown): void => {
    this.#failure ??= error
  }

  #expect(group: string, ids: readonly string[]): (message: ReceivedMessage) => void {
    for (const id of ids) this.#outstanding.add(`${id} for ${group}`)
    return (message) => {
      const [id = ''] = message.text.split(' ')
      const isEarly = /^(delay|timer|held)-/.test(id) && this.#replicas.clock.monoMs() < DUE_MS
      if (!this.#outstanding.delete(`${id} for ${group}`))
        this.#failed(new Error(`I3: ${group} must not get ${id}, or not again`))
      else if (isEarly) this.#failed(new Error(`I6: ${id} came early`))
      else if (message.topic === 'Plain' && !isUnchanged(message))
        this.#failed(new Error(`I1: ${id} or its offset has changed`))
    }
  }
}

function plainId(number: number): string {
  return `plain-${number}`
}

/** The message at an offset of `Plain`. Half of it is a property, for which RocketMQ's format has no checksum. */
function plain(number: number): Message {
  const id = plainId(number)
  const fill = `${id} `.repeat(130)
  return {
    ...{ topic: 'Plain', body: fill, tag: number % 2 === 0 ? 'even' : 'odd', keys: [id, 'shared'] },
    properties: { number: String(number), fill, TERN_DEDUP_KEY: id },
  }
}

function isUnchanged({ properties, queueOffset, tag, text }: ReceivedMessage): boolean {
  const sent = plain(queueOffset)
  const hasProperties = Object.entries(sent.properties ?? {}).every(
    ([name, value]) => properties.get(name) === value,
  )
  return text === sent.body && tag === sent.tag && hasProperties
}
