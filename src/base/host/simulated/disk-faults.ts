import { errnoError } from '../errno-error.ts'

/**
 * Kinds of disk calls. Those that change the disk are counted as *ops*, at which a crash can be simulated. The kinds
 * from `open` on can fail or be delayed, but are not counted.
 */
export type DiskCallKind =
  | 'create'
  | 'write'
  | 'datasync'
  | 'truncate'
  | 'rename'
  | 'unlink'
  | 'mkdir'
  | 'rmdir'
  | 'syncDir'
  | 'open'
  | 'read'
  | 'list'
  | 'stat'
  | 'space'
  | 'lock'

const READ_ONLY_CALLS: ReadonlySet<DiskCallKind> = new Set(['open', 'read', 'list', 'stat', 'space', 'lock'])

/** One call to a faulty disk. */
export interface DiskOp {
  /** Number of the op on this disk, from 0; -1 for a call that changes nothing. */
  readonly index: number
  readonly kind: DiskCallKind
  readonly path: string
  /** The new name in a rename, otherwise empty. */
  readonly to: string
  /** Bytes passed to a write, otherwise 0. */
  readonly sizeBytes: number
  /** `file:line` of the call, in the first code outside `base/host/`. Empty unless the disk records ops. */
  readonly site: string
}

/** The simulated process crashed during or before this call. It can no longer change the disk. */
export class CrashError extends Error {
  constructor(subject: string, options?: ErrorOptions) {
    super(`the process of this disk has crashed: ${subject}`, options)
    this.name = 'CrashError'
  }
}

/** Selects the calls that a fault affects. */
export type FaultFilter = (op: DiskOp) => boolean

interface Fault {
  readonly when: FaultFilter
  readonly errno?: string
  readonly keepBytes?: number
  readonly until?: (op: DiskOp) => Promise<void>
  /** Whether synchronous calls skip the delay. Otherwise a delayed synchronous call fails the test. */
  readonly skipsSync?: boolean
}

/** A call to a faulty disk, before it is numbered as a `DiskOp`. */
export interface DiskCall {
  readonly kind: DiskCallKind
  readonly path: string
  readonly to?: string
  readonly sizeBytes?: number
}

/** How the faults affect a call. */
interface FaultEffect {
  /** Maximum bytes that a write may write. */
  readonly sizeBytes: number
  /** Returns the promise to await before the call takes effect. */
  readonly until: (() => Promise<void>) | undefined
  /** Whether a synchronous call takes effect at once. */
  readonly skipsSync?: boolean
  /** Whether the process crashes after the call has taken effect. */
  readonly dies: boolean
}

/** Applies the faults to each call of a faulty disk, counts the ops and stores whether the process has crashed. */
export class DiskFaults {
  /** All ops so far, if `record` was set. */
  readonly ops: DiskOp[] = []
  readonly #recordsOps: boolean
  #opCount = 0
  #faults: Fault[] = []
  #crashIndex: number | undefined
  #crashFraction = 0
  #crashed: string | undefined

  constructor(record: boolean) {
    this.#recordsOps = record
  }

  get opCount(): number {
    return this.#opCount
  }

  get hasCrashed(): boolean {
    return this.#crashed !== undefined
  }

  crashAt(index: number, share: number): void {
    this.#crashIndex = index
    this.#crashFraction = share
  }

  crash(subject: string): void {
    this.#crashed ??= subject
  }

  add(fault: Fault): () => void {
    this.#faults.push(fault)
    return () => {
      this.#faults = this.#faults.filter((other) => other !== fault)
    }
  }

  /**
   * Runs `effect`, which is passed the maximum bytes of a write.
   * @throws CrashError if the process has crashed or crashes in this call; an errno error if a
   *   fault requires it
   */
  perform<Result>(call: DiskCall, effect: (sizeBytes: number) => Result): Result {
    const permit = this.#begin(call)
    if (permit.until && !permit.skipsSync)
      throw new Error(`a synchronous ${call.kind} of ${call.path} cannot be delayed`)
    return this.#finish(call, permit, effect)
  }

  /** Like `perform`, for a call that can be delayed. Without a delay it takes effect immediately. */
  async performLater<Result>(call: DiskCall, effect: (sizeBytes: number) => Result): Promise<Result> {
    const permit = this.#begin(call)
    if (permit.until) {
      await permit.until()
      this.#throwIfCrashed()
    }
    return this.#finish(call, permit, effect)
  }

  #begin(call: DiskCall): FaultEffect {
    this.#throwIfCrashed()
    const index = READ_ONLY_CALLS.has(call.kind) ? -1 : this.#opCount++
    const permit = this.#effectOf(call, index)
    if (index !== this.#crashIndex) return permit
    if (this.#crashFraction >= 1) return { ...permit, dies: true }
    const sizeBytes = call.kind === 'write' ? Math.floor(permit.sizeBytes * this.#crashFraction) : 0
    if (sizeBytes <= 0) this.#crashNow(call)
    return { ...permit, sizeBytes, dies: true }
  }

  #finish<Result>(call: DiskCall, permit: FaultEffect, effect: (sizeBytes: number) => Result): Result {
    if (!permit.dies) return effect(permit.sizeBytes)
    try {
      effect(permit.sizeBytes)
    } catch (error) {
      this.#crashNow(call, error)
    }
    this.#crashNow(call)
  }

  #effectOf(call: DiskCall, index: number): FaultEffect {
    let sizeBytes = call.sizeBytes ?? 0
    const recording = this.#recordsOps && index >= 0
    if (!recording && this.#faults.length === 0) return { sizeBytes, until: undefined, dies: false }
    const { kind, path, to = '' } = call
    const op: DiskOp = { index, kind, path, to, sizeBytes, site: this.#recordsOps ? callSite() : '' }
    if (recording) this.ops.push(op)
    let until: FaultEffect['until']
    let skipsSync = true
    for (const fault of this.#faults) {
      if (!fault.when(op)) continue
      if (fault.errno !== undefined) throw errnoError(fault.errno, kind, path)
      if (fault.keepBytes !== undefined) sizeBytes = Math.min(sizeBytes, fault.keepBytes)
      const wait = fault.until
      if (!wait) continue
      until ??= () => wait(op)
      skipsSync &&= fault.skipsSync === true
    }
    return { sizeBytes, until, skipsSync, dies: false }
  }

  #throwIfCrashed(): void {
    if (this.#crashed !== undefined) throw new CrashError(this.#crashed)
  }

  #crashNow(call: DiskCall, cause?: unknown): never {
    this.crash(`${call.kind} ${call.path}`)
    throw new CrashError(`${call.kind} ${call.path}`, { cause })
  }
}

const HOST_FOLDER = new URL('../', import.meta.url).href
const ROOT_FOLDER = new URL('../../../', import.meta.url).href

/**
 * Returns the first stack frame outside the code of `base/host/`, such as
 * `store/commit-log/commit-log.js:12`. Tests in `base/host/` count as outside.
 */
function callSite(): string {
  const { stackTraceLimit } = Error
  Error.stackTraceLimit = 30
  const stack = new Error('site').stack ?? ''
  Error.stackTraceLimit = stackTraceLimit
  for (const frame of stack.split('\n')) {
    const at = frame.indexOf('file://')
    if (at < 0) continue
    const place = frame.slice(at)
    if (place.startsWith(HOST_FOLDER) && !/\.(test|contract)\.[jt]s:/.test(place)) continue
    const [file, line] = place.replace(ROOT_FOLDER, '').split(/:(?=\d)/)
    return `${file}:${line}`
  }
  return ''
}
