import { MqError } from '#ternmq/base/errors.ts'
import type { Host } from '#ternmq/base/host.ts'
import { Turn } from '#ternmq/base/turn.ts'
import type { Api } from '#ternmq/modules/kafka/gateway/codec/api.ts'
import type { Draft } from '#ternmq/modules/kafka/gateway/codec/schema.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import type { Asking } from '#ternmq/modules/kafka/test-kit/test-transactions.ts'
import type { RemotingCommand } from '#ternmq/protocol/frame/remoting-command.ts'
import { RemotingClient } from '#ternmq/remoting/remoting-client.ts'
import { RequestDispatcher } from '#ternmq/remoting/request-dispatcher.ts'
import { RETRIED } from '../kafka/kafka-link.ts'

const REQUEST_MS_MAX = 3000
const RETRY_MS = 300

/** The ports of a broker. */
export interface Seat {
  readonly host: string
  readonly port: number
  readonly kafkaPort: number
}

export interface LinkParts {
  /** Simulated or real. */
  readonly host: Pick<Host, 'clock' | 'log' | 'net'>
  readonly leader: () => Promise<Seat | undefined>
}

type Fields = Readonly<Record<string, string | number>>

/** Speaks both protocols with one broker. After a failure, it continues with the present leader. */
export class LeaderLink {
  readonly #parts: LinkParts
  readonly #remoting: RemotingClient
  #session: { readonly seat: Seat; readonly kafka: TestKafkaClient } | undefined
  #isClosed = false

  constructor(parts: LinkParts) {
    const { clock, log, net } = parts.host
    this.#parts = parts
    this.#remoting = new RemotingClient({
      clock,
      log,
      net,
      turn: new Turn(clock),
      dispatcher: new RequestDispatcher(log),
    })
  }

  /** Of the broker that has responded last. Undefined after a failure. */
  get seat(): Seat | undefined {
    return this.#session?.seat
  }

  /** Repeats a request of Kafka until its result is final. */
  readonly ask: Asking = async (api, request, codeOf) => {
    for (; ; await this.pause(RETRY_MS)) {
      const response = await this.kafka(api, request)
      const code = response && codeOf(response)
      if (response && !RETRIED.has(code)) return code
      this.drop()
    }
  }

  /** @returns undefined without a response */
  async kafka<Request, Response>(
    api: Api<Request, Response>,
    request: Draft<Request>,
    version?: number,
  ): Promise<Response | undefined> {
    await this.#connect()
    const kafka = this.#session?.kafka
    if (!kafka) return undefined
    const timer = this.#parts.host.clock.after(REQUEST_MS_MAX, () => kafka.close())
    try {
      return await kafka.ask(api, request, version)
    } catch (error) {
      if (!kafka.isClosed) throw error
      return this.drop()
    } finally {
      timer.cancel()
    }
  }

  /** @returns undefined without a response */
  async rocketmq(code: number, fields: Fields, body?: Buffer): Promise<RemotingCommand | undefined> {
    await this.#connect()
    return (this.seat && (await this.rocketmqAt(this.seat, code, fields, body))) ?? this.drop()
  }

  /** The same with any broker. */
  async rocketmqAt(
    { host, port }: Seat,
    code: number,
    fields: Fields = {},
    body: Buffer = Buffer.alloc(0),
  ): Promise<RemotingCommand | undefined> {
    const extFields = Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, String(value)]))
    try {
      return await this.#remoting.invoke(`${host}:${port}`, { code, extFields, body }, REQUEST_MS_MAX)
    } catch (error) {
      if (error instanceof MqError && (error.kind === 'connectionLost' || error.kind === 'timeout'))
        return undefined
      throw error
    }
  }

  /** Never resolves after `close`, which ends all loops. */
  pause(delayMs: number): Promise<void> {
    return new Promise(
      (resolve) => void this.#parts.host.clock.after(delayMs, () => this.#isClosed || resolve()),
    )
  }

  drop(): undefined {
    this.#session?.kafka.close()
    this.#session = undefined
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.drop()
    await this.#remoting.close()
  }

  async #connect(): Promise<void> {
    const seat = this.#session || this.#isClosed ? undefined : await this.#parts.leader()
    if (!seat) return
    this.#session = await this.#parts.host.net
      .connect({ host: seat.host, port: seat.kafkaPort }, REQUEST_MS_MAX)
      .then(
        (connection) => ({ seat, kafka: new TestKafkaClient(connection) }),
        () => undefined,
      )
  }
}
