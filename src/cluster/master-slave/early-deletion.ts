import { messageOf } from '../../base/errors.ts'
import type { Host, Timer } from '../../base/host.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { ReplicaGroupFile } from './replica-group-file.ts'

const INTERVAL_MS = 5000

interface EarlyDeletionParts {
  readonly host: Pick<Host, 'clock' | 'log'>
  readonly store: MessageStore
  readonly note: ReplicaGroupFile
  /** Whether the slave stops replicating rather than delete messages that its master still has. */
  readonly isStrict: boolean
  /** Returns the last known `expiredEnd` of the master. Never rejects. */
  readonly masterLogStart: () => Promise<number>
}

/** Limits what a slave with a full disk deletes before its master does, and remembers what it then lacks. */
export class EarlyDeletion {
  readonly #parts: EarlyDeletionParts
  /** Last known start of the master's log. Undefined while this slave has space and lacks nothing. */
  #masterLogStartSeen: number | undefined
  #timer: Timer | undefined
  #isStopped = false

  constructor(parts: EarlyDeletionParts) {
    this.#parts = parts
    this.#masterLogStartSeen = parts.note.masterLogStart
  }

  start(): void {
    if (this.#masterLogStartSeen !== undefined) this.#scheduleRefresh()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  /** Describes the messages that this slave has deleted too early. Undefined if there are none. */
  get problem(): string | undefined {
    const { expiredEnd } = this.#parts.store
    const bytes = expiredEnd - (this.#masterLogStartSeen ?? expiredEnd)
    if (bytes <= 0) return undefined
    return `its disk was full, so it has deleted the oldest ${bytes} bytes of messages before its master. Give it more space. It is complete when the master has deleted them too, or after a start with an empty folder`
  }

  /** Returns the log offset up to which this slave may delete messages to free disk space. */
  forcibleEnd(): number {
    const keptFrom = this.#masterLogStartSeen ?? this.#parts.store.expiredEnd
    this.#save(keptFrom)
    this.#scheduleRefresh()
    return this.#parts.isStrict ? keptFrom : Number.POSITIVE_INFINITY
  }

  #scheduleRefresh(): void {
    if (this.#isStopped) return
    this.#timer ??= this.#parts.host.clock.after(INTERVAL_MS, () => void this.#refresh())
  }

  async #refresh(): Promise<void> {
    const { masterLogStart, store } = this.#parts
    const keptFrom = Math.max(await masterLogStart(), this.#masterLogStartSeen ?? 0)
    this.#timer = undefined
    if (this.#isStopped) return
    const isOver = keptFrom >= store.expiredEnd && !store.needsSpace
    this.#save(isOver ? undefined : keptFrom)
    if (!isOver) this.#scheduleRefresh()
  }

  #save(keptFrom: number | undefined): void {
    const { host, note } = this.#parts
    this.#masterLogStartSeen = keptFrom
    try {
      note.setMasterLogStart(keptFrom)
    } catch (error) {
      host.log.warn({ error: messageOf(error) }, "could not save the start of the master's log; retrying")
    }
  }
}
