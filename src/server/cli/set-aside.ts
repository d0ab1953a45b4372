import { resolve } from 'node:path'
import type { SetAsideMessage } from '../../admin/store-tool.ts'
import { withSlashes } from '../../base/host/real/slashes.ts'
import { WornDisk } from '../../base/host/worn/worn-disk.ts'
import type { Disk, File, Host } from '../../base/host.ts'
import { messagesOf } from '../../protocol/batch/batch-messages.ts'
import { decodeMessage } from '../../protocol/message/message-codec.ts'
import { CUT_FOLDER } from '../../store/commit-log/cut-tail.ts'
import { passAll } from '../../store/commit-log/log-gap.ts'
import { LogWalk } from '../../store/commit-log/log-walk.ts'
import type { LogBytes } from '../../store/commit-log/whole-records.ts'
import { EXPIRED_FOLDER } from '../../store/copy/log-truncation.ts'
import { writeAll } from '../../store/files/file-sequence.ts'
import { LOG_FOLDER } from '../../store/files/store-layout.ts'
import { LOG_FOLDERS_FILE } from '../../store/recovery/log-folders.ts'
import { OfflineSegments } from '../../store/segments/offline-segments.ts'
import { MANIFEST_FOLDER, segmentDirIn } from '../../store/segments/segment-files.ts'

/** Digits of the offset in a file `*.restored`. */
const NOTE_BYTES = 20

/**
 * The complete messages that starts and rebuilds have cut off a log, the oldest first.
 * `<store>/ternmq/cut` has a file for each cut, whose name is the offset of its first byte.
 * Messages that were restored are left out.
 */
export function* setAsideMessages(
  { disk, log }: Pick<Host, 'disk' | 'log'>,
  storeDir: string,
): Generator<SetAsideMessage> {
  const [whole, suffix] = [withSlashes(resolve(storeDir)), `/${EXPIRED_FOLDER.path}`]
  if (whole.endsWith(suffix)) yield* sortedAside({ disk, log }, whole.slice(0, -suffix.length))
  const dir = CUT_FOLDER.pathIn(storeDir)
  if (!disk.statSync(dir)) return
  const worn = new WornDisk(disk, log)
  for (const name of disk.listSync(dir).filter((each) => /^\d{20}-\d+$/.test(each))) {
    const path = `${dir}/${name}`
    const file = worn.openSync(path, 'read')
    try {
      yield* unrestoredIn(disk, path, new CutCopy(file, Number(name.split('-')[0])))
    } finally {
      file.closeSync()
    }
  }
}

function* unrestoredIn(disk: Disk, path: string, copy: CutCopy): Generator<SetAsideMessage> {
  const restoredEnd = restoredIn(disk, path)
  // the note can point into a batch, so the walk cannot begin there
  const walk = new LogWalk(copy, copy.begin, passAll(copy.fileBytes))
  while (walk.next()) {
    const { end, record } = walk
    const lastAt = record.physicalOffset + record.count - 1
    for (const bytes of end > restoredEnd ? messagesOf(record) : []) {
      const message = decodeMessage(bytes, 0)
      const at = message.commitLogOffset
      if (at >= restoredEnd)
        yield { message, restored: () => noteRestored(disk, path, at < lastAt ? at + 1 : end) }
    }
  }
}

/** See `StoreTool.segmentsAside`. */
export function segmentsAside(disk: Disk, storeDir: string): string | undefined {
  const dir = EXPIRED_FOLDER.pathIn(storeDir)
  return disk.listSync(MANIFEST_FOLDER.pathIn(dir)).length > 0 ? dir : undefined
}

/** @throws MqError storeUnreadable if their manifest is lost */
function* sortedAside(
  { disk, log }: Pick<Host, 'disk' | 'log'>,
  storeDir: string,
): Generator<SetAsideMessage> {
  const rootDir = EXPIRED_FOLDER.pathIn(storeDir)
  const commitLogDir = LOG_FOLDER.pathIn(rootDir)
  // segments on another file system stay there: see `setSegmentsAside`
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
    // the segments of another rebuild get another note
    const path = `${rootDir}/${segments.all[0]?.name}`
    for (const record of segments.messages(restoredIn(disk, path))) {
      const { at, buffer, physicalOffset } = record
      const restored = (): void => noteRestored(disk, path, physicalOffset + 1)
      yield { message: decodeMessage(buffer, at), isCommitted: !segments.isUndecided(record), restored }
    }
  } finally {
    segments.close()
  }
}

/** Bytes that were cut off a log, at their former offsets. */
class CutCopy implements LogBytes {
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

/** Offset of the log up to which the messages of a copy were restored. */
function restoredIn(disk: Disk, path: string): number {
  const note = `${path}.restored`
  if (!disk.statSync(note)) return 0
  const file = disk.openSync(note, 'read')
  try {
    const text = Buffer.alloc(NOTE_BYTES)
    const bytes = file.readSync(text, 0)
    return Number(text.toString('latin1', 0, bytes)) || 0
  } finally {
    file.closeSync()
  }
}

function noteRestored(disk: Disk, path: string, end: number): void {
  const file = disk.openSync(`${path}.restored`, 'create')
  try {
    writeAll(file, Buffer.from(String(end).padStart(NOTE_BYTES, '0')), 0)
  } finally {
    file.closeSync()
  }
}
