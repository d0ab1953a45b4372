/** Content of a lock file. All TernMQ versions can read it. */
export interface LockOwner {
  /** Process id in the owner's own namespace: every container has its own process ids. */
  readonly pid: number
  /**
   * When the process started, in clock ticks since boot (`proc(5)`, field 22 of stat). Without
   * `/proc`: in ms since 1970.
   */
  readonly start: string
  /** Boot id of the kernel. Empty without `/proc`. */
  readonly boot: string
}

/** Content of the heartbeat file, for processes that cannot see the owner's process, and for operators. */
export interface OwnerInfo {
  /** Host name of the machine or container. */
  readonly host: string
  /** Short container id. Empty outside a container. */
  readonly container: string
  /** Identifies the owner's process id namespace. Empty if the system has only one. */
  readonly pidNamespace: string
  /** When the owner took the lock. */
  readonly since: string
  /**
   * Whether the owner listens on a socket next to this file. On the same machine, connecting to it
   * shows whether the owner is running.
   */
  readonly hasSocket: boolean
}

/** Formats the lock file. Earlier TernMQ versions recognise an owner only by exactly this text. */
export function lockTextOf({ pid, start, boot }: LockOwner): string {
  return `${JSON.stringify({ pid, start, boot })}\n`
}

/** Parses a lock file. @returns undefined if it names no owner, such as RocketMQ's text `lock` */
export function parseLockOwner(lockText: string): LockOwner | undefined {
  const match = /^\{"pid":(\d+),"start":"(\d*)","boot":"([\w-]*)"\}\n$/.exec(lockText)
  if (!match) return undefined
  const [, pid = '', start = '', boot = ''] = match
  return { pid: Number(pid), start, boot }
}

/**
 * Name for the files of an owner. It only depends on the content of the lock file, so the files can
 * be created before the lock is taken.
 */
export function ownerId({ pid, start, boot }: LockOwner): string {
  return `${boot.slice(0, 8)}-${start}-${pid}`
}

/** Formats the heartbeat file. The length is constant, so that the file can be overwritten in place. */
export function heartbeatTextOf(note: OwnerInfo, beat: number): string {
  return `${JSON.stringify({ ...note, beat: String(beat).padStart(12, '0') })}\n`
}

/** Parses a heartbeat file. @returns undefined if the text is invalid */
export function parseOwnerInfo(text: string | undefined): OwnerInfo | undefined {
  if (text === undefined) return undefined
  let fields: unknown
  try {
    fields = JSON.parse(text)
  } catch {
    return undefined // incomplete, or written by another program
  }
  if (typeof fields !== 'object' || fields === null) return undefined
  const { host, container, pidNamespace, since, hasSocket } = fields as Partial<Record<string, unknown>>
  const words = [host, container, pidNamespace, since].map((word) => (typeof word === 'string' ? word : ''))
  const [hostName = '', containerId = '', namespace = '', time = ''] = words
  return {
    host: hostName,
    container: containerId,
    pidNamespace: namespace,
    since: time,
    hasSocket: hasSocket === true,
  }
}

/** Process id namespace of a Linux machine outside containers. */
const INITIAL_PID_NAMESPACE = 'pid:[4026531836]'

/** Describes the owner for error messages. */
export function describeOwner(
  { pid, boot }: LockOwner,
  note: OwnerInfo | undefined,
  own: LockOwner & Pick<OwnerInfo, 'pidNamespace'>,
): string {
  if (!note) return `process ${pid}`
  const isBeside = boot === own.boot && note.pidNamespace !== own.pidNamespace
  const words = [`process ${pid}`]
  if (note.container !== '') words.push(`in container ${note.container}`)
  else if (isBeside && note.pidNamespace === INITIAL_PID_NAMESPACE) words.push('outside this container')
  else if (isBeside) words.push('in another container')
  if (note.host !== '') words.push(`on host ${note.host}`)
  return [...words, `since ${note.since}`].join(' ')
}
