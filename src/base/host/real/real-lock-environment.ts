import fs from 'node:fs'
import { basename, dirname } from 'node:path'
import { errnoOf } from '../../errors.ts'
import type { Timer } from '../../host.ts'
import type { LockEnvironment, OwnerState } from '../lock/lock-environment.ts'
import type { LockOwner, OwnerInfo } from '../lock/lock-owner.ts'
import { retryInUse } from './in-use.ts'
import { clearText, readText, swapText } from './lock-file.ts'
import { logFilesIn, mappingProcess, namesIn } from './log-users.ts'
import { makeDirs } from './make-dirs.ts'
import { listenAt, ownerStateAt } from './owner-socket.ts'
import {
  bootId,
  fcntlOwner,
  fcntlOwners,
  isRunning,
  ownOwnerInfo,
  ownProcess,
  programOf,
} from './process-table.ts'

/** Implements locking on the machine on which this process runs. */
export class RealLockEnvironment implements LockEnvironment {
  readonly self = ownProcess()
  readonly note = ownOwnerInfo()

  readSync(path: string): string | undefined {
    return readText(path)
  }

  async read(path: string): Promise<string | undefined> {
    try {
      return await fs.promises.readFile(path, 'utf8')
    } catch (error) {
      if (errnoOf(error) === 'ENOENT') return undefined
      throw error
    }
  }

  writeSync(path: string, text: string): void {
    fs.writeFileSync(path, text, { flag: fs.existsSync(path) ? 'r+' : 'w' })
  }

  rewrite(path: string, text: string): Promise<void> {
    return fs.promises.writeFile(path, text, { flag: 'r+' })
  }

  removeSync(path: string): void {
    retryInUse(() => fs.rmSync(path, { force: true }))
  }

  swapSync(path: string, before: string | undefined, text: string): boolean {
    return swapText(path, before, text)
  }

  clearSync(path: string, text: string): void {
    clearText(path, text)
  }

  watch(path: string, onChange: () => void): (() => void) | undefined {
    const name = basename(path)
    try {
      // watch the directory, because a watch of the file would follow the old file when it is
      // replaced
      const watcher = fs.watch(dirname(path), { persistent: false }, (_event, changed) => {
        if (changed === null || changed === name) onChange()
      })
      // An error, such as a deleted directory, only ends the watch. The next heartbeat detects the problem.
      watcher.on('error', () => watcher.close())
      return () => watcher.close()
    } catch {
      // not supported (ENOSYS), or no watches left (ENOSPC, EMFILE): heartbeats are sufficient
      return undefined
    }
  }

  modifiedMs(path: string): number | undefined {
    return fs.statSync(path, { throwIfNoEntry: false })?.mtimeMs
  }

  makeDirSync(path: string): boolean {
    return makeDirs(path)
  }

  removeDirSync(path: string): void {
    try {
      fs.rmdirSync(path)
    } catch (error) {
      if (!['ENOTEMPTY', 'EEXIST', 'ENOENT'].includes(errnoOf(error) ?? '')) throw error
    }
  }

  listSync(path: string): string[] {
    return fs.readdirSync(path)
  }

  activity(logDirs: readonly string[], rootDir?: string): { readonly text: string; readonly ageMs: number } {
    const paths = logDirs.flatMap(logFilesIn)
    if (rootDir !== undefined) {
      paths.push(`${rootDir}/checkpoint`)
      for (const name of namesIn(`${rootDir}/config`)) paths.push(`${rootDir}/config/${name}`)
    }
    let newestMs = 0
    const lines = paths.map((path) => {
      const stat = fs.statSync(path, { throwIfNoEntry: false })
      newestMs = Math.max(newestMs, stat?.mtimeMs ?? 0)
      return `${path} ${stat?.ino} ${stat?.mtimeMs} ${stat?.size}`
    })
    return { text: lines.join('\n'), ageMs: Date.now() - newestMs }
  }

  listen(path: string): (() => void) | undefined {
    // Remove an existing socket file, which is left over from a process that has ended.
    this.removeSync(path)
    return listenAt(path)
  }

  async stateOf(owner: LockOwner, note: OwnerInfo, socketPath: string): Promise<OwnerState> {
    const isHere = owner.boot === bootId() && (owner.boot !== '' || note.host === this.note.host)
    if (!isHere) return 'unseen'
    const state = note.hasSocket ? await ownerStateAt(socketPath) : 'unseen'
    if (state !== 'unseen') return state
    // Return `unseen` for a live process: it may own another copy of this directory, so its heartbeats must decide.
    return note.pidNamespace === this.note.pidNamespace && !isRunning(owner) ? 'ended' : 'unseen'
  }

  isRunningLocally(owner: LockOwner): boolean {
    return isRunning(owner)
  }

  kernelLockOwner(path: string): string | undefined {
    const pid = fcntlOwner(path)
    return pid === undefined ? undefined : `process ${pid} (${programOf(pid)}), probably a RocketMQ broker`
  }

  async commitLogUser(logDir: string): Promise<string | undefined> {
    const files = logFilesIn(logDir)
    const pid = files.length > 0 ? mappingProcess(await fcntlOwners(), files) : undefined
    return pid === undefined ? undefined : `process ${pid} (${programOf(pid)}), probably a RocketMQ broker`
  }

  monoMs(): number {
    return performance.now()
  }

  nowMs(): number {
    return Date.now()
  }

  pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      setTimeout(resolve, ms)
    })
  }

  after(ms: number, callback: () => void): Timer {
    const timeout = setTimeout(callback, ms).unref()
    return { cancel: () => clearTimeout(timeout) }
  }
}
