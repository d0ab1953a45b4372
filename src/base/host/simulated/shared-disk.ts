import type { Clock, DiskLock, LogFolder, Logger } from '../../host.ts'
import { takeLock } from '../lock/take-lock.ts'
import type { FileNode, FileTree } from './file-tree.ts'
import { MemoryDisk } from './memory-disk.ts'
import {
  type OpenResources,
  SimulatedLockEnvironment,
  type SimulatedProcess,
} from './simulated-lock-environment.ts'

/** Open files of all processes that share a tree. */
const openResourcesByTree = new WeakMap<FileTree, OpenResources>()

/**
 * The view of one process on a disk in memory. Processes with the same `tree` share its files and
 * exclude each other with locks.
 */
export class SharedDisk extends MemoryDisk {
  readonly #clock: Clock
  readonly #process: SimulatedProcess

  constructor(clock: Clock, process: SimulatedProcess, tree?: FileTree) {
    super({ clock }, tree)
    this.#clock = clock
    this.#process = process
  }

  async lock(path: string, log: Logger, logs?: readonly LogFolder[]): Promise<DiskLock> {
    const world = new SimulatedLockEnvironment({
      disk: this,
      clock: this.#clock,
      process: this.#process,
      open: this.#open,
    })
    return takeLock(world, { path, log, logs, onReleased: () => undefined })
  }

  /** Maps the files of a commit log into memory, as a RocketMQ broker does. */
  mapLog(logDir: string): void {
    this.#open.logs.set(logDir, this.#process)
  }

  /**
   * Closes everything that this process has open, as the kernel does when a process is killed. Its
   * clock must stay paused.
   */
  killed(): void {
    const { sockets, watches } = this.#open
    for (const [path, process] of sockets) if (process === this.#process) sockets.delete(path)
    for (const watch of watches) if (watch.process === this.#process) watches.delete(watch)
  }

  /** Changes a file, and notifies the processes on the same machine that watch it. */
  override change<Result>(node: FileNode, change: (newPagesMax: number) => Result): Result {
    const result = super.change(node, change)
    for (const { process, path, onChange } of this.#open.watches) {
      if (process.machine === this.#process.machine && this.tree.find(path, 'stat') === node) onChange()
    }
    return result
  }

  get #open(): OpenResources {
    const open = openResourcesByTree.get(this.tree) ?? {
      sockets: new Map(),
      watches: new Set(),
      logs: new Map(),
    }
    openResourcesByTree.set(this.tree, open)
    return open
  }
}
