import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import { type Channel, type ChannelModel, connect, type Message } from 'amqplib'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Random } from '#ternmq/base/host.ts'
import { idOf } from '#ternmq/modules/amqp/amqp091/codec/methods.ts'
import { eventually, until } from '../../harness/eventually.ts'
import { QueueLedger, type Reading } from '../../simulation/queues/queue-ledger.ts'
import {
  AMQP_PORT,
  type Backlogs,
  BINDINGS,
  EXCHANGE,
  HALVES,
  QUEUES,
} from '../../simulation/queues/topology.ts'
import type { Loops } from './loops.ts'
import type { Machine } from './network.ts'
import { PATIENCE_MS } from './patience.ts'
import type { QueueLoad } from './queue-kills.ts'

const REST_MS = 50
const BURST = 6
const PREFETCH = 50

/** The work on one connection. It ends with an error when that is lost. */
type Session = (connection: ChannelModel) => Promise<void>

type Member = { readonly machine: Machine }

/** A `Group` is one. */
interface Target {
  readonly members: readonly Member[]
  readonly leader: Member
  /** Default: guest at `/`. */
  readonly login?: { readonly username: string; readonly password: string; readonly vhost: string }
  /** Mean pause of each client. */
  readonly restMs?: number
}

/** The clients of the simulation's part `queues`, with amqplib. Each connects to any member. */
export class AmqpLoad implements QueueLoad {
  static readonly flags = { amqpListenPort: String(AMQP_PORT) }
  readonly promise = 'no confirmed message is lost, and each repetition is flagged'
  readonly ledger = new QueueLedger()
  readonly #group: Target
  readonly #random: Random
  #isStopped = false
  #lastError: unknown
  #violation: unknown

  constructor(group: Target, random: Random) {
    this.#group = group
    this.#random = random
  }

  async start(loops: Loops): Promise<void> {
    await this.#atLeader(async (channel) => {
      await channel.assertExchange(EXCHANGE, 'direct')
      for (const [queue, table] of Object.entries(QUEUES))
        await channel.assertQueue(queue, { arguments: table })
      for (const { queue, routingKey } of BINDINGS) await channel.bindQueue(queue, EXCHANGE, routingKey)
    })
    const { members, restMs = REST_MS } = this.#group
    for (const session of [this.#publish, this.#consume, this.#move].flatMap((each) => [each, each]))
      loops.add(restMs, () =>
        this.#at(members[randomBelow(this.#random, members.length)] as Member, session).catch(this.#lost),
      )
  }

  /** Waits for this many more confirms, and for a transaction. */
  async untilAcked(count: number): Promise<void> {
    const { ledger } = this
    const { confirmedCount, removalCount } = ledger
    const isReached = (): boolean =>
      ledger.confirmedCount >= confirmedCount + count && ledger.removalCount > removalCount
    await until(isReached, { what: 'confirms and commits', withinMs: PATIENCE_MS }).catch((cause: Error) => {
      throw new Error(`${cause.message}: ${this.#violation ?? this.#lastError}`, { cause })
    })
    if (this.#violation) throw this.#violation
  }

  /** Stops the clients, empties all queues, and compares them with the ledger. */
  async audit(loops: Loops): Promise<string> {
    const { ledger } = this
    const backlogs: Record<keyof Backlogs, string[]> = { kept: [], moved: [], dead: [] }
    this.#isStopped = true
    await loops.stop()
    await this.#atLeader(async (channel) => {
      await this.#subscribe(channel, 'plain', (message) => channel.ack(message))
      await this.#subscribe(channel, 'work', (message) => channel.reject(message, false))
      await channel.prefetch(0)
      for (const [queue, texts] of Object.entries(backlogs))
        await channel.consume(queue, (message) => message && texts.push(textOf(message)), { noAck: true })
      const check = async (): Promise<void> => {
        for (const queue of Object.keys(QUEUES))
          assert.equal((await channel.checkQueue(queue)).messageCount, 0)
        ledger.check(backlogs)
      }
      await eventually(check, { what: 'all messages', withinMs: PATIENCE_MS })
    })
    if (this.#violation) throw this.#violation
    const { confirmedCount, deliveryCount, removalCount, repeatCount, sent } = ledger
    return (
      `${confirmedCount} of ${sent.length} messages confirmed, ${deliveryCount} deliveries, ` +
      `${repeatCount} of them repeated, ${removalCount} messages moved by transactions`
    )
  }

  readonly #publish: Session = async (connection) => {
    const channel = await connection.createConfirmChannel()
    const number = this.ledger.tick()
    while (await this.#rest()) {
      for (let left = 1 + randomBelow(this.#random, BURST); left > 0; left--) {
        const sent = this.ledger.add(number, left % 2 === 0 ? 'shared' : 'plain')
        const { priority, routingKey, text } = sent
        const body = Buffer.from(text.padEnd(routingKey === 'plain' ? 2000 : 100))
        channel.publish(EXCHANGE, routingKey, body, { persistent: true, priority }, (error) => {
          sent.isConfirmed = !error
        })
      }
      await channel.waitForConfirms()
    }
  }

  readonly #consume: Session = (connection) =>
    this.#receive(connection, 'plain', async (channel, messages) => {
      for (const message of messages) channel.ack(message)
    })

  readonly #move: Session = (connection) =>
    this.#receive(connection, 'work', async (channel, messages, reading) => {
      await transact(channel, 'select')
      const acked = messages.filter(() => randomBelow(this.#random, 5) > 0)
      for (const message of messages) if (!acked.includes(message)) channel.reject(message, false)
      for (const message of acked) {
        channel.ack(message)
        for (const half of HALVES)
          channel.sendToQueue('moved', Buffer.from(textOf(message) + half), { persistent: true })
      }
      await transact(channel, 'commit')
      for (const message of acked) this.#note(() => reading.removed(textOf(message)))
    })

  /** Holds messages for a moment, so that faults find some unacknowledged. */
  async #receive(
    connection: ChannelModel,
    queue: 'plain' | 'work',
    settle: (channel: Channel, messages: Message[], reading: Reading) => Promise<void>,
  ): Promise<void> {
    const channel = await connection.createChannel()
    const held: Message[] = []
    let isOpen = true
    channel.on('close', () => {
      isOpen = false
    })
    const reading = await this.#subscribe(channel, queue, (message) => held.push(message))
    while ((await this.#rest()) && isOpen) if (held.length > 0) await settle(channel, held.splice(0), reading)
  }

  async #subscribe(
    channel: Channel,
    queue: 'plain' | 'work',
    take: (message: Message) => void,
  ): Promise<Reading> {
    const reading = this.ledger.reading(queue)
    await channel.assertQueue('', { exclusive: true })
    await channel.prefetch(PREFETCH)
    await channel.consume(queue, (message) =>
      this.#note(() => {
        assert.ok(message, `${queue} was deleted`)
        reading.received(textOf(message), message.fields.redelivered)
        take(message)
      }),
    )
    return reading
  }

  /** Keeps a violation apart from the errors of lost connections. */
  #note(check: () => void): void {
    try {
      check()
    } catch (error) {
      this.#violation ??= error
    }
  }

  /** @returns whether to continue */
  async #rest(): Promise<boolean> {
    await pause(randomBelow(this.#random, 2 * (this.#group.restMs ?? REST_MS)))
    return !this.#isStopped
  }

  #atLeader(work: (channel: Channel) => Promise<void>): Promise<void> {
    return this.#at(this.#group.leader, async (connection) => work(await connection.createChannel()))
  }

  async #at({ machine }: Member, session: Session): Promise<void> {
    const server = { hostname: machine.host, port: AMQP_PORT, heartbeat: 2, ...this.#group.login }
    const connection = await connect(server, { timeout: 5000, noDelay: true })
    const closed = new Promise((resolve) => connection.on('error', this.#lost).on('close', resolve))
    try {
      // amqplib can leave a call without a result when its connection is lost
      await Promise.race([session(connection), closed.then(() => assert.fail('the connection is closed'))])
    } finally {
      // `close` does not return if the connection is lost meanwhile
      connection.close().catch(this.#lost)
      await closed
    }
  }

  readonly #lost = (error: unknown): void => {
    this.#lastError = error
  }
}

function textOf({ content }: Message): string {
  return content.toString('latin1').trimEnd()
}

/** amqplib has the frames of transactions, but no methods for them. */
async function transact(channel: Channel, method: 'select' | 'commit'): Promise<void> {
  assert.ok('rpc' in channel && typeof channel.rpc === 'function')
  await channel.rpc(idOf(`tx.${method}`), {}, idOf(`tx.${method}-ok`))
}
