import { engineFile } from '../../base/host/real/engine-files.ts'
import type { Host } from '../../base/host.ts'

/** A function of the module for one session. A negative result is an error of nghttp2. */
export type SessionCall = (session: number, first: number, second: number) => number

/** The exports of engine/http2. */
interface Exports {
  readonly memory: { readonly buffer: ArrayBuffer }
  _initialize(): void
  input(): number
  output(): number
  /** Adds the input to the names of the headers that are reported. */
  want(length: number): void
  /** @returns the address of a text that ends with a zero */
  errorText(error: number): number
  open(streamsMax: number, streamWindowBytes: number, connectionWindowBytes: number): number
  close(session: number): number
  allocatedBytes(session: number): number
  isOver(session: number): number
  readsHeaders(session: number): number
  /** Parses the input. */
  receive(session: number, length: number): number
  /** Lets the client send as many bytes again. */
  consume(session: number, id: number, length: number): number
  /** Queues the `headerList` in the input. */
  headers(session: number, id: number, then: number): number
  /** Queues bytes that `fill` provides. The earlier ones of the stream must have been sent. */
  data(session: number, id: number, length: number): number
  reset(session: number, id: number, code: number): number
  ping(session: number): number
  goaway(session: number): number
  /** Writes whole frames to the output. @returns their size, 0 if none can be sent */
  send(session: number): number
}

/** What the module reports during a call. These functions must not throw, and must not call the module. */
export interface EngineEvents {
  /** A wanted header differs from that of the request before. A missing one is empty. */
  header(index: number, value: string): void
  opened(id: number): void
  /** Names a part of the input. */
  data(id: number, from: number, end: number): void
  ended(id: number): void
  closed(id: number, code: number): void
  /** The host must send RST_STREAM. */
  rejected(id: number, code: number): void
  ponged(): void
  /** The input has a GOAWAY with an error. */
  abandoned(code: number): void
  fill(id: number, into: Buffer, at: number, length: number): void
  /** The output has a GOAWAY with an error. */
  failed(code: number, reason: string): void
}

/** The part of the JavaScript API that is used here. Node's types lack it. */
declare const WebAssembly: {
  Module: new (bytes: Buffer) => object
  Instance: new (module: object, imports: object) => { readonly exports: Exports }
}

/** Size of the module's input. */
export const INPUT_BYTES = 32 * 1024

/** The memory of an instance never shrinks. With few sessions in each, most of them can be dropped after a peak. */
const INSTANCE_SESSIONS_MAX = 128

/** The last instance stays without sessions if it is no larger. */
const KEPT_BYTES_MAX = 2 * 1024 * 1024

type EngineHost = Pick<Host, 'clock' | 'random' | 'trimMemory'>

let shipped: object | undefined

/** nghttp2 as WebAssembly (engine/README.md), for the connections of one server. */
export class Http2Engine {
  readonly #host: EngineHost
  readonly #names: readonly string[]
  readonly #module: object
  readonly #instances = new Set<EngineInstance>()

  /**
   * @param names of the headers that streams get, in this order
   */
  constructor(host: EngineHost, names: readonly string[]) {
    shipped ??= new WebAssembly.Module(engineFile('http2.wasm'))
    this.#host = host
    this.#names = names
    this.#module = shipped
  }

  /** Memory of all instances. */
  get bytes(): number {
    return [...this.#instances].reduce((sum, { heap }) => sum + heap.length, 0)
  }

  /** Returns an instance for one more session. `leave` must follow. */
  join(): EngineInstance {
    const instance =
      [...this.#instances].find(
        ({ fault, sessionCount }) => !fault && sessionCount < INSTANCE_SESSIONS_MAX,
      ) ?? new EngineInstance(this.#module, this.#host, this.#names)
    this.#instances.add(instance)
    instance.sessionCount++
    return instance
  }

  leave(instance: EngineInstance): void {
    if (--instance.sessionCount > 0) return
    const bytes = instance.heap.length
    if (!instance.fault && this.#instances.size === 1 && bytes <= KEPT_BYTES_MAX) return
    this.#instances.delete(instance)
    this.#host.trimMemory?.(bytes)
  }
}

export class EngineInstance {
  readonly exports: Exports
  readonly inputAt: number
  readonly outputAt: number
  sessionCount = 0
  /** Set if a call has thrown. The memory is then in an unknown state, so no code runs on it again. */
  fault: unknown
  #heap: Buffer = Buffer.alloc(0)
  /** Of the call that is under way. */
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

  /** Valid until the next call, because a view becomes empty when the memory grows. */
  get heap(): Buffer {
    if (this.#heap.length === 0) this.#heap = Buffer.from(this.exports.memory.buffer)
    return this.#heap
  }

  /** @returns -1 if there is a `fault` */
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
