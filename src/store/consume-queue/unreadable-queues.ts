import { errnoOf, MqError, messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'

/** Error codes that do not mean that the folder itself is damaged. */
const UNRELATED_ERROR_CODES: ReadonlySet<string> = new Set([
  ...['EMFILE', 'ENFILE', 'ENOMEM', 'ENOENT', 'ENOSPC', 'EDQUOT', 'EROFS'],
])

const OPERATOR_ADVICE =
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
  /** Which queue is unreadable and why, without advice for the operator. */
  readonly finding: string
  /** The operating system's error code, such as `EIO`. */
  readonly code: string | undefined

  constructor({ topic, queueId }: QueueFolder, cause: unknown, nextStep = OPERATOR_ADVICE) {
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
export function toUnreadableQueueError(folder: QueueFolder, error: unknown): unknown {
  if (error instanceof UnreadableQueueError || !messageOf(error).includes(folder.dir)) return error
  const errno = errnoOf(error)
  const isUnreadable =
    errno === undefined
      ? error instanceof MqError && error.kind === 'storeUnreadable'
      : !UNRELATED_ERROR_CODES.has(errno)
  return isUnreadable ? new UnreadableQueueError(folder, error) : error
}

/** Queues whose files could not be read when they were needed. Each is logged once. */
export class UnreadableQueues {
  readonly #log: Logger
  readonly #reasonsByDir = new Map<string, string>()

  constructor(log: Logger) {
    this.#log = log
  }

  /** Current number of unreadable folders. */
  get count(): number {
    return this.#reasonsByDir.size
  }

  /** Description of the most recently found unreadable folder. */
  get newest(): string | undefined {
    return [...this.#reasonsByDir.values()].at(-1)
  }

  /** Converts an error from a queue access to the error to throw. Records and logs a newly unreadable folder. */
  recordError(folder: QueueFolder, cause: unknown): unknown {
    const error = toUnreadableQueueError(folder, cause)
    if (error instanceof UnreadableQueueError && !this.#isKnown(folder.dir)) {
      this.#reasonsByDir.set(folder.dir, error.finding)
      this.#log.error(folder, error.message)
    }
    return error
  }

  /** Whether this folder, or the topic folder above it, is already recorded as unreadable. */
  #isKnown(dir: string): boolean {
    return [...this.#reasonsByDir.keys()].some((known) => dir === known || dir.startsWith(`${known}/`))
  }

  /** Called after the folder was read successfully. */
  forget(dir: string): void {
    this.#reasonsByDir.delete(dir)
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
