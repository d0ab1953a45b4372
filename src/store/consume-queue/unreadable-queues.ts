import { errnoOf, MqError, messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'

/** Error codes that do not mean that the folder itself is damaged. */
const PASSING: ReadonlySet<string> = new Set([
  ...['EMFILE', 'ENFILE', 'ENOMEM', 'ENOENT', 'ENOSPC', 'EDQUOT', 'EROFS'],
])

const NEXT_STEP =
  'its messages are still in the log. Check the file system with fsck and the permissions of this folder, then restart; ' +
  'if that does not help, run ternmq store rebuild'

/** A queue, or all queues of a topic, and the folder it should have. */
export interface QueueFolder {
  readonly topic: string
  readonly queueId?: number
  readonly dir: string
}

/** Thrown when the files of a queue cannot be read. Clients must not see such a queue as empty. */
export class UnreadableQueueError extends MqError {
  /** The queue and the reason, without advice. */
  readonly finding: string
  /** Error code of the disk; see `errnoOf`. */
  readonly code: string | undefined

  constructor({ topic, queueId }: QueueFolder, cause: unknown, nextStep = NEXT_STEP) {
    const queue = queueId === undefined ? `the queues of ${topic}` : `queue ${queueId} of ${topic}`
    const finding = `${queue} cannot be read: ${messageOf(cause)}`
    super('storeUnreadable', `${finding}; ${nextStep}`, { cause })
    this.finding = finding
    this.code = errnoOf(cause)
  }
}

/**
 * Returns an `UnreadableQueueError` if the error shows that this folder, or a file in it, cannot be
 * read. Returns other errors unchanged.
 */
export function explained(folder: QueueFolder, error: unknown): unknown {
  if (error instanceof UnreadableQueueError || !messageOf(error).includes(folder.dir)) return error
  const errno = errnoOf(error)
  const isUnreadable =
    errno === undefined ? error instanceof MqError && error.kind === 'storeUnreadable' : !PASSING.has(errno)
  return isUnreadable ? new UnreadableQueueError(folder, error) : error
}

/** Queues whose files could not be read when they were needed. Each is logged once. */
export class UnreadableQueues {
  readonly #log: Logger
  readonly #findings = new Map<string, string>()

  constructor(log: Logger) {
    this.#log = log
  }

  /** Current number of unreadable folders. */
  get count(): number {
    return this.#findings.size
  }

  /** Description of the last one found. */
  get newest(): string | undefined {
    return [...this.#findings.values()].at(-1)
  }

  /**
   * Returns the error to throw for one that occurred while accessing a queue, and logs it; see
   * `explained`.
   */
  noted(folder: QueueFolder, cause: unknown): unknown {
    const error = explained(folder, cause)
    if (error instanceof UnreadableQueueError && !this.#isKnown(folder.dir)) {
      this.#findings.set(folder.dir, error.finding)
      this.#log.error(folder, error.message)
    }
    return error
  }

  /** If the folder of a topic is unreadable, all its queues are. */
  #isKnown(dir: string): boolean {
    return [...this.#findings.keys()].some((known) => dir === known || dir.startsWith(`${known}/`))
  }

  /** Called after the folder was read successfully. */
  forget(dir: string): void {
    this.#findings.delete(dir)
  }
}

/** Returns the result of `look`, or `otherwise` if the files of a queue cannot be read. */
export function orIfUnreadable<Result>(otherwise: Result, look: () => Result): Result {
  try {
    return look()
  } catch (error) {
    if (error instanceof UnreadableQueueError) return otherwise
    throw error
  }
}
