import assert from 'node:assert/strict'
import { NEW_BUFFERS } from '../../../../base/buffers.ts'
import type { Connection } from '../../../../base/host.ts'
import type { JmsValue } from '../../model/jms-message/jms-value.ts'
import {
  ACK_TYPES,
  BROKER_INFO,
  CONNECTION_ERROR,
  CONNECTION_INFO,
  CONSUMER_CONTROL,
  CONSUMER_INFO,
  EXCEPTION_RESPONSE,
  KEEP_ALIVE,
  MAGIC,
  MESSAGE,
  MESSAGE_ACK,
  MESSAGE_DISPATCH,
  PRODUCER_ACK,
  RESPONSE,
  TRANSACTION_INFO,
  TRANSACTION_STEPS,
  WIRE_FORMAT_INFO,
} from '../codec/commands.ts'
import { encodeMap } from '../codec/primitives.ts'
import { type Reader, VERSION_MAX } from '../codec/reader.ts'
import { frameOf, type Shape, type ValueOf } from '../codec/shape.ts'
import { Splitter } from '../codec/splitter.ts'
import { MESSAGE_TYPES } from '../codec/type-codes.ts'

export type Given<Of> = Partial<ValueOf<Of>>

export const IN_TRANSACTION = { transactionId: { local: { value: 1, connectionId: { connection: 'c' } } } }

const NAMED: readonly (readonly [string, Pick<Shape<object>, 'read' | 'type'>])[] = [
  ['format', WIRE_FORMAT_INFO],
  ['broker', BROKER_INFO],
  ['alive', KEEP_ALIVE],
  ['ok', RESPONSE],
  ['cancel', CONSUMER_CONTROL],
]

/** Has one producer and one consumer. It uses only the table of commands, and so checks the fast paths against it. */
export class TestOpenWireClient {
  readonly connection: Connection
  readonly id: { connection: string; session: number; value: number }
  readonly messages: Given<typeof MESSAGE>[] = []
  /** The commands of the broker as short texts. */
  readonly events: string[] = []
  isClosed = false
  sequence = 0
  onEvent = (): void => undefined
  write = (frame: Buffer): void => void this.connection.write(frame)
  readonly #version: number

  constructor(connection: Connection, name: string, version: number = VERSION_MAX) {
    const splitter = new Splitter(NEW_BUFFERS)
    const { reader } = splitter
    splitter.bodyBytesMax = 1
    reader.version = version
    this.connection = connection
    this.id = { connection: `ID:${name}`, session: 1, value: 2 }
    this.#version = version
    connection.start({
      data: (chunk) => {
        for (splitter.push(Buffer.from(chunk)); splitter.next(); assert.equal(reader.at, reader.end))
          this.events.push(this.#read(reader.byte(), reader))
        this.onEvent()
      },
      drained: () => undefined,
      closed: () => {
        this.isClosed = true
        this.onEvent()
      },
    })
  }

  command<T>(of: Shape<T>, value: Partial<NoInfer<T>>): void {
    this.write(frameOf(this.#version, of, value))
  }

  greet(silentMs = 0n): void {
    const options = encodeMap(
      new Map<string, JmsValue>([
        ['ProviderName', 'ActiveMQ'],
        ['MaxInactivityDuration', silentMs],
      ]),
    )
    this.command(WIRE_FORMAT_INFO, { magic: MAGIC, version: this.#version, options })
  }

  logIn(more?: Given<typeof CONNECTION_INFO>): void {
    this.command(CONNECTION_INFO, {
      needsResponse: true,
      connectionId: this.id,
      clientId: this.id.connection,
      ...more,
    })
  }

  send(name: string, body: string, more?: Given<typeof MESSAGE>): void {
    const producerId = this.id
    this.command(
      { ...MESSAGE, type: MESSAGE_TYPES.bytes },
      {
        producerId,
        destinations: [{ kind: 'queue', name }],
        messageId: { producerId, sequence: ++this.sequence },
        isPersistent: true,
        content: Buffer.from(body),
        ...more,
      },
    )
  }

  consume(name: string, more?: Given<typeof CONSUMER_INFO>): void {
    this.command(CONSUMER_INFO, {
      consumerId: this.id,
      destinations: [{ kind: 'queue', name }],
      prefetch: 10,
      ...more,
    })
  }

  ack(messages: readonly Given<typeof MESSAGE>[], more?: Given<typeof MESSAGE_ACK>): void {
    const [first, last] = [messages[0]?.messageId, messages.at(-1)?.messageId]
    this.command(MESSAGE_ACK, {
      consumerId: this.id,
      kind: ACK_TYPES.consumed,
      first,
      last,
      count: messages.length,
      ...more,
    })
  }

  transact(step: keyof typeof TRANSACTION_STEPS): void {
    this.command(TRANSACTION_INFO, {
      ...IN_TRANSACTION,
      step: TRANSACTION_STEPS[step],
      needsResponse: step === 'commit',
    })
  }

  take(): string[] {
    return [...this.events.splice(0), ...(this.isClosed ? ['closed'] : [])]
  }

  #read(type: number, reader: Reader): string {
    if (type === PRODUCER_ACK.type) return `freed ${PRODUCER_ACK.read(reader).size}`
    if (type === EXCEPTION_RESPONSE.type) return `refused ${EXCEPTION_RESPONSE.read(reader).exception?.name}`
    if (type === CONNECTION_ERROR.type) return `error ${CONNECTION_ERROR.read(reader).exception?.name}`
    if (type === MESSAGE_DISPATCH.type)
      return this.#dispatched(Object.values(MESSAGE_DISPATCH.read(reader).message)[0])
    const [name, of] =
      NAMED.find(([, each]) => each.type === type) ?? assert.fail(`a command has the type ${type}`)
    of.read(reader)
    return name
  }

  #dispatched(message: Given<typeof MESSAGE> | undefined): string {
    if (!message) return 'nothing'
    const { advisory, content = '' } = message
    this.messages.push(message)
    return advisory
      ? `${advisory.isRemoval ? 'removed' : 'added'} ${advisory.destinations?.[0]?.name}`
      : `got ${content}`
  }
}
