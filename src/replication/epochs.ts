import type { Disk } from '../base/host.ts'
import { jsonLine, type SavedState } from '../base/saved-state.ts'
import { StateFile } from '../base/store-file.ts'
import { JsonFields } from '../protocol/json/json-fields.ts'

/** A period in which one master wrote the log. */
export interface Epoch {
  readonly number: number
  /** Log offset at which the epoch begins. */
  readonly start: number
  /** A random id, because two brokers can begin epochs with the same number. */
  readonly id: string
}

/**
 * Maximum number of epochs kept, because each handshake sends them all. A slave whose log ends before the oldest epoch
 * is compared by its last record.
 */
const EPOCHS_MAX = 1000

export const EPOCHS_FILE = new StateFile<readonly Epoch[]>('ternmq/epochs.json', {
  about: 'periods in which one master wrote the log',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  mayBeDeleted: true,
  removedBy: 'logReset',
  codec: { encode: encodeEpochs, decode: decodeEpochs },
})

/** The epochs of a log, oldest first, stored in a file. */
export class Epochs {
  #list: readonly Epoch[]
  readonly #file: SavedState<readonly Epoch[]>

  /** @throws MqError storeUnreadable when the file and its backup are damaged */
  constructor(disk: Disk, rootDir: string) {
    this.#file = EPOCHS_FILE.in(disk, rootDir)
    this.#list = this.#file.read() ?? []
  }

  get list(): readonly Epoch[] {
    return this.#list
  }

  /**
   * Begins an epoch at the log end, before a master accepts messages. Each start needs one: after a power loss, slaves
   * can have messages that this log has lost. Empty epochs are dropped, except the current one, which proves that this
   * broker has replaced a former master (`isReplaced`).
   */
  begin(start: number, id: string): void {
    const present = this.#list.at(-1)
    const before = this.#list.slice(0, -1).filter((epoch) => epoch.start < start)
    // Cap the current epoch's start, because after a power loss the log can end before it.
    if (present) before.push({ ...present, start: Math.min(present.start, start) })
    this.replace([...before, { number: (present?.number ?? 0) + 1, start, id }])
  }

  /**
   * Deletes all epochs, because a RocketMQ master without epochs continues the log. Logs are then compared by their
   * last record.
   */
  forget(): void {
    if (this.#list.length > 0) this.replace([])
  }

  /** Replaces all epochs, durably. */
  replace(epochs: readonly Epoch[]): void {
    this.#list = epochs.slice(-EPOCHS_MAX)
    this.#file.replaceSync(this.#list)
  }
}

/** The epochs that begin at or before a log end. Of later ones, a slave has no messages yet. */
export function epochsUpTo(epochs: readonly Epoch[], end: number): readonly Epoch[] {
  return epochs.filter(({ start }) => start <= end)
}

/** The last epoch from which a log has messages; undefined if there is none. */
export function lastWrittenEpoch(epochs: readonly Epoch[], end: number): Epoch | undefined {
  return epochs.findLast(({ start }) => start < end)
}

/**
 * Whether a suspended master was replaced: the other broker has the master's current epoch and a later one. The
 * arguments are epoch ids, because two brokers can begin the same epoch number.
 */
export function isReplaced(master: readonly string[], by: readonly string[]): boolean {
  const present = master.at(-1)
  return present !== undefined && present !== by.at(-1) && by.includes(present)
}

/** The epochs and end offset of a log. */
export interface LogHistory {
  readonly epochs: readonly Epoch[]
  readonly end: number
}

/**
 * Offset up to which two logs are the same, from the last epoch that both have. An epoch has one
 * writer, which never writes a different byte at the same offset. So if two logs have an epoch in
 * common, everything before it is the same too.
 * @returns undefined when they have none in common: one of them may have been written by RocketMQ,
 *   or by a TernMQ without epochs
 */
export function commonEnd(one: LogHistory, other: LogHistory): number | undefined {
  const own = epochsUpTo(one.epochs, one.end)
  for (let index = own.length - 1; index >= 0; index--) {
    const epoch = own[index] as Epoch
    const at = other.epochs.findIndex(({ id }) => id === epoch.id)
    if (at < 0) continue
    const ownEnd = own[index + 1]?.start ?? one.end
    return Math.min(ownEnd, other.epochs[at + 1]?.start ?? other.end, other.end)
  }
  return undefined
}

export function encodeEpochs(epochs: readonly Epoch[]): Buffer {
  return jsonLine({ epochs })
}

export function decodeEpochs(content: Buffer): Epoch[] {
  return readEpochs(JsonFields.ofBody(content, 'epochs'))
}

export function readEpochs(fields: JsonFields): Epoch[] {
  return fields.objects('epochs', (each) => ({
    number: each.integer('number'),
    start: each.integer('start'),
    id: each.text('id'),
  }))
}
