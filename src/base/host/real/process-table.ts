import fs from 'node:fs'
import { hostname } from 'node:os'
import { errnoOf } from '../../errors.ts'
import type { LockOwner, OwnerInfo } from '../lock/lock-owner.ts'

/** Whether `/proc` may be read. On Windows it could be any folder of the drive, or under Wine that of Linux. */
const HAS_PROC = process.platform !== 'win32'

/** Describes this process for the lock file. */
export function ownProcess(): LockOwner {
  // without `/proc`, the start time distinguishes this process from an earlier one with the same id
  const startMs = Math.round(Date.now() - process.uptime() * 1000)
  return { pid: process.pid, start: processStart(process.pid) ?? String(startMs), boot: bootId() }
}

/** Describes this process for processes in other process id namespaces. */
export function ownOwnerInfo(): Omit<OwnerInfo, 'hasSocket'> {
  const since = `${new Date().toISOString().slice(0, 19).replace('T', ' ')} UTC`
  return { host: hostname(), container: containerId(), pidNamespace: pidNamespace(), since }
}

/**
 * Whether the owner is running, as far as this process can see. A process in another container
 * looks as if it had ended, or like another process with the same id.
 */
export function isRunning(owner: LockOwner): boolean {
  if (bootId() !== owner.boot) return false
  try {
    process.kill(owner.pid, 0)
  } catch (error) {
    // EPERM: the process exists and belongs to another user
    if (errnoOf(error) === 'ESRCH') return false
    if (errnoOf(error) !== 'EPERM') throw error
  }
  const start = processStart(owner.pid)
  // without start times: a lock with our own process id that we do not hold is from an earlier
  // process
  if (start === undefined && owner.boot === '') return owner.pid !== process.pid
  // a process whose start time is hidden (proc mounted with hidepid) must be treated as the owner
  return start === undefined || start === owner.start
}

/** Boot id of the kernel. Empty without `/proc`. */
export function bootId(): string {
  return readProc('/proc/sys/kernel/random/boot_id').trim()
}

/**
 * Returns the process that has locked the file with `fcntl`, as a running RocketMQ broker does with
 * its lock file. Undefined if none is visible.
 */
export function fcntlOwner(path: string): number | undefined {
  const stat = fs.statSync(path, { throwIfNoEntry: false, bigint: true })
  return stat && fcntlOwnerIn(readProc('/proc/locks'), stat)
}

/**
 * Returns the process that has locked a file from its first byte, as Java's FileChannel.tryLock
 * does (`proc_locks(5)`). The kernel lists only processes of this container and of containers
 * inside it.
 */
export function fcntlOwnerIn(
  locks: string,
  { dev, ino }: { readonly dev: bigint; readonly ino: bigint },
): number | undefined {
  // Linux packs major and minor number into one: makedev(3)
  const major = ((dev >> 8n) & 0xfffn) | ((dev >> 32n) & 0xfffff000n)
  const minor = (dev & 0xffn) | ((dev >> 12n) & 0xffffff00n)
  const hex = (value: bigint): string => value.toString(16).padStart(2, '0')
  const file = `${hex(major)}:${hex(minor)}:${ino}`
  return fcntlLocksIn(locks).find(({ place }) => place === file)?.pid
}

/** Returns all processes that hold an `fcntl` lock on any file, as every running RocketMQ broker does. */
export async function fcntlOwners(): Promise<number[]> {
  if (!HAS_PROC) return []
  // The kernel takes several milliseconds to begin this list.
  const locks = await fs.promises.readFile('/proc/locks', 'utf8').catch(emptyIfHidden)
  return [...new Set(fcntlLocksIn(locks).map(({ pid }) => pid))]
}

function fcntlLocksIn(locks: string): { readonly pid: number; readonly place: string }[] {
  return locks.split('\n').flatMap((line) => {
    const [, kind, , access, pid, place = '', from] = line.trim().split(/\s+/)
    return kind === 'POSIX' && access === 'WRITE' && from === '0' ? [{ pid: Number(pid), place }] : []
  })
}

/** Program name of a process. Empty if it is not visible. */
export function programOf(pid: number): string {
  return readProc(`/proc/${pid}/comm`).trim()
}

function processStart(pid: number): string | undefined {
  return processStartIn(readProc(`/proc/${pid}/stat`))
}

/**
 * Returns the start time in `proc_pid_stat(5)`, or undefined if it is unknown. `dead` for a zombie, which no longer
 * holds any locks or ports.
 */
export function processStartIn(stat: string): string | undefined {
  // the program name in brackets may itself contain spaces and brackets
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  const [state, threadCount, start] = [fields[0], Number(fields[17]), fields[19]]
  // The state is only the main thread's. Files stay open until the other threads have ended too.
  return (state === 'Z' || state === 'X') && threadCount <= 1 ? 'dead' : start
}

/** Returns this process's pid namespace. Process ids are comparable only within one namespace. */
function pidNamespace(): string {
  if (!HAS_PROC) return ''
  try {
    return fs.readlinkSync('/proc/self/ns/pid')
  } catch (error) {
    return emptyIfHidden(error)
  }
}

/** Finds the container id in the mount table: engines mount `/etc/hostname` from a path that contains it. */
function containerId(): string {
  const match = /\/([0-9a-f]{12})[0-9a-f]{52}\/hostname \/etc\/hostname /.exec(
    readProc('/proc/self/mountinfo'),
  )
  return match?.[1] ?? ''
}

/** Reads a file in `/proc`. Empty if it does not exist or is not readable. */
export function readProc(path: string): string {
  if (!HAS_PROC) return ''
  try {
    return fs.readFileSync(path, 'utf8')
  } catch (error) {
    return emptyIfHidden(error)
  }
}

function emptyIfHidden(error: unknown): string {
  if (isHidden(error)) return ''
  throw error
}

/** Whether the error means that the kernel does not provide this information. */
export function isHidden(error: unknown): boolean {
  return ['ENOENT', 'ESRCH', 'EACCES', 'EPERM', 'EINVAL', 'ENOSYS', 'UNKNOWN'].includes(errnoOf(error) ?? '')
}
