import type { SetAsideMessage } from '../../admin/store-tool.ts'
import { WornDisk } from '../../base/host/worn/worn-disk.ts'
import type { Disk, File, Host } from '../../base/host.ts'
import { messagesOf } from '../../protocol/batch/batch-messages.ts'
import { decodeMessage } from '../../protocol/message/message-codec.ts'
import { CUT_FOLDER } from '../../store/commit-log/cut-tail.ts'
import { passAll } from '../../store/commit-log/log-gap.ts'
import { LogWalk } from '../../store/commit-log/log-walk.ts'
import type { LogBytes } from '../../store/commit-log/whole-records.ts'
import { writeAll } from '../../store/files/file-sequence.ts'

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
  const dir = CUT_FOLDER.pathIn(storeDir)
  if (!disk.statSync(dir)) return
  const worn = new WornDisk(disk, log)
  for (const name of disk.listSync(dir).filter((each) => /^\d{20}-\d+$/.test(each))) {
    const path = `${dir}/${name}`
    const file = worn.openSync(path, 'read')
    try {
      const copy = new CutCopy(file, Number(name.split('-')[0]))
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
    } finally {
      file.closeSync()
    }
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
