import { resolve } from 'node:path'
import type { SetAsideMessage } from '../../admin/store-tool.ts'
import { withSlashes } from '../../base/host/real/slashes.ts'
import { LossTolerantDisk } from '../../base/host/worn/loss-tolerant-disk.ts'
import type { Disk, File, Host } from '../../base/host.ts'
import { messagesOf } from '../../protocol/batch/batch-messages.ts'
import { decodeMessage } from '../../protocol/message/message-codec.ts'
import { CUT_FOLDER } from '../../store/commit-log/cut-tail.ts'
import { skipAllGaps } from '../../store/commit-log/log-gap.ts'
import { LogWalk } from '../../store/commit-log/log-walk.ts'
import type { LogBytes } from '../../store/commit-log/whole-records.ts'
import { EXPIRED_FOLDER } from '../../store/copy/log-truncation.ts'
import { writeAll } from '../../store/files/file-sequence.ts'
import { LOG_FOLDER } from '../../store/files/store-layout.ts'
import { LOG_FOLDERS_FILE } from '../../store/recovery/log-folders.ts'
import { OfflineSegments } from '../../store/segments/offline-segments.ts'
import { MANIFEST_FOLDER, segmentDirIn } from '../../store/segments/segment-files.ts'

/** The number of digits of the offset in a `*.restored` progress file. */
const PROGRESS_FILE_BYTES = 20

/**
 * Yields the intact messages that recovery or a rebuild has cut off the log, oldest first, except those already
 * restored. `<store>/ternmq/cut` has one file per cut, named after its first offset.
 */
export function* setAsideMessages(
  { disk, log }: Pick<Host, 'disk' | 'log'>,
  storeDir: string,
): Generator<SetAsideMessage> {
  const [whole, suffix] = [withSlashes(resolve(storeDir)), `/${EXPIRED_FOLDER.path}`]
  if (whole.endsWith(suffix)) yield* setAsideSegmentMessages({ disk, log }, whole.slice(0, -suffix.length))
  const dir = CUT_FOLDER.pathIn(storeDir)
  if (!disk.statSync(dir)) return
  const worn = new LossTolerantDisk(disk, log)
  for (const name of disk.listSync(dir).filter((each) => /^\d{20}-\d+$/.test(each))) {
    const path = `${dir}/${name}`
    const file = worn.openSync(path, 'read')
    try {
      yield* unrestoredMessagesIn(disk, path, new CutLogFile(file, Number(name.split('-')[0])))
    } finally {
      file.closeSync()
    }
  }
}

function* unrestoredMessagesIn(disk: Disk, path: string, copy: CutLogFile): Generator<SetAsideMessage> {
  const restoredEnd = readRestoreProgress(disk, path)
  // Scan from the beginning, because the saved progress offset can point into a batch.
  const walk = new LogWalk(copy, copy.begin, skipAllGaps(copy.fileBytes))
  while (walk.next()) {
    const { end, record } = walk
    const lastAt = record.physicalOffset + record.count - 1
    for (const bytes of end > restoredEnd ? messagesOf(record) : []) {
      const message = decodeMessage(bytes, 0)
      const at = message.commitLogOffset
      if (at >= restoredEnd)
        yield { message, markRestored: () => saveRestoreProgress(disk, path, at < lastAt ? at + 1 : end) }
    }
  }
}

/** Returns the folder of the segments that a rebuild has moved out of the store, or undefined if there are none. */
export function segmentsAside(disk: Disk, storeDir: string): string | undefined {
  const dir = EXPIRED_FOLDER.pathIn(storeDir)
  return disk.listSync(MANIFEST_FOLDER.pathIn(dir)).length > 0 ? dir : undefined
}

/**
 * Yields the unrestored messages of segments that were set aside.
 * @throws MqError storeUnreadable if their manifest is lost
 */
function* setAsideSegmentMessages(
  { disk, log }: Pick<Host, 'disk' | 'log'>,
  storeDir: string,
): Generator<SetAsideMessage> {
  const rootDir = EXPIRED_FOLDER.pathIn(storeDir)
  const commitLogDir = LOG_FOLDER.pathIn(rootDir)
  // Search all log folders, because segments that are set aside stay on their own file system.
  const logDirs = LOG_FOLDERS_FILE.in(disk, storeDir).read() ?? [{ dir: LOG_FOLDER.pathIn(storeDir) }]
  const pathOf = (name: string): string =>
    logDirs.map(({ dir }) => `${dir}/expired/${name}`).find((path) => disk.statSync(path)) ??
    `${segmentDirIn(commitLogDir)}/${name}`
  const segments = new OfflineSegments(disk, { rootDir, commitLogDir }, { pathOf })
  try {
    const [missing] = [
      ...segments.unreadable.keys(),
      ...segments.all.flatMap(({ name }) => (disk.statSync(pathOf(name)) ? [] : name)),
    ]
    if (missing !== undefined)
      log.warn({ path: pathOf(missing) }, 'a segment is damaged or missing; its messages are left out')
    // Name the progress file after the first segment, so that each rebuild's segments get their own.
    const path = `${rootDir}/${segments.all[0]?.name}`
    for (const record of segments.messages(readRestoreProgress(disk, path))) {
      const { at, buffer, physicalOffset } = record
      const restored = (): void => saveRestoreProgress(disk, path, physicalOffset + 1)
      yield {
        message: decodeMessage(buffer, at),
        isCommitted: !segments.isUndecided(record),
        markRestored: restored,
      }
    }
  } finally {
    segments.close()
  }
}

/** Reads a file of bytes that were cut off the log, addressed by their former log offsets. */
class CutLogFile implements LogBytes {
  readonly begin: number
  readonly fileBytes: number
  readonly #file: File

  constructor(file: File, begin: number) {
    this.#file = file
    this.begin = begin
    this.fileBytes = begin + file.sizeSync()
  }

  startOf(): number {
    return 0
  }

  has(offset: number): boolean {
    return offset >= this.begin && offset < this.fileBytes
  }

  readSync(target: Buffer, offset: number): number {
    return this.#file.readSync(target, offset - this.begin)
  }
}

/** Returns the log offset up to which a set-aside file's messages have been restored. */
function readRestoreProgress(disk: Disk, path: string): number {
  const note = `${path}.restored`
  if (!disk.statSync(note)) return 0
  const file = disk.openSync(note, 'read')
  try {
    const text = Buffer.alloc(PROGRESS_FILE_BYTES)
    const bytes = file.readSync(text, 0)
    return Number(text.toString('latin1', 0, bytes)) || 0
  } finally {
    file.closeSync()
  }
}

function saveRestoreProgress(disk: Disk, path: string, end: number): void {
  const file = disk.openSync(`${path}.restored`, 'create')
  try {
    writeAll(file, Buffer.from(String(end).padStart(PROGRESS_FILE_BYTES, '0')), 0)
  } finally {
    file.closeSync()
  }
}
