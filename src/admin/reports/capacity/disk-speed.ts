import { type File, type Host, PAGE_BYTES } from '../../../base/host.ts'
import type { DiskSpeed } from './machine.ts'

const BLOCK_BYTES = 1024 ** 2

/** Blocks that the disk test writes between two syncs. Without syncs, it would measure the page cache. */
const BLOCKS_PER_SYNC = 16

/** Measures disk speed by writing a file: large blocks for two thirds of the time, then single pages. */
export async function measureDisk(
  { clock, disk, random }: Pick<Host, 'clock' | 'disk' | 'random'>,
  path: string,
  { bytesMax, ms }: { readonly ms: number; readonly bytesMax: number },
): Promise<DiskSpeed> {
  const block = random.bytes(BLOCK_BYTES)
  const file = disk.openSync(path, 'create')
  let end = 0
  /** Appends and syncs until the time or size limit is reached. Returns the bytes per second. */
  const append = async (part: Buffer, count: number, lastsMs: number, endMax: number): Promise<number> => {
    const [from, beganMs] = [end, clock.monoMs()]
    do end = await appendAndSync(file, { part, count, end })
    while (clock.monoMs() - beganMs < lastsMs && end < endMax)
    return ((end - from) * 1000) / (clock.monoMs() - beganMs)
  }
  try {
    const writeBytesPerS = await append(block, BLOCKS_PER_SYNC, (ms * 2) / 3, bytesMax * 0.75)
    const syncsPerS = (await append(block.subarray(0, PAGE_BYTES), 1, ms / 3, bytesMax)) / PAGE_BYTES
    return { writeBytesPerS, syncsPerS }
  } finally {
    file.closeSync()
  }
}

/** Appends blocks to the test file and syncs it. Returns the new file size. */
async function appendAndSync(
  file: File,
  { count, end, part }: { readonly part: Buffer; readonly count: number; readonly end: number },
): Promise<number> {
  let at = end
  for (let i = 0; i < count; i++) at += file.writeSync([part], at)
  await file.datasync(true)
  return at
}
