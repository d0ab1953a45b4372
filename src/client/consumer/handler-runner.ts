import { messageOf } from '../../base/errors.ts'
import type { Clock, Timer } from '../../base/host.ts'
import type { ConsumeMessageDirectlyResult } from '../../protocol/body/consume-result.ts'
import { messageQueueKey } from '../../protocol/model/message-queue.ts'
import { isThenable } from '../async/thenable.ts'
import { ClientError } from '../client-error.ts'
import type { Instruments } from '../instrumentation/instrumentation.ts'
import { type HandledMessage, HandlerContext, type ReplyPort } from '../message/handler-context.ts'
import { Retry } from '../message/outcomes.ts'
import type { ReceivedMessage } from '../message/received-message.ts'

/**
 * Handles a message. The message is acknowledged when the function returns or its promise resolves,
 * and retried when it throws.
 */
export type Handler = (message: ReceivedMessage, context: HandlerContext) => unknown

/** After starting this many handlers in a row, the runner yields to the event loop. */
const HANDLERS_PER_TURN_MAX = 256

/** Sampling rate for handler durations: one in this many handlers is timed. */
const TIMING_SAMPLE_RATE = 16

export interface RunnerSettings {
  readonly group: string
  /** Maximum number of handlers that run at the same time. */
  readonly concurrency: number
  /** Time limit of a handler. After it, the message is retried. */
  readonly handlerTimeoutMs: number
}

/** Source of the messages, and what to call for each result. */
export interface RunnerParts<Item extends HandledMessage> {
  readonly clock: Clock
  readonly source: { take(): Item | undefined }
  readonly settler: { succeed(item: Item): void; fail(item: Item, error: unknown): Promise<void> }
  readonly handler: Handler
  readonly instruments: Instruments
  readonly replies: ReplyPort
  /** Called for one in 16 handlers (`TIMING_SAMPLE_RATE`), with its duration in milliseconds. */
  readonly timed?: (item: Item, elapsedMs: number) => void
}

interface Task<Item> {
  readonly item: Item
  readonly context: HandlerContext
  readonly deadlineMs: number
}

/** Runs the handler for the messages of a source, several at a time. */
export class HandlerRunner<Item extends HandledMessage> {
  readonly #parts: RunnerParts<Item>
  readonly #settings: RunnerSettings
  readonly #tasks = new Set<Task<Item>>()
  #timer: Timer | undefined
  #startedCount = 0
  #isPumping = false
  #isStopped = false
  #onIdle: (() => void) | undefined

  constructor(parts: RunnerParts<Item>, settings: RunnerSettings) {
    this.#parts = parts
    this.#settings = settings
  }

  /** Number of running handlers. */
  get runningCount(): number {
    return this.#tasks.size
  }

  /** Describes the running handlers, one per line: the message and how long it has taken. */
  runningHandlers(): string {
    const nowMs = this.#parts.clock.monoMs()
    const lines = [...this.#tasks].map(({ item, deadlineMs }) => {
      const { messageId, queue, queueOffset } = item.message
      const elapsedMs = Math.round(nowMs - deadlineMs + this.#settings.handlerTimeoutMs)
      return `${messageId} of ${messageQueueKey(queue)} at ${queueOffset}, for ${elapsedMs} ms\n`
    })
    return `${this.#tasks.size} of ${this.#settings.concurrency} handlers running\n${lines.join('')}`
  }

  /**
   * Runs the handler for a message on behalf of an operator. Commits nothing and retries nothing
   * (RocketMQ's consumeMessageDirectly). Never rejects.
   */
  async consumeDirectly(message: ReceivedMessage, isOrdered: boolean): Promise<ConsumeMessageDirectlyResult> {
    const { clock, handler, replies } = this.#parts
    const startMs = clock.monoMs()
    let outcome: Pick<ConsumeMessageDirectlyResult, 'consumeResult' | 'remark'> = {
      consumeResult: 'CR_SUCCESS',
    }
    try {
      await handler(message, new HandlerContext({ message, failures: 0 }, replies))
    } catch (error) {
      const consumeResult = error instanceof Retry ? 'CR_LATER' : 'CR_THROW_EXCEPTION'
      outcome = { consumeResult, remark: messageOf(error) }
    }
    const spentTimeMills = Math.round(clock.monoMs() - startMs)
    return { ...outcome, order: isOrdered, autoCommit: true, spentTimeMills }
  }

  /** Starts handlers for waiting messages. Called whenever new messages may be available. */
  readonly pump = (): void => {
    if (this.#isPumping || this.#isStopped) return
    this.#isPumping = true
    try {
      for (let done = 0; this.#tasks.size < this.#settings.concurrency; done++) {
        if (done === HANDLERS_PER_TURN_MAX) {
          this.#parts.clock.endOfTurn(this.pump)
          return
        }
        const item = this.#parts.source.take()
        if (!item) return
        this.#startHandler(item)
      }
    } finally {
      this.#isPumping = false
    }
  }

  /** Aborts the signals of the handlers of these messages. */
  abort(matches: (item: Item) => boolean, reason: Error): void {
    for (const { item, context } of this.#tasks) if (matches(item)) context.abort(reason)
  }

  /** Starts no more handlers. Waits until the running ones are done, at most `drainMs`. */
  async stop(drainMs: number): Promise<void> {
    this.#isStopped = true
    if (this.#tasks.size > 0) {
      await new Promise<void>((resolve) => {
        const timer = this.#parts.clock.after(drainMs, resolve)
        this.#onIdle = () => {
          timer.cancel()
          resolve()
        }
      })
    }
    this.#timer?.cancel()
    for (const { context } of this.#tasks) context.abort(new ClientError('closed', 'the consumer is closed'))
    this.#tasks.clear()
  }

  #startHandler(item: Item): void {
    const context = new HandlerContext(item, this.#parts.replies)
    const startMs = ++this.#startedCount % TIMING_SAMPLE_RATE === 0 ? this.#parts.clock.monoMs() : undefined
    let result: unknown
    try {
      result = this.#parts.instruments.watchesHandlers
        ? this.#runInstrumented(item.message, context)
        : this.#parts.handler(item.message, context)
    } catch (error) {
      void this.#awaitHandler(item, context, Promise.reject(error))
      return
    }
    if (isThenable(result)) void this.#awaitHandler(item, context, result, startMs)
    else {
      if (startMs !== undefined) this.#reportDuration(item, startMs)
      this.#parts.settler.succeed(item)
    }
  }

  #runInstrumented(message: ReceivedMessage, context: HandlerContext): unknown {
    const { group } = this.#settings
    const { instruments, handler } = this.#parts
    return instruments.handle({ message, context, group }, () => handler(message, context))
  }

  #reportDuration(item: Item, startMs: number): void {
    this.#parts.timed?.(item, this.#parts.clock.monoMs() - startMs)
  }

  async #awaitHandler(
    item: Item,
    context: HandlerContext,
    result: PromiseLike<unknown>,
    startMs?: number,
  ): Promise<void> {
    const task = { item, context, deadlineMs: this.#parts.clock.monoMs() + this.#settings.handlerTimeoutMs }
    this.#tasks.add(task)
    this.#timer ??= this.#parts.clock.after(this.#settings.handlerTimeoutMs, this.#failTimedOutTasks)
    try {
      await result
      if (startMs !== undefined) this.#reportDuration(item, startMs)
      if (this.#tasks.has(task)) this.#parts.settler.succeed(item)
    } catch (error) {
      if (this.#tasks.has(task)) await this.#parts.settler.fail(item, error)
    }
    this.#endTask(task)
  }

  #endTask(task: Task<Item>): void {
    if (!this.#tasks.delete(task)) return
    if (this.#tasks.size === 0) this.#onIdle?.()
    this.pump()
  }

  /**
   * Fails the handlers that have timed out. Tasks are ordered by start time, so the oldest sets the next timer. Tasks
   * that start meanwhile set no timer.
   */
  readonly #failTimedOutTasks = (): void => {
    const nowMs = this.#parts.clock.monoMs()
    for (const task of this.#tasks) {
      const restMs = task.deadlineMs - nowMs
      if (restMs > 0) {
        this.#timer = this.#parts.clock.after(restMs, this.#failTimedOutTasks)
        return
      }
      const error = new ClientError('timeout', `not handled within ${this.#settings.handlerTimeoutMs} ms`)
      task.context.abort(error)
      void this.#parts.settler.fail(task.item, error)
      this.#endTask(task)
    }
    this.#timer = undefined
  }
}
