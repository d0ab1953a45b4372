import type { Disk } from '../../host.ts'
import { syncFile, writeText } from '../disk-text.ts'
import { FaultyDisk, type FaultyDiskOptions } from '../simulated/faulty-disk.ts'
import { VirtualClock } from '../simulated/virtual-clock.ts'

/** Creates a disk that contains only the directory `/d`, durably. */
export function emptyDisk(options: Partial<FaultyDiskOptions> = {}): FaultyDisk {
  const disk = new FaultyDisk({ clock: new VirtualClock(0), ...options })
  disk.mkdirSync('/d')
  disk.syncDirSync('/')
  return disk
}

/** Writes `text` to a file and makes content and name durable. */
export function putDurably(disk: Disk, path: string, text: string): void {
  writeText(disk, path, text)
  syncFile(disk, path)
  disk.syncDirSync('/d')
}
