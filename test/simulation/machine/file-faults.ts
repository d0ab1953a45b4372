import { readFile, writeWhole } from '#ternmq/base/atomic-file.ts'
import type { FaultyDisk } from '#ternmq/base/host/simulated/faulty-disk.ts'
import { PAGE_BYTES } from '#ternmq/base/host/simulated/page-image.ts'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { lengthOfData } from '#ternmq/base/host/zero-tail.ts'
import type { Disk, Random } from '#ternmq/base/host.ts'
import { STORE } from '../declared-files.ts'

export const FILE_FAULTS = ['flipped', 'zeroed', 'truncated', 'deleted', 'old'] as const

export type FileFault = (typeof FILE_FAULTS)[number]

/** One fault of one file. */
export interface Damage {
  /** Below the store. */
  readonly path: string
  readonly fault: FileFault
  /** The first byte that is changed or missing. */
  readonly at: number
  /** What the file has afterwards. Undefined if it is deleted. */
  readonly content: Buffer | undefined
}

/** The sorted paths of all files below the store. */
export function pathsIn(disk: Disk, folder = ''): string[] {
  return disk
    .listSync(STORE + folder)
    .sort()
    .map((name) => folder + name)
    .flatMap((path) => (disk.statSync(STORE + path)?.isDirectory ? pathsIn(disk, `${path}/`) : path))
}

export function contentOf(disk: Disk, path: string): Buffer | undefined {
  return readFile(disk, STORE + path)
}

/**
 * Chooses the place of a fault. It is a byte other than zero, because the unused parts of files are zeros.
 * @param disks `earlier` has the old copies
 * @returns undefined if the fault cannot change this file
 */
export function planDamage(
  { disk, earlier }: { readonly disk: Disk; readonly earlier: readonly Disk[] },
  { fault, path }: Pick<Damage, 'fault' | 'path'>,
  random: Random,
): Damage | undefined {
  if (fault === 'deleted') return { path, fault, at: 0, content: undefined }
  const content = contentOf(disk, path)
  if (!content) return undefined
  if (fault === 'old') {
    const copies = earlier
      .flatMap((each) => contentOf(each, path) ?? [])
      .filter((old) => !old.equals(content))
    const old = copies[randomBelow(random, copies.length)]
    return old && { path, fault, at: firstDifference(old, content), content: old }
  }
  const usedBytes = usedBytesOf(content)
  const cut = (at: number): Damage => ({ path, fault, at, content: content.subarray(0, at) })
  if (usedBytes === 0) return fault === 'truncated' && content.length > 0 ? cut(0) : undefined
  let at = randomBelow(random, usedBytes)
  while (content[at] === 0) at++
  if (fault === 'truncated') return cut(at)
  if (fault === 'flipped') content.writeUInt8(content.readUInt8(at) ^ (1 << randomBelow(random, 8)), at)
  else {
    at -= at % PAGE_BYTES
    content.fill(0, at, Math.min(at + PAGE_BYTES, content.length))
  }
  return { path, fault, at, content }
}

/** Changes the file on the device too. Only `flipped` and `zeroed` may hit the disk of a running process. */
export function inflict(disk: FaultyDisk, { at, content, fault, path }: Damage): void {
  const whole = STORE + path
  if (!content) {
    disk.unlinkSync(whole)
    disk.syncDirSync(whole.slice(0, whole.lastIndexOf('/')))
  } else if (fault === 'flipped' || fault === 'zeroed') {
    const page = contentOf(disk, path)?.subarray(at, at + PAGE_BYTES) ?? Buffer.alloc(0)
    for (const [index, byte] of page.entries()) {
      const xor = byte ^ content.readUInt8(at + index)
      if (xor !== 0) disk.corrupt(whole, at + index, xor)
    }
  } else {
    const file = disk.openSync(whole, 'write')
    file.truncateSync(content.length)
    if (fault === 'old') writeWhole(file, content)
    file.datasyncSync()
    file.closeSync()
  }
}

/** The length without the zeros at the end. */
export function usedBytesOf(content: Buffer): number {
  for (let at = content.length - (content.length % PAGE_BYTES); at >= 0; at -= PAGE_BYTES) {
    const length = lengthOfData(content.subarray(at, at + PAGE_BYTES))
    if (length > 0) return at + length
  }
  return 0
}

export function firstDifference(one: Buffer, other: Buffer): number {
  const at = one.findIndex((byte, index) => byte !== other[index])
  return at < 0 ? one.length : at
}
