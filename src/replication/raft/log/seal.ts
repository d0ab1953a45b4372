import { dirname } from 'node:path'
import { readFile } from '../../../base/atomic-file.ts'
import { errnoOf, messageOf } from '../../../base/errors.ts'
import type { Disk, File, Host } from '../../../base/host.ts'
import { crc32Of } from '../../../protocol/bytes/crc32.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import { writeAll } from '../../../store/files/file-sequence.ts'
import type { LogPosition } from '../engine/engine.ts'
import { ticksOf } from '../timing.ts'
import type { NodeState, SealedEnd } from './journal-format.ts'

const SYNC_TICKS = ticksOf(1000)
const CRC_BYTES = 4
const LINE_FEED = 0x0a

/**
 * A small file that detects a truncated Raft journal. It has the term, vote and journal end, and is written after the
 * journal, so a shorter journal is damaged. With unsynced writes, that holds only until a reboot.
 */
export interface Seal
  extends SealedEnd,
    Pick<NodeState, 'groupId' | 'node' | 'term' | 'vote' | 'unsyncedBoot'> {
  /** The member has acknowledged no entry after this position. */
  readonly last: LogPosition
  /** The commit log offset after the last applied entry. */
  readonly committedEnd: number
}

/** Overwrites the Raft log's seal file in place. No response waits for its sync. */
export class SealWriter {
  readonly #host: Pick<Host, 'disk' | 'log'>
  readonly #path: string
  #file: File | undefined
  #written: Seal | undefined
  #synced: Seal | undefined
  #isSyncing = false
  #ticks = 0

  constructor(host: Pick<Host, 'disk' | 'log'>, path: string) {
    this.#host = host
    this.#path = path
  }

  /** The applied index in the last written seal. */
  get applied(): number {
    return this.#written?.applied ?? 0
  }

  /** @throws the disk's error */
  open(): void {
    this.#file = this.#host.disk.openSync(this.#path, 'create')
  }

  /**
   * Overwrites the seal file. Does nothing after `close`.
   * @throws the disk's error
   */
  write(seal: Seal): void {
    if (!this.#file) return
    writeAll(this.#file, encodeSeal(seal), 0)
    this.#written = seal
  }

  /** Syncs a new term, vote or journal at once, and other changes once per second. */
  tick(): void {
    const [written, synced] = [this.#written, this.#synced]
    if (!written || written === synced || this.#isSyncing) return
    const isUrgent =
      written.term !== synced?.term ||
      written.vote !== synced.vote ||
      written.end.journal !== synced.end.journal
    if (isUrgent || ++this.#ticks >= SYNC_TICKS) void this.#sync(written)
  }

  /** @throws the disk's error */
  syncNow(): void {
    this.#file?.datasyncSync()
  }

  close(): void {
    this.#file?.closeSync()
    this.#file = undefined
  }

  /** Syncs the seal file. A failure is only logged, because an outdated seal merely detects less damage. */
  async #sync(seal: Seal): Promise<void> {
    const { disk, log } = this.#host
    this.#isSyncing = true
    this.#ticks = 0
    try {
      // Use a separate file handle, because `close` may run during the sync.
      const file = disk.openSync(this.#path, 'create')
      await file.datasync().finally(() => file.closeSync())
      if (!this.#synced) await disk.syncDir(dirname(this.#path))
    } catch (error) {
      log.warn({ path: this.#path, error: messageOf(error) }, 'could not sync the seal of the Raft log')
    }
    this.#synced = seal
    this.#isSyncing = false
  }
}

/**
 * @returns undefined if the file is missing or damaged
 * @throws the disk's error
 */
export function readSeal(disk: Disk, path: string): Seal | undefined {
  try {
    const bytes = readFile(disk, path)
    return bytes && decodeSeal(bytes)
  } catch (error) {
    if (errnoOf(error) === 'EIO') return undefined
    throw error
  }
}

/** Encodes `crc:int32 json LF`, which fits one sector. Leftover bytes of a longer seal may follow in the file. */
export function encodeSeal(seal: Seal): Buffer {
  const bytes = Buffer.from(`${' '.repeat(CRC_BYTES)}${JSON.stringify(seal)}\n`)
  bytes.writeUInt32BE(crc32Of(bytes, CRC_BYTES))
  return bytes
}

/** @returns undefined if the bytes are damaged */
export function decodeSeal(bytes: Buffer): Seal | undefined {
  const length = bytes.indexOf(LINE_FEED, CRC_BYTES) + 1
  if (length === 0 || crc32Of(bytes, CRC_BYTES, length) !== bytes.readUInt32BE(0)) return undefined
  const fields = JsonFields.ofBody(bytes.subarray(CRC_BYTES, length), 'seal of the Raft log')
  const [last, end] = [fields.object('last'), fields.object('end')]
  return {
    groupId: fields.text('groupId'),
    node: fields.integer('node'),
    term: fields.integer('term'),
    vote: fields.integer('vote'),
    unsyncedBoot: fields.optionalText('unsyncedBoot'),
    last: { index: last.integer('index'), term: last.integer('term') },
    end: { journal: end.integer('journal'), at: end.integer('at'), crc: end.integer('crc') },
    durable: fields.integer('durable'),
    applied: fields.integer('applied'),
    committedEnd: fields.integer('committedEnd'),
  }
}
