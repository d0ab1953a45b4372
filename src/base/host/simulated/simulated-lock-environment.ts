import { readFile } from '../../atomic-file.ts'
import { errnoOf } from '../../errors.ts'
import type { Clock, Disk, OpenMode, Timer } from '../../host.ts'
import { highestOf } from '../../lists.ts'
import type { LockEnvironment, OwnerState } from '../lock/lock-environment.ts'
import type { LockOwner, OwnerInfo } from '../lock/lock-owner.ts'

/** A process that shares a disk with others. */
export interface SimulatedProcess {
  /** Name of the simulated machine. Processes on the same machine can see each other. */
  readonly machine: string
  readonly pid: number
}

/** A process that watches a file. */
export interface FileWatch {
  readonly process: SimulatedProcess
  readonly path: string
  readonly onChange: () => void
}

/** Everything that the processes sharing a disk have open. */
export interface OpenResources {
  /** Listening processes, by socket path. */
  readonly sockets: Map<string, SimulatedProcess>
  readonly watches: Set<FileWatch>
  /** The simulated RocketMQ brokers that have mapped a commit log, by its folder. */
  readonly logs: Map<string, SimulatedProcess>
}

/** Simulates locking between several processes on a disk in memory. */
export class SimulatedLockEnvironment implements LockEnvironment {
  readonly self: LockOwner
  readonly note: Omit<OwnerInfo, 'hasSocket'>
  readonly #disk: Disk
  readonly #clock: Clock
  readonly #process: SimulatedProcess
  /** The sockets and other resources that all simulated processes have open. */
  readonly #open: OpenResources

  constructor(parts: { disk: Disk; clock: Clock; process: SimulatedProcess; open: OpenResources }) {
    const { machine, pid } = parts.process
    this.#disk = parts.disk
    this.#clock = parts.clock
    this.#process = parts.process
    this.#open = parts.open
    this.self = { pid, start: '1', boot: machine }
    this.note = { host: machine, container: '', pidNamespace: machine, since: String(this.#clock.nowMs()) }
  }

  readSync(path: string): string | undefined {
    return readFile(this.#disk, path)?.toString()
  }

  async read(path: string): Promise<string | undefined> {
    return this.readSync(path)
  }

  writeSync(path: string, text: string): void {
    this.#write(path, text, 'create')
  }

  async rewrite(path: string, text: string): Promise<void> {
    this.#write(path, text, 'write')
  }

  removeSync(path: string): void {
    if (this.#disk.statSync(path)) this.#disk.unlinkSync(path)
  }

  swapSync(path: string, before: string | undefined, text: string): boolean {
    if (this.readSync(path) !== before) return false
    this.removeSync(path)
    this.#write(path, text, 'create')
    return true
  }

  clearSync(path: string, text: string): void {
    if (this.readSync(path) === text) this.removeSync(path)
  }

  watch(path: string, onChange: () => void): () => void {
    const watch: FileWatch = {
      path,
      process: this.#process,
      onChange: () => this.#clock.after(0, onChange),
    }
    this.#open.watches.add(watch)
    return () => this.#open.watches.delete(watch)
  }

  modifiedMs(path: string): number | undefined {
    return this.#disk.statSync(path)?.modifiedMs
  }

  makeDirSync(path: string): boolean {
    const isMissing = !this.#disk.statSync(path)
    this.#disk.mkdirSync(path)
    return isMissing
  }

  removeDirSync(path: string): void {
    try {
      this.#disk.rmdirSync(path)
    } catch (error) {
      if (!['ENOTEMPTY', 'ENOENT'].includes(errnoOf(error) ?? '')) throw error
    }
  }

  listSync(path: string): string[] {
    return this.#disk.listSync(path)
  }

  activity(logDirs: readonly string[], rootDir?: string): { readonly text: string; readonly ageMs: number } {
    const files = [...logDirs, ...(rootDir === undefined ? [] : [`${rootDir}/config`])].flatMap((dir) => {
      return this.#disk.listSync(dir).map((name) => ({ name, ...this.#disk.statSync(`${dir}/${name}`) }))
    })
    const newestMs = highestOf(files.map(({ modifiedMs = 0 }) => modifiedMs))
    return { text: JSON.stringify(files), ageMs: this.#clock.nowMs() - newestMs }
  }

  listen(path: string): () => void {
    this.#open.sockets.set(path, this.#process)
    return () => this.#open.sockets.delete(path)
  }

  async stateOf(owner: LockOwner, _note: OwnerInfo, socketPath: string): Promise<OwnerState> {
    if (owner.boot !== this.self.boot) return 'unseen'
    return this.#open.sockets.has(socketPath) ? 'running' : 'ended'
  }

  isRunningLocally(owner: LockOwner): boolean {
    return owner.boot === this.self.boot && owner.pid === this.self.pid
  }

  kernelLockOwner(): undefined {
    return undefined
  }

  async commitLogUser(logDir: string): Promise<string | undefined> {
    const user = this.#open.logs.get(logDir)
    return user?.machine === this.#process.machine ? `process ${user.pid}` : undefined
  }

  monoMs(): number {
    return this.#clock.monoMs()
  }

  nowMs(): number {
    return this.#clock.nowMs()
  }

  pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.#clock.after(ms, resolve)
    })
  }

  after(ms: number, callback: () => void): Timer {
    return this.#clock.after(ms, callback)
  }

  #write(path: string, text: string, mode: OpenMode): void {
    const file = this.#disk.openSync(path, mode)
    try {
      file.writeSync([Buffer.from(text)], 0)
    } finally {
      file.closeSync()
    }
  }
}
