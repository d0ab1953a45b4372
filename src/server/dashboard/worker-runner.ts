import { Worker } from 'node:worker_threads'
import { messageOf } from '../../base/errors.ts'
import type { Clock, Logger, Timer } from '../../base/host.ts'
import type { ApiRequest, Caller } from '../../dashboard/api/api-request.ts'
import type { CallRunner } from '../../dashboard/dashboard.ts'
import type { Reply } from '../../dashboard/exchange.ts'
import { HttpError } from '../../dashboard/http-error.ts'
import type { ClusterAccess, FromWorker, ToWorker, WorkerStart } from './worker-messages.ts'

/** The worker thread is stopped after this time without calls, to free its memory. */
const IDLE_MS = 60_000

const WORKER_RESOURCE_LIMITS = { maxOldGenerationSizeMb: 256, maxYoungGenerationSizeMb: 16 }

type CallControl = Parameters<CallRunner['run']>[2]

interface ActiveCall {
  readonly reply: Reply
  readonly onChange: () => void
  readonly settle: (failure?: HttpError) => void
  hasHead: boolean
}

interface WorkerRunnerParts extends WorkerStart {
  readonly clock: Clock
  readonly log: Logger
  /** The worker thread's script. */
  readonly file: URL
  readonly access: (caller: Caller) => ClusterAccess
}

/** Runs the dashboard's admin commands in a worker thread, as reading whole tables would delay client messages. */
export class WorkerRunner implements CallRunner {
  readonly #parts: WorkerRunnerParts
  readonly #calls = new Map<number, ActiveCall>()
  #worker: Worker | undefined
  #idleTimer: Timer | undefined
  #lastId = 0
  #isClosed = false

  constructor(parts: WorkerRunnerParts) {
    this.#parts = parts
  }

  get isRunning(): boolean {
    return this.#worker !== undefined
  }

  run(request: ApiRequest, reply: Reply, { signal, onChange }: CallControl): Promise<void> {
    return new Promise((resolve, reject) => {
      if (this.#isClosed) throw shuttingDownError()
      const id = ++this.#lastId
      const onAbort = (): void => {
        const { kind, message }: HttpError = signal.reason
        this.#post({ type: 'abort', id, kind, message })
      }
      const settle = (failure?: HttpError): void => {
        signal.removeEventListener('abort', onAbort)
        this.#calls.delete(id)
        if (this.#calls.size === 0 && this.#worker) this.#stopWhenIdle()
        if (failure) reject(failure)
        else resolve()
      }
      const access = this.#parts.access(request.caller)
      this.#worker ??= this.#start()
      this.#idleTimer?.cancel()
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
    this.#stop(shuttingDownError())
  }

  #stopWhenIdle(): void {
    this.#idleTimer = this.#parts.clock.after(IDLE_MS, () => this.#stop())
  }

  #post(message: ToWorker): void {
    this.#worker?.postMessage(message)
  }

  #start(): Worker {
    const { file, log, schemasFile, version } = this.#parts
    const workerData: WorkerStart = { schemasFile, version }
    // The worker gets no environment variables, because they can contain the server's secrets.
    const worker = new Worker(file, {
      resourceLimits: WORKER_RESOURCE_LIMITS,
      workerData,
      env: {},
      execArgv: [],
    })
    const onLost = (reason: string): void => {
      if (this.#worker !== worker) return
      log.error({ error: reason }, 'the worker of the dashboard has failed. The next call starts a new one')
      this.#stop(
        new HttpError(
          'internal',
          `The call was interrupted: ${reason}. If it changes something, check the result.`,
        ),
      )
    }
    worker.on('message', (message: FromWorker) => this.#onWorkerMessage(message))
    worker.on('error', (error) => onLost(messageOf(error)))
    worker.on('exit', (code) => onLost(`it has ended with code ${code}`))
    return worker
  }

  #onWorkerMessage(message: FromWorker): void {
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

  /** Terminates the worker, and ends the calls in progress with `failure`. */
  #stop(failure?: HttpError): void {
    this.#idleTimer?.cancel()
    void this.#worker?.terminate()
    this.#worker = undefined
    for (const { hasHead, reply, settle } of this.#calls.values()) {
      if (hasHead) reply.destroy()
      settle(hasHead ? undefined : failure)
    }
  }
}

function shuttingDownError(): HttpError {
  return new HttpError('shuttingDown', 'The server is stopping.')
}
