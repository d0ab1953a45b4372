import { engineFile } from '../../base/host/real/engine-files.ts'
import type { Host } from '../../base/host.ts'

/** A WebAssembly function that acts on one session. A negative result is an nghttp2 error code. */
export type SessionCall = (session: number, first: number, second: number) => number

/** The exports of the WebAssembly module in engine/http2. */
interface Exports {
  readonly memory: { readonly buffer: ArrayBuffer }
  _initialize(): void
  input(): number
  output(): number
  /** Registers the header name in the input buffer, so that the module reports that header's values. */
  want(length: number): void
  /** Describes an nghttp2 error. @returns the address of a zero-terminated string */
  errorText(error: number): number
  open(streamsMax: number, streamWindowBytes: number, connectionWindowBytes: number): number
  close(session: number): number
  allocatedBytes(session: number): number
  isOver(session: number): number
  readsHeaders(session: number): number
  /** Parses `length` bytes from the input buffer. */
  receive(session: number, length: number): number
  /** Reopens a stream's flow-control window by `length` bytes. */
  consume(session: number, id: number, length: number): number
  /** Queues the headers in the input buffer, as encoded by `headerList`. */
  headers(session: number, id: number, then: number): number
  /** Queues `length` data bytes, which the `fill` callback supplies. The stream's earlier data must have been sent. */
  data(session: number, id: number, length: number): number
  reset(session: number, id: number, code: number): number
  ping(session: number): number
  goaway(session: number): number
  /** Writes whole frames to the output buffer. @returns their size; 0 if none can be sent */
  send(session: number): number
}

/** The WebAssembly module's callbacks during a call. They must not throw, and must not call the module. */
export interface EngineEvents {
  /** Reports a registered header whose value differs from the previous request's. A missing header is empty. */
  header(index: number, value: string): void
  opened(id: number): void
  /** Reports a stream's data as a range of the input buffer. */
  data(id: number, from: number, end: number): void
  ended(id: number): void
  closed(id: number, code: number): void
  /** Reports a stream error, for which the JavaScript side must send RST_STREAM. */
  rejected(id: number, code: number): void
  ponged(): void
  /** Reports that the client has sent a GOAWAY with an error. */
  abandoned(code: number): void
  fill(id: number, into: Buffer, at: number, length: number): void
  /** Reports that the output contains a GOAWAY with an error. */
  failed(code: number, reason: string): void
}

/** The part of the WebAssembly API that is used here. Node's types lack it. */
declare const WebAssembly: {
  Module: new (bytes: Buffer) => object
  Instance: new (module: object, imports: object) => { readonly exports: Exports }
}

/** The size of the WebAssembly module's input buffer. */
export const INPUT_BYTES = 32 * 1024

/** Sessions per WebAssembly instance. Kept low: its memory never shrinks, and only empty instances are freed. */
const INSTANCE_SESSIONS_MAX = 128

/** The last WebAssembly instance is kept without sessions if its memory is no larger than this. */
const IDLE_INSTANCE_BYTES_MAX = 2 * 1024 * 1024

type EngineHost = Pick<Host, 'clock' | 'random' | 'trimMemory'>

let compiledModule: object | undefined

/** nghttp2 as WebAssembly (engine/README.md), for the connections of one server. */
export class Http2Engine {
  readonly #host: EngineHost
  readonly #names: readonly string[]
  readonly #module: object
  readonly #instances = new Set<EngineInstance>()

  /** @param names the request headers whose values are reported to streams, in this order */
  constructor(host: EngineHost, names: readonly string[]) {
    compiledModule ??= new WebAssembly.Module(engineFile('http2.wasm'))
    this.#host = host
    this.#names = names
    this.#module = compiledModule
  }

  /** The memory of all WebAssembly instances. */
  get bytes(): number {
    return [...this.#instances].reduce((sum, { heap }) => sum + heap.length, 0)
  }

  /** Returns an instance for one more session. Call `releaseInstance` when the session ends. */
  acquireInstance(): EngineInstance {
    const instance =
      [...this.#instances].find(
        ({ fault, sessionCount }) => !fault && sessionCount < INSTANCE_SESSIONS_MAX,
      ) ?? new EngineInstance(this.#module, this.#host, this.#names)
    this.#instances.add(instance)
    instance.sessionCount++
    return instance
  }

  releaseInstance(instance: EngineInstance): void {
    if (--instance.sessionCount > 0) return
    const bytes = instance.heap.length
    if (!instance.fault && this.#instances.size === 1 && bytes <= IDLE_INSTANCE_BYTES_MAX) return
    this.#instances.delete(instance)
    this.#host.trimMemory?.(bytes)
  }
}

export class EngineInstance {
  readonly exports: Exports
  readonly inputAt: number
  readonly outputAt: number
  sessionCount = 0
  /** The error that a WebAssembly call has thrown, if any. The instance may then be corrupt, and is not run again. */
  fault: unknown
  #heap: Buffer = Buffer.alloc(0)
  /** The callbacks for the running call. */
  #events: EngineEvents | undefined

  constructor(module: object, { clock, random }: EngineHost, names: readonly string[]) {
    const text = (at: number, length: number): string => this.heap.toString('latin1', at, at + length)
    const host: Record<string, (first: number, second: number, third: number) => unknown> = {
      seconds: () => clock.monoMs() / 1000,
      random: () => random.u32(),
      header: (index, at, length) => this.#events?.header(index, text(at, length)),
      opened: (id) => this.#events?.opened(id),
      data: (id, from, end) => this.#events?.data(id, from, end),
      ended: (id) => this.#events?.ended(id),
      closed: (id, code) => this.#events?.closed(id, code),
      rejected: (id, code) => this.#events?.rejected(id, code),
      ponged: () => this.#events?.ponged(),
      abandoned: (code) => this.#events?.abandoned(code),
      fill: (id, at, length) => this.#events?.fill(id, this.heap, at, length),
      failed: (code, at, length) => this.#events?.failed(code, text(at, length)),
    }
    this.exports = new WebAssembly.Instance(module, { host }).exports
    this.exports._initialize()
    this.inputAt = this.exports.input()
    this.outputAt = this.exports.output()
    for (const name of names) this.exports.want(this.heap.write(name, this.inputAt))
  }

  /** A view of the instance's memory, valid until the next call: it becomes empty when the memory grows. */
  get heap(): Buffer {
    if (this.#heap.length === 0) this.#heap = Buffer.from(this.exports.memory.buffer)
    return this.#heap
  }

  /** Runs an exported function with the given callbacks. @returns its result; -1 if the instance has a `fault` */
  call(events: EngineEvents, run: SessionCall, session: number, first: number, second: number): number {
    if (this.fault) return -1
    this.#events = events
    try {
      return run(session, first, second)
    } catch (error) {
      this.fault = error
      return -1
    } finally {
      this.#events = undefined
    }
  }

  errorText(error: number): string {
    const at = this.exports.errorText(error)
    return this.heap.toString('latin1', at, this.heap.indexOf(0, at))
  }
}
