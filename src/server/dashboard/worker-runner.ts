import { Worker } from 'node:worker_threads'
import { messageOf } from '../../base/errors.ts'
import type { Clock, Logger, Timer } from '../../base/host.ts'
import type { ApiRequest, Caller } from '../../dashboard/api/api-request.ts'
import type { CallRunner } from '../../dashboard/dashboard.ts'
import type { Reply } from '../../dashboard/exchange.ts'
import { Refusal } from '../../dashboard/refusal.ts'
import type { ClusterAccess, FromWorker, ToWorker, WorkerStart } from './worker-messages.ts'

/** The worker ends after this time without calls, and its memory is free again. */
const IDLE_MS = 60_000

const LIMITS = { maxOldGenerationSizeMb: 256, maxYoungGenerationSizeMb: 16 }

type Control = Parameters<CallRunner['run']>[2]

interface OpenCall {
  readonly reply: Reply
  readonly onChange: () => void
  readonly settle: (failure?: Refusal) => void
  hasHead: boolean
}

interface Parts extends WorkerStart {
  readonly clock: Clock
  readonly log: Logger
  /** The program of the worker. */
  readonly file: URL
  readonly access: (caller: Caller) => ClusterAccess
}

/** Runs verbs in a thread of their own: they read whole tables, which would hold up the messages of clients. */
export class WorkerRunner implements CallRunner {
  readonly #parts: Parts
  readonly #calls = new Map<number, OpenCall>()
  #worker: Worker | undefined
  #idle: Timer | undefined
  #lastId = 0
  #isClosed = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  get isRunning(): boolean {
    return this.#worker !== undefined
  }

  run(request: ApiRequest, reply: Reply, { signal, onChange }: Control): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed) throw stopping()
      const id = ++this.#lastId
      const onAbort = (): void => {
        const { kind, message }: Refusal = signal.reason
        this.#post({ type: 'abort', id, kind, message })
      }
      const settle = (failure?: Refusal): void => {
        signal.removeEventListener('abort', onAbort)
        this.#calls.delete(id)
        if (this.#calls.size === 0 && this.#worker) this.#stopWhenIdle()
        if (failure) reject(failure)
        else resolve()
      }
      const access = this.#parts.access(request.caller)
      this.#worker ??= this.#start()
      this.#idle?.cancel()
      this.#calls.set(id, { reply, onChange, settle, hasHead: false })
      signal.addEventListener('abort', onAbort)
      this.#post({ type: 'call', id, request, access })
    })
  }

  prepare(): void {
    if (this.#worker || this.#isClosed) return
    this.#worker = this.#start()
    this.#stopWhenIdle()
  }

  forget(owner: string): void {
    this.#post({ type: 'forget', owner })
  }

  close(): void {
    this.#isClosed = true
    this.#stop(stopping())
  }

  #stopWhenIdle(): void {
    this.#idle = this.#parts.clock.after(IDLE_MS, () => this.#stop())
  }

  #post(message: ToWorker): void {
    this.#worker?.postMessage(message)
  }

  #start(): Worker {
    const { file, log, schemasFile, version } = this.#parts
    const workerData: WorkerStart = { schemasFile, version }
    // the environment of the server can contain its secrets
    const worker = new Worker(file, { resourceLimits: LIMITS, workerData, env: {}, execArgv: [] })
    const onLost = (reason: string): void => {
      if (this.#worker !== worker) return
      log.error({ error: reason }, 'the worker of the dashboard has failed. The next call starts a new one')
      this.#stop(
        new Refusal(
          'internal',
          `The call was interrupted: ${reason}. If it changes something, check the result.`,
        ),
      )
    }
    worker.on('message', (message: FromWorker) => this.#take(message))
    worker.on('error', (error) => onLost(messageOf(error)))
    worker.on('exit', (code) => onLost(`it has ended with code ${code}`))
    return worker
  }

  #take(message: FromWorker): void {
    const { id } = message
    const call = this.#calls.get(id)
    if (!call) return
    const { reply } = call
    if (message.type === 'head') {
      call.hasHead = true
      reply.head(message.statusCode, message.headers)
    } else if (message.type === 'write') reply.write(message.bytes, () => this.#post({ type: 'sent', id }))
    else if (message.type === 'end') reply.end()
    else if (message.type === 'destroy') reply.destroy()
    else if (message.type === 'change') call.onChange()
    else call.settle()
  }

  /** @param failure for the calls in progress */
  #stop(failure?: Refusal): void {
    this.#idle?.cancel()
    void this.#worker?.terminate()
    this.#worker = undefined
    for (const { hasHead, reply, settle } of this.#calls.values()) {
      if (hasHead) reply.destroy()
      settle(hasHead ? undefined : failure)
    }
  }
}

function stopping(): Refusal {
  return new Refusal('shuttingDown', 'The server is stopping.')
}
