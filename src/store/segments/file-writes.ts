import type { Disk, File } from '../../base/host.ts'
import { writeAll } from '../files/file-sequence.ts'

export async function writeFully(file: File, content: Buffer, at: number): Promise<void> {
  for (let done = 0; done < content.length; ) done += await file.write([content.subarray(done)], at + done)
}

/** Writes the start of a file in place, and syncs its content. */
export async function overwrite(disk: Disk, path: string, content: Buffer): Promise<void> {
  const file = disk.openSync(path, 'create')
  try {
    await writeFully(file, content, 0)
    await file.datasync()
  } finally {
    file.closeSync()
  }
}

export function overwriteSync(disk: Disk, path: string, content: Buffer): void {
  const file = disk.openSync(path, 'create')
  try {
    writeAll(file, content, 0)
    file.datasyncSync()
  } finally {
    file.closeSync()
  }
}
