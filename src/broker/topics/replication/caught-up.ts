import { bootMarkOf, isMarkOutdated, isPresentBoot } from '../../../base/boot-mark.ts'
import { messageOf } from '../../../base/errors.ts'
import type { Host } from '../../../base/host.ts'
import { jsonLine } from '../../../base/saved-state.ts'
import { StateFile } from '../../../base/store-file.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import type { MessageStore } from '../../../store/message-store.ts'

const RETRY_MS = 10_000

interface Note {
  /** End of the log when the note was written. */
  readonly logEnd: number
  /** See `bootMarkOf`. */
  readonly boot: string
  /** Replica ids of the other slaves that had no more messages when this one was promoted. */
  readonly compared: readonly string[]
}

export const CAUGHT_UP_FILE = new StateFile<Note>('ternmq/caught-up.json', {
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

/** Knows whether a slave has each message that its master has counted as copied to all slaves. A new or damaged one has not. */
export class CaughtUp {
  readonly #host: Host
  readonly #store: MessageStore
  #note: Note | undefined
  #retryMs = 0

  constructor(host: Host, store: MessageStore) {
    this.#host = host
    this.#store = store
  }

  get isNoted(): boolean {
    return this.#note !== undefined
  }

  /** Called at the start of a slave. */
  follow(): void {
    this.#note = this.#read()
    if (!this.#note || this.#note.compared.length > 0) this.forget()
  }

  /** Called when the master sends a table change or a heartbeat. Both follow all messages before them. */
  reached(): void {
    if (this.#note?.compared.length === 0 && !isMarkOutdated(this.#host, this.#note.boot)) return
    if (this.#host.clock.monoMs() >= this.#retryMs) this.#write([])
  }

  /** Called by a promotion, with the other slaves that have caught up too, and have no more messages. */
  compared(replicaIds: readonly string[]): void {
    if (this.#note && replicaIds.length > 0) this.#write(replicaIds)
  }

  /**
   * Called at the start of a master or leader.
   * @returns the ids of `compared`; undefined if this broker has not caught up as a slave
   */
  take(): readonly string[] | undefined {
    const note = this.#read()
    this.forget()
    return note?.compared
  }

  /** Reverts `take`, with its result. */
  giveBack(compared: readonly string[] | undefined): void {
    if (compared) this.#write(compared)
  }

  #read(): Note | undefined {
    const { log, recovery, settings } = this.#store
    try {
      const note = CAUGHT_UP_FILE.in(this.#host.disk, settings.rootDir).read()
      if (!note || !recovery || recovery.lostCountMax > 0 || log.end < note.logEnd) return undefined
      const isSynced = recovery.wasSynced || settings.flushDiskType === 'SYNC_FLUSH'
      return isSynced || isPresentBoot(this.#host, note.boot) ? note : undefined
    } catch (error) {
      this.#warn(error)
      return undefined
    }
  }

  #write(compared: readonly string[]): void {
    const { clock, disk } = this.#host
    const { log, settings } = this.#store
    const note = { logEnd: this.#note?.logEnd ?? log.end, boot: bootMarkOf(this.#host), compared }
    try {
      CAUGHT_UP_FILE.in(disk, settings.rootDir).replaceSync(note)
      this.#note = note
    } catch (error) {
      this.#retryMs = clock.monoMs() + RETRY_MS
      this.#warn(error)
    }
  }

  /** Deletes the note durably. */
  forget(): void {
    const { disk } = this.#host
    const { rootDir } = this.#store.settings
    const exists = CAUGHT_UP_FILE.existsIn(disk, rootDir)
    this.#note = undefined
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
