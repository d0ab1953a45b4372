import { parseOffsetMessageId } from '#ternmq/protocol/message/message-id.ts'
import { until } from '../../harness/eventually.ts'
import { History } from '../history.ts'
import type { Loops } from './loops.ts'
import type { Language, OfficialClient } from './official-client.ts'
import { nowUs } from './operations.ts'
import { PATIENCE_MS } from './patience.ts'

export const LOAD = { topic: 'sequences', queueCount: 4 } as const

/** With two clients, at most 260 messages per second. */
const REST_MS = 30

export interface Send {
  readonly language: Language
  readonly sequence: number
  readonly queueId: number
  readonly callUs: number
  ack?: {
    readonly returnUs: number
    readonly queueOffset: number
    readonly commitLogOffset: number
    /** Address of the member that has stored the message. */
    readonly leader: string
  }
}

/** Each official client sends numbered messages to each queue, one after the other. */
export class SequenceLoad {
  readonly history = new History('cluster')
  /** In the order of their calls. */
  readonly sends: Send[] = []
  readonly senderCount: number
  readonly #brokerNames: readonly string[]

  /** @param brokerNames each queue id is used in one of these groups, so a place needs no broker name */
  constructor(
    loops: Loops,
    clients: readonly OfficialClient[],
    brokerNames: readonly string[],
    restMs = REST_MS,
  ) {
    this.senderCount = clients.length * LOAD.queueCount
    this.#brokerNames = brokerNames
    for (const client of clients) {
      for (let queueId = 0; queueId < LOAD.queueCount; queueId++)
        loops.add(restMs, () => this.#send(client, queueId))
    }
  }

  /** Waits until so many of the messages sent from now on are acknowledged. Default: of any client. */
  async untilAcked(count: number, language?: Language): Promise<void> {
    const { length } = this.sends
    const counts = (send: Send): boolean =>
      send.ack !== undefined && (language ?? send.language) === send.language
    const isReached = (): boolean => this.sends.slice(length).filter(counts).length >= count
    await until(isReached, {
      what: `acknowledged messages of ${language ?? 'any client'}`,
      withinMs: PATIENCE_MS,
    })
  }

  async #send(client: OfficialClient, queueId: number): Promise<void> {
    const message = this.history.next()
    const { sequence } = message
    const send: Send = { language: client.language, sequence, queueId, callUs: nowUs() }
    const brokerName = this.#brokerNames[queueId % this.#brokerNames.length] as string
    const queue = { topic: LOAD.topic, brokerName, queueId }
    this.sends.push(send)
    const outcome = await client.send(message, queue)
    if ('failure' in outcome) return
    const { offsetMessageId, queueOffset } = outcome
    const { host, offset } = parseOffsetMessageId(offsetMessageId)
    send.ack = { returnUs: nowUs(), queueOffset, commitLogOffset: offset, leader: `${host.ip}:${host.port}` }
    this.history.stored(sequence, LOAD.topic, {
      status: 'SEND_OK',
      messageId: '',
      offsetMessageId,
      queue,
      queueOffset,
    })
  }
}
