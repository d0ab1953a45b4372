import { bootMarkOf, isBootMarkOutdated, isCurrentBoot } from '../../../base/boot-mark.ts'
import { messageOf } from '../../../base/errors.ts'
import type { Host } from '../../../base/host.ts'
import { jsonLine } from '../../../base/saved-state.ts'
import { StateFile } from '../../../base/store-file.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import type { MessageStore } from '../../../store/message-store.ts'

const RETRY_MS = 10_000

interface CaughtUpState {
  /** End of the log when the slave caught up. */
  readonly logEnd: number
  /** Identifies the machine's boot in which the file was written (`bootMarkOf`). */
  readonly boot: string
  /** Replica ids of the other slaves whose logs were no longer than this one's when this slave was promoted. */
  readonly compared: readonly string[]
}

export const CAUGHT_UP_FILE = new StateFile<CaughtUpState>('ternmq/caught-up.json', {
  about: 'shows that a slave has caught up with its master, and has lost nothing since',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  backup: 'leftOut',
  removedBy: 'truncation',
  codec: {
    encode: jsonLine,
    decode: (content) => {
      const fields = JsonFields.ofFile(content, 'caught-up.json')
      return {
        logEnd: fields.integer('logEnd'),
        boot: fields.text('boot'),
        compared: fields.texts('compared'),
      }
    },
  },
})

/** Tracks whether a slave has all messages that its master counts as replicated. A new or damaged slave does not. */
export class CatchUpTracker {
  readonly #host: Host
  readonly #store: MessageStore
  #state: CaughtUpState | undefined
  #nextWriteAttemptMs = 0

  constructor(host: Host, store: MessageStore) {
    this.#host = host
    this.#store = store
  }

  get isCaughtUp(): boolean {
    return this.#state !== undefined
  }

  /** Loads the saved caught-up state when the broker starts as a slave. */
  follow(): void {
    this.#state = this.#read()
    if (!this.#state || this.#state.compared.length > 0) this.forget()
  }

  /** Called when the master sends a table change or a heartbeat, which arrives after all earlier messages. */
  markCaughtUp(): void {
    if (this.#state?.compared.length === 0 && !isBootMarkOutdated(this.#host, this.#state.boot)) return
    if (this.#host.clock.monoMs() >= this.#nextWriteAttemptMs) this.#write([])
  }

  /** Called by a promotion. Saves the ids of the other caught-up slaves that have no more messages than this one. */
  compared(replicaIds: readonly string[]): void {
    if (this.#state && replicaIds.length > 0) this.#write(replicaIds)
  }

  /**
   * Reads and deletes the saved state when the broker starts as a master or leader.
   * @returns the ids that `compared` has saved; undefined if this broker had not caught up as a slave
   */
  readAndClear(): readonly string[] | undefined {
    const note = this.#read()
    this.forget()
    return note?.compared
  }

  /** Saves the caught-up state again that `readAndClear` has deleted, given that call's result. */
  undoClear(compared: readonly string[] | undefined): void {
    if (compared) this.#write(compared)
  }

  #read(): CaughtUpState | undefined {
    const { log, recovery, settings } = this.#store
    try {
      const note = CAUGHT_UP_FILE.in(this.#host.disk, settings.rootDir).read()
      if (!note || !recovery || recovery.lostCountMax > 0 || log.end < note.logEnd) return undefined
      const isSynced = recovery.wasSynced || settings.flushDiskType === 'SYNC_FLUSH'
      return isSynced || isCurrentBoot(this.#host, note.boot) ? note : undefined
    } catch (error) {
      this.#warn(error)
      return undefined
    }
  }

  #write(compared: readonly string[]): void {
    const { clock, disk } = this.#host
    const { log, settings } = this.#store
    const note = { logEnd: this.#state?.logEnd ?? log.end, boot: bootMarkOf(this.#host), compared }
    try {
      CAUGHT_UP_FILE.in(disk, settings.rootDir).replaceSync(note)
      this.#state = note
    } catch (error) {
      this.#nextWriteAttemptMs = clock.monoMs() + RETRY_MS
      this.#warn(error)
    }
  }

  /** Durably deletes the file that says that this slave has caught up. */
  forget(): void {
    const { disk } = this.#host
    const { rootDir } = this.#store.settings
    const exists = CAUGHT_UP_FILE.existsIn(disk, rootDir)
    this.#state = undefined
    CAUGHT_UP_FILE.deleteIn(disk, rootDir)
    if (exists) disk.syncDirSync(`${rootDir}/ternmq`)
  }

  #warn(error: unknown): void {
    this.#host.log.warn(
      { error: messageOf(error) },
      `could not use ${CAUGHT_UP_FILE.path}: a promotion may abort open transactions`,
    )
  }
}
