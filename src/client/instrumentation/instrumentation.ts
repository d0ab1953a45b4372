import { type Channel, channel } from 'node:diagnostics_channel'
import type { Clock } from '../../base/host.ts'
import type { HandlerContext } from '../message/handler-context.ts'
import type { Message } from '../message/message.ts'
import type { ReceivedMessage } from '../message/received-message.ts'
import type { SendResult } from '../message/send-result.ts'

/** Describes a send. */
export interface SendInfo {
  /** One message, or all messages of a batch. */
  readonly messages: readonly Message[]
  readonly group: string
  /** What is sent. `half` is the half message that begins a transaction. */
  readonly kind: 'message' | 'batch' | 'half' | 'request' | 'reply'
  /** Whether the program has chosen the queue. */
  readonly isOrdered: boolean
}

/** Result of a send. */
export interface SendOutcome {
  readonly durationMs: number
  /** For a batch, the result of its first message. */
  readonly result?: SendResult
  readonly error?: unknown
}

/** Observes the end of one send. */
export interface SendObserver {
  /** Properties to add to the messages. */
  readonly properties?: Readonly<Record<string, string>>
  ended(outcome: SendOutcome): void
}

/** Describes a running handler. */
export interface HandleInfo {
  readonly message: ReceivedMessage
  readonly context: HandlerContext
  readonly group: string
}

/** Observes sends and handlers, for tracing, metrics or logs. Its methods must not throw. */
export interface Instrumentation {
  /**
   * Called when a send begins.
   * @returns an observer for its end
   */
  sending(info: SendInfo): SendObserver | undefined
  /** Calls `run`, which runs the handler, and returns its result or throws its error. */
  handling(info: HandleInfo, run: () => unknown): unknown
  /** Called when the client is closed. */
  close?(): Promise<void>
}

/** Published to the diagnostics channel `ternmq:send` at the end of each send. */
export interface SendEvent extends SendInfo, SendOutcome {}

/** Published to the diagnostics channel `ternmq:handle` at the end of each handler. */
export interface HandleEvent extends HandleInfo {
  readonly durationMs: number
  readonly error?: unknown
}

/** All instrumentation hooks of a client. If there are none, the overhead is two field reads per message. */
export class Instruments {
  readonly #clock: Clock
  readonly #instrumentations: Instrumentation[]
  readonly #sendChannel: Channel = channel('ternmq:send')
  readonly #handleChannel: Channel = channel('ternmq:handle')

  constructor(clock: Clock, all: readonly Instrumentation[]) {
    this.#clock = clock
    this.#instrumentations = [...all]
  }

  add(one: Instrumentation): void {
    this.#instrumentations.push(one)
  }

  /** Whether sends are observed. */
  get watchesSends(): boolean {
    return this.#instrumentations.length > 0 || this.#sendChannel.hasSubscribers
  }

  /** Whether handlers are observed. */
  get watchesHandlers(): boolean {
    return this.#instrumentations.length > 0 || this.#handleChannel.hasSubscribers
  }

  /** Runs a send with the instrumentation hooks. @param send called with the properties to add to the messages */
  async send<Result>(
    info: SendInfo,
    send: (properties: Readonly<Record<string, string>>) => Promise<Result>,
    resultOf: (result: Result) => SendResult,
  ): Promise<Result> {
    const startMs = this.#clock.monoMs()
    const observers = this.#instrumentations.flatMap((one) => one.sending(info) ?? [])
    const end = (rest: Omit<SendOutcome, 'durationMs'>): void => {
      const outcome = { durationMs: this.#clock.monoMs() - startMs, ...rest }
      for (const observer of observers) observer.ended(outcome)
      if (this.#sendChannel.hasSubscribers)
        this.#sendChannel.publish({ ...info, ...outcome } satisfies SendEvent)
    }
    try {
      const result = await send(Object.assign({}, ...observers.map(({ properties }) => properties)))
      end({ result: resultOf(result) })
      return result
    } catch (error) {
      end({ error })
      throw error
    }
  }

  /** Runs a handler, and returns its result or throws its error. */
  handle(info: HandleInfo, run: () => unknown): unknown {
    let inner = run
    if (this.#handleChannel.hasSubscribers) inner = () => this.#runAndPublish(info, run)
    for (const one of this.#instrumentations) {
      const next = inner
      inner = () => one.handling(info, next)
    }
    return inner()
  }

  async close(): Promise<void> {
    await Promise.all(this.#instrumentations.map((one) => one.close?.()))
  }

  async #runAndPublish(info: HandleInfo, run: () => unknown): Promise<void> {
    const startMs = this.#clock.monoMs()
    const publish = (rest: { error?: unknown }): void => {
      const durationMs = this.#clock.monoMs() - startMs
      this.#handleChannel.publish({ ...info, durationMs, ...rest } satisfies HandleEvent)
    }
    try {
      await run()
      publish({})
    } catch (error) {
      publish({ error })
      throw error
    }
  }
}

/** Adds properties to a message. Properties that the message already has win. */
export function withProperties(message: Message, properties: Readonly<Record<string, string>>): Message {
  for (const _ in properties) return { ...message, properties: { ...properties, ...message.properties } }
  return message
}
