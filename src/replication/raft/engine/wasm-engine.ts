import { MqError, messageOf } from '../../../base/errors.ts'
import { decodeReady, encodeNodes, encodeOptions, kindCode } from './boundary.ts'
import type { Engine, EngineOptions, LogPosition, NodeChange, Progress, Ready } from './engine.ts'
import { type EngineExports, instantiate } from './wasm-instance.ts'

/** TiKV's raft-rs in a WebAssembly instance of its own (engine/README.md). */
export class WasmEngine implements Engine {
  readonly #wasm: EngineExports
  #view: Buffer = Buffer.alloc(0)
  #panic: string | undefined
  /** Set by a WebAssembly trap. Later calls throw it, because the instance's state may be half changed. */
  #failure: MqError | undefined

  constructor(options: EngineOptions) {
    // Destructure here, so that the closures below do not keep the stored entries alive.
    const { random, log } = options
    try {
      this.#wasm = instantiate({
        random: () => random.u32(),
        panicked: (address, length) => {
          this.#panic = this.#readText(address, length)
        },
        ignored: (address, length) =>
          log.debug({ reason: this.#readText(address, length) }, 'ignored a Raft message'),
      })
    } catch (error) {
      throw this.#fail(error)
    }
    this.#writeInput(encodeOptions(options))
    this.#call(this.#wasm.start)
  }

  tick(): void {
    this.#call(this.#wasm.tick)
  }

  campaign(): void {
    this.#call(this.#wasm.campaign)
  }

  transfer(to: number): void {
    this.#call(this.#wasm.transfer, to)
  }

  propose(data: Buffer): boolean {
    this.#writeInput(data)
    return this.#call(this.#wasm.propose) !== 0
  }

  proposeChange(change: NodeChange, data: Buffer): boolean {
    this.#writeInput(data)
    return this.#call(this.#wasm.propose, kindCode(change), change.node) !== 0
  }

  step(from: number, bytes: Buffer): void {
    this.#writeInput(bytes)
    this.#call(this.#wasm.step, from)
  }

  ready(): Ready | undefined {
    const length = this.#call(this.#wasm.ready) >>> 0
    if (length === 0) return undefined
    const address = this.#call(this.#wasm.output) >>> 0
    const bytes = Buffer.allocUnsafe(length)
    this.#memory().copy(bytes, 0, address, address + length)
    return decodeReady(bytes)
  }

  persisted(number: number): void {
    this.#call(this.#wasm.persisted, number)
  }

  applied(index: number): void {
    this.#call(this.#wasm.applied, index)
  }

  offerSnapshot(at: LogPosition, voters: readonly number[], learners: readonly number[]): void {
    this.#writeInput(encodeNodes(voters, learners))
    this.#call(this.#wasm.offer_snapshot, at.index, at.term)
  }

  compact(index: number): void {
    this.#call(this.#wasm.compact, index)
  }

  progressOf(node: number): Progress | undefined {
    const matched = this.#call(this.#wasm.matched, node)
    if (matched < 0) return undefined
    return { matched, awaitsSnapshot: this.#call(this.#wasm.awaits_snapshot, node) !== 0 }
  }

  resetProgress(node: number): void {
    this.#call(this.#wasm.reset_progress, node)
  }

  unreachable(node: number): void {
    this.#call(this.#wasm.unreachable, node)
  }

  snapshotFailed(node: number): void {
    this.#call(this.#wasm.snapshot_failed, node)
  }

  #call<Result>(exported: (first: number, second: number) => Result, first = 0, second = 0): Result {
    if (this.#failure !== undefined) throw this.#failure
    try {
      return exported(first, second)
    } catch (error) {
      throw this.#fail(error)
    }
  }

  #fail(cause: unknown): MqError {
    const reason = this.#panic?.replaceAll('\n', ' ') ?? messageOf(cause)
    this.#failure = new MqError('internal', `the Raft engine failed: ${reason}`, { cause })
    return this.#failure
  }

  #writeInput(bytes: Buffer): void {
    const address = this.#call(this.#wasm.input, bytes.length) >>> 0
    this.#memory().set(bytes, address)
  }

  #readText(address: number, length: number): string {
    return this.#memory().toString('utf8', address >>> 0, (address >>> 0) + length)
  }

  /** Returns a view of the WebAssembly memory. Renews the view after the memory has grown, which empties it. */
  #memory(): Buffer {
    if (this.#view.length === 0) this.#view = Buffer.from(this.#wasm.memory.buffer)
    return this.#view
  }
}
