import { MqError, messageOf } from '#ternmq/base/errors.ts'
import type { Connection } from '#ternmq/base/host.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import { PLAIN_PULL } from '#ternmq/broker/pull/message-puller.ts'
import { messagesOf, type PullWaiter } from '#ternmq/broker/pull/pulls.ts'
import type { Gateway, GatewayContext } from '#ternmq/gateways/contract/gateway.ts'
import { ConnectionServer } from '#ternmq/transport/connection-server.ts'
import { PeerConnection } from '#ternmq/transport/peer-connection.ts'
import type { PeerLink } from '#ternmq/transport/peer-link.ts'

/**
 * Example of a gateway with a small protocol, which runs next to RocketMQ's. Requests and responses
 * are lines. <text> is JSON.
 *
 *     send <topic> <text>                       sent <queueId> <offset>
 *     receive <group> <topic>                   message <topic> <queueId> <offset> <text>; none after a minute (one at a time)
 *     ack <group> <topic> <queueId> <offset>    acked
 */
export class LineGateway implements Gateway {
  readonly broker: Broker
  readonly #server: ConnectionServer<LineConnection>

  constructor({ broker, budget, turn }: GatewayContext) {
    this.broker = broker
    this.#server = new ConnectionServer({
      ...broker.host,
      budget,
      turn,
      idleMsMax: 600_000,
      onClosed: ({ id }) => broker.connectionClosed(id),
      serve: (link) => new LineConnection(this, link),
    })
    this.#server.watch()
  }

  get connectionCount(): number {
    return this.#server.connections.size
  }

  accept(connection: Connection): void {
    this.#server.accept(connection)
  }

  drain(): Promise<void> {
    return this.#server.close()
  }

  abort(): void {
    for (const connection of this.#server.connections.values()) connection.destroy()
    void this.drain()
  }
}

class LineConnection extends PeerConnection {
  readonly #gateway: LineGateway
  #text = ''
  /** Increased when the pulls for a `receive` are sent. Results of earlier pulls are ignored. */
  #round = 0
  #group = ''

  constructor(gateway: LineGateway, link: PeerLink) {
    super(link)
    this.#gateway = gateway
    this.start()
  }

  protected override received(chunk: Buffer): void {
    this.#text += chunk.toString('latin1')
  }

  protected override get restBytes(): number {
    return this.#text.length
  }

  protected override handleNext(): boolean {
    const end = this.#text.indexOf('\n')
    if (end < 0 && this.#text.length > 65_536) throw new MqError('badFrame', 'the line is too long')
    if (end < 0) return false
    const line = Buffer.from(this.#text.slice(0, end), 'latin1').toString().trimEnd()
    this.#text = this.#text.slice(end + 1)
    this.#attempt(() => this.#handle(line))
    return true
  }

  #attempt(work: () => void): void {
    try {
      work()
    } catch (error) {
      this.#write('error', error instanceof MqError ? error.kind : 'badBody', messageOf(error))
    }
  }

  #write(...words: (string | number)[]): void {
    this.output.append(Buffer.from(`${words.join(' ')}\n`))
    this.markDirty()
  }

  #handle(line: string): void {
    const { members } = this.#gateway.broker
    const [verb = '', one = '', topic = '', queueId, offset] = line.split(' ')
    if (verb === 'send') this.#send(one, String(JSON.parse(line.slice(6 + one.length))))
    else if (verb === 'receive') this.#receive(one, topic)
    else if (verb === 'ack') {
      members.commit(this.id, one, { topic, queueId: Number(queueId) }, Number(offset) + 1)
      this.#write('acked')
    } else throw new MqError('notSupported', 'the requests are send, receive and ack')
  }

  #send(topic: string, text: string): void {
    const message = { topic, body: Buffer.from(text), peer: this }
    this.#gateway.broker.sends.send(message, {
      appended: (outcome, _token, queueId, offset) => {
        this.#write(...(outcome === 'notWritable' ? ['error', outcome] : ['sent', queueId, offset]))
        this.ended()
      },
    })
    this.began()
  }

  /** Waits for a message in all queues that are assigned to this client. */
  #receive(group: string, topic: string): void {
    const { members, pulls } = this.#gateway.broker
    if (group !== this.#group) members.leave(this.id, this.#group)
    this.#group = group
    const round = this.#nextRound()
    const groupChanged = (): void => {
      if (round === this.#round) this.#attempt(() => this.#receive(group, topic))
    }
    const callbacks = { groupChanged, checkTransaction: () => undefined, close: () => this.destroy() }
    const member = { peer: this, clientId: `line-${this.id}`, channel: { protocol: 'line', ...callbacks } }
    for (const queue of members.join(member, group, topic)) {
      const request = { ...PLAIN_PULL, ...queue, connectionId: this.id, group, countMax: 1, bytesMax: 1 }
      if (round === this.#round) pulls.pull(request, 60_000, this.#waiter(round))
    }
  }

  #waiter(round: number): PullWaiter {
    return {
      peer: this,
      failed: ({ kind, message }) => this.#answer(round, 'error', kind, message),
      pulled: (_, status, result) => {
        const [message] = status === 'FOUND' ? messagesOf(result) : []
        if (!message) return this.#answer(round, 'none')
        const { body, queueId, queueOffset, topic } = message
        this.#answer(round, 'message', topic, queueId, queueOffset, JSON.stringify(body.toString()))
      },
    }
  }

  #answer(round: number, ...words: (string | number)[]): void {
    if (round === this.#round && this.#nextRound()) this.#write(...words)
  }

  #nextRound(): number {
    this.#gateway.broker.pulls.forget(this.id)
    return ++this.#round
  }
}
