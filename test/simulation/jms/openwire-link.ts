import assert from 'node:assert/strict'
import type { Clock, Connection } from '#ternmq/base/host.ts'
import { KEEP_ALIVE, type MESSAGE, PRODUCER_INFO } from '#ternmq/modules/amqp/openwire/codec/commands.ts'
import { encodeMap } from '#ternmq/modules/amqp/openwire/codec/primitives.ts'
// a server loads it on demand, which would take real time
import '#ternmq/modules/amqp/openwire/gateway-code.ts'
import type { JmsValue } from '#ternmq/modules/amqp/model/jms-message/jms-value.ts'
import { type Given, TestOpenWireClient } from '#ternmq/modules/amqp/openwire/test-kit/test-client.ts'
import { Link, LinkLost, RESPONSE_MS_MAX, withConnection } from '../queues/link.ts'
import type { Use } from '../queues/stage.ts'
import { OPENWIRE_PORT, ROUTES, type Source } from './destinations.ts'
import type { Sent } from './jms-ledger.ts'

export type Message = Given<typeof MESSAGE>

/** The broker sends a keep-alive after a third of it. */
const SILENT_MS_MAX = 9000n
const PRIORITY = 4

/** No fault explains another exception. A client id is in use until the broker notices the end of its last connection. */
const REFUSALS: Readonly<Record<string, Response>> = {
  'javax.jms.ResourceAllocationException': 'no resource',
  'javax.jms.TransactionRolledBackException': 'rolled back',
  'javax.jms.InvalidClientIDException': 'client id in use',
}

type Response = 'ok' | 'no resource' | 'rolled back' | 'client id in use'

/** A connection of an OpenWire client with failover, after its login. It has one producer and one consumer. */
export class OpenWireLink extends Link {
  readonly client: TestOpenWireClient
  readonly #responses: Response[] = []
  #heardMs: number

  private constructor(clock: Clock, connection: Connection, name: string) {
    super(clock)
    this.#heardMs = clock.monoMs()
    this.client = new TestOpenWireClient(connection, name)
    this.client.write = (frame) => {
      if (!this.error) connection.write(frame)
    }
    this.client.onEvent = () => {
      this.#heardMs = clock.monoMs()
      for (const event of this.client.take()) this.#take(event)
      this.wake?.()
    }
  }

  /** @param name becomes the connection id, which a client keeps when it connects again */
  static using(name: string, clientId = name): Use<OpenWireLink> {
    return (host, address, work) =>
      withConnection(host, { host: address, port: OPENWIRE_PORT }, async (connection) => {
        const link = new OpenWireLink(host.clock, connection, name)
        link.client.greet(SILENT_MS_MAX)
        link.client.logIn({ clientId, hasFailover: true })
        await link.#accepted()
        link.client.command(PRODUCER_INFO, { producerId: link.client.id })
        return work(link)
      })
  }

  send({ bytes, color, delayMs, route, sequence, text }: Sent, more: Message): void {
    const properties = new Map<string, JmsValue>([['color', color]])
    if (delayMs > 0) properties.set('AMQ_SCHEDULED_DELAY', BigInt(delayMs))
    this.client.send('', text.padEnd(bytes), {
      destinations: ROUTES[route].destinations,
      messageId: { producerId: this.client.id, sequence },
      priority: PRIORITY,
      properties: encodeMap(properties),
      ...more,
    })
  }

  consume({ color, destination, subscription }: Source, prefetch: number): Promise<void> {
    const selector = color && `color = '${color}'`
    this.client.consume('', {
      destinations: [destination],
      needsResponse: true,
      prefetch,
      selector,
      subscription,
    })
    return this.#accepted()
  }

  /** Responses have the order of their commands. */
  async response(): Promise<Response> {
    await this.untilAny(this.#responses, RESPONSE_MS_MAX)
    const response = this.#responses.shift()
    if (!response) throw new LinkLost('timeout')
    return response
  }

  /** The messages since the last call. It waits for the first one, and keeps the connection alive. */
  async arrivals(withinMs: number): Promise<Message[]> {
    const { messages } = this.client
    await this.untilAny(messages, withinMs)
    assert(this.#responses.length === 0, 'I12: a surplus response')
    if (this.clock.monoMs() - this.#heardMs > RESPONSE_MS_MAX) throw new LinkLost('timeout')
    if (messages.length === 0) this.client.command(KEEP_ALIVE, {})
    return messages.splice(0)
  }

  async #accepted(): Promise<void> {
    const response = await this.response()
    if (response !== 'ok') throw new LinkLost(response)
  }

  #take(event: string): void {
    const [kind, exception = ''] = event.split(' ', 2)
    const refusal = REFUSALS[exception]
    if (kind === 'ok') this.#responses.push('ok')
    else if (kind === 'closed') this.end(new LinkLost('closed'))
    else if (kind === 'refused' && refusal) this.#responses.push(refusal)
    // an error without a command belongs to a send in a transaction, whose commit then fails
    else if (kind === 'refused' || kind === 'cancel' || (kind === 'error' && !refusal))
      this.end(new Error(event))
  }
}

/** The body without its padding. */
export function textOf({ content }: Message): string {
  return String(content).trimEnd()
}
