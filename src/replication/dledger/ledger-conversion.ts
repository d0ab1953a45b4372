import { MqError } from '../../base/errors.ts'
import type { Disk, File } from '../../base/host.ts'
import { int64At } from '../../protocol/bytes/big-endian.ts'
import { encodeMessage, type MessageExt } from '../../protocol/message/message-codec.ts'
import { RecordMagic } from '../../protocol/message/record-draft.ts'
import { SystemTopic } from '../../protocol/model/names.ts'
import { CQ_ENTRY_BYTES } from '../../store/consume-queue/queue-entry.ts'
import { filesIn, hasFiles } from '../../store/files/file-folders.ts'
import { writeAll } from '../../store/files/file-sequence.ts'
import { type LedgerEnd, readLedgerFile } from './ledger-file.ts'
import { ledgerFolders } from './ledger-store.ts'

const COPY_BYTES = 1024 * 1024

/** The folders of a DLedger store. */
export interface LedgerFolders {
  readonly rootDir: string
  readonly ledgerLog: string
  /** Commit log folders from before DLedger was enabled. They may be missing. */
  readonly plainLogs: readonly string[]
}

/**
 * The folder with the DLedger log.
 * @throws MqError storeUnreadable unless there is exactly one
 */
export function ledgerLogOf(disk: Disk, rootDir: string, given: string | undefined): string {
  const dirs = given === undefined ? ledgerFolders(disk, rootDir).map((dir) => `${dir}/data`) : [given]
  const [only, ...others] = dirs.filter((dir) => hasFiles(disk, dir))
  if (only !== undefined && others.length === 0) return only
  throw new MqError(
    'storeUnreadable',
    only === undefined
      ? `there is no DLedger log in ${given ?? `${rootDir}/dledger-*/data`}: give the folder of storePathRootDir, and --dledger-log if the broker has storePathDLedgerCommitLog`
      : `${rootDir} has several DLedger logs: choose one of ${[only, ...others].join(', ')} with --dledger-log`,
  )
}

/**
 * Converts a DLedger store to the single-broker format. Messages keep their queue offsets, so the progress of groups,
 * delays, timers and transactions stays correct. Each log file keeps its name and its messages. Queues and key index
 * must be rebuilt afterwards.
 */
export class LedgerConversion {
  readonly #disk: Disk
  readonly #folders: LedgerFolders
  readonly #target: string
  /** Maps old to new log offsets of half messages, until the record that ends their transaction is converted. */
  readonly #halfMessageOffsets = new Map<number, number>()

  constructor(disk: Disk, place: LedgerFolders, target: string) {
    this.#disk = disk
    this.#folders = place
    this.#target = target
  }

  /**
   * Runs the conversion. Returns the offset of an incomplete last entry, if there is one.
   * @throws MqError storeUnreadable when the log is damaged before its end; the disk's error
   */
  run(): number | undefined {
    const disk = this.#disk
    const { plainLogs, rootDir } = this.#folders
    const logDir = `${this.#target}/commitlog`
    disk.mkdirSync(logDir)
    for (const dir of plainLogs)
      for (const name of filesIn(disk, dir)) this.#copyFile(`${dir}/${name}`, `${logDir}/${name}`)
    const tornAt = this.#convertLog(logDir)
    disk.syncDirSync(logDir)
    this.#copyTree(`${rootDir}/config`, `${this.#target}/config`)
    this.#copyOldQueues()
    return tornAt
  }

  /**
   * Copies the queues that have no message in DLedger's log. If all their messages have expired, only these files have
   * the next queue offset. Other queues are not copied, because they point to old log positions.
   */
  #copyOldQueues(): void {
    const disk = this.#disk
    const { ledgerLog, rootDir } = this.#folders
    const ledgerBegin = Number(filesIn(disk, ledgerLog)[0])
    for (const topic of foldersIn(disk, `${rootDir}/consumequeue`))
      for (const queueId of foldersIn(disk, `${rootDir}/consumequeue/${topic}`)) {
        const queue = `consumequeue/${topic}/${queueId}`
        if (lastPosition(disk, `${rootDir}/${queue}`) < ledgerBegin)
          this.#copyTree(`${rootDir}/${queue}`, `${this.#target}/${queue}`)
      }
  }

  #convertLog(logDir: string): number | undefined {
    const disk = this.#disk
    const { ledgerLog } = this.#folders
    // Skip empty files, which RocketMQ may have created in advance.
    const names = filesIn(disk, ledgerLog).filter((name) => disk.dataEndSync(`${ledgerLog}/${name}`, 0) > 0)
    for (const name of names) {
      const path = `${ledgerLog}/${name}`
      const { at, kind } = this.#convertFile(name, `${logDir}/${name}`)
      if (kind === 'blank') continue
      if (name !== names.at(-1) || !this.#isLastEntry(path, at)) throw damagedLogError(path, at)
      if (kind === 'damage') return Number(name) + at
    }
    return undefined
  }

  /** Whether nothing follows the entry at this position, as after a crash during its write. */
  #isLastEntry(path: string, at: number): boolean {
    const head = bytesAt(this.#disk, path, at)
    const end = at + Math.max(head.readInt32BE(4), head.length)
    return end <= (this.#disk.statSync(path)?.sizeBytes ?? 0) && this.#disk.dataEndSync(path, at) <= end
  }

  #convertFile(name: string, to: string): LedgerEnd {
    const begin = Number(name)
    return this.#write(`${this.#folders.ledgerLog}/${name}`, to, (source, file) => {
      let at = 0
      const end = readLedgerFile(source, begin, (message) => {
        const record = this.#encodeRecordAt(begin + at, message)
        writeAll(file, record, at)
        at += record.length
      })
      if (end.kind === 'blank') writeAll(file, blankOf(source.sizeSync() - at), at)
      return end
    })
  }

  #encodeRecordAt(commitLogOffset: number, message: MessageExt): Buffer {
    const half = message.preparedTransactionOffset
    const preparedTransactionOffset = this.#halfMessageOffsets.get(half) ?? half
    this.#halfMessageOffsets.delete(half)
    if (message.topic === SystemTopic.TRANS_HALF)
      this.#halfMessageOffsets.set(message.commitLogOffset, commitLogOffset)
    return encodeMessage({ ...message, commitLogOffset, preparedTransactionOffset })
  }

  #copyTree(from: string, to: string): void {
    const stat = this.#disk.statSync(from)
    if (stat?.isDirectory) {
      this.#disk.mkdirSync(to)
      for (const name of this.#disk.listSync(from)) this.#copyTree(`${from}/${name}`, `${to}/${name}`)
      this.#disk.syncDirSync(to)
    } else if (stat) this.#copyFile(from, to)
  }

  #copyFile(from: string, to: string): void {
    const end = this.#disk.dataEndSync(from, 0)
    const buffer = Buffer.allocUnsafe(Math.min(COPY_BYTES, end))
    this.#write(from, to, (source, file) => {
      for (let at = 0; at < end; at += buffer.length)
        writeAll(file, buffer.subarray(0, source.readSync(buffer, at)), at)
    })
  }

  /** Creates `to` with the size of `from`, fills it and syncs it. */
  #write<Result>(from: string, to: string, fill: (source: File, file: File) => Result): Result {
    const source = this.#disk.openSync(from, 'read')
    try {
      const file = this.#disk.openSync(to, 'create')
      try {
        file.truncateSync(source.sizeSync())
        const result = fill(source, file)
        file.datasyncSync()
        return result
      } finally {
        file.closeSync()
      }
    } finally {
      source.closeSync()
    }
  }
}

function foldersIn(disk: Disk, dir: string): string[] {
  return disk.listSync(dir).filter((name) => disk.statSync(`${dir}/${name}`)?.isDirectory)
}

/** Position in the log of the last message of a queue. Infinity if it has none. */
function lastPosition(disk: Disk, queueDir: string): number {
  for (const name of filesIn(disk, queueDir).reverse()) {
    const path = `${queueDir}/${name}`
    const count = Math.ceil(disk.dataEndSync(path, 0) / CQ_ENTRY_BYTES)
    if (count > 0) return int64At(bytesAt(disk, path, (count - 1) * CQ_ENTRY_BYTES), 0)
  }
  return Number.POSITIVE_INFINITY
}

/** Reads eight bytes of a file. */
function bytesAt(disk: Disk, path: string, at: number): Buffer {
  const bytes = Buffer.alloc(8)
  const file = disk.openSync(path, 'read')
  try {
    file.readSync(bytes, at)
    return bytes
  } finally {
    file.closeSync()
  }
}

/** The end-of-file marker (blank record) that pads the remaining `bytes` of a commit log file. */
function blankOf(bytes: number): Buffer {
  const blank = Buffer.alloc(8)
  blank.writeInt32BE(bytes, 0)
  blank.writeInt32BE(RecordMagic.BLANK, 4)
  return blank
}

function damagedLogError(path: string, at: number): MqError {
  return new MqError(
    'storeUnreadable',
    `${path} is damaged at byte ${at}, and more of the log follows: convert the store of another member of the group`,
  )
}
