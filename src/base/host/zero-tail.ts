import fs from 'node:fs'

/** Bytes per read: small enough for the CPU cache. */
const PART_BYTES = 256 * 1024

/** Alignment of reads that bypass the page cache: the largest block size of common devices and file systems. */
export const BLOCK_BYTES = 4096

/** The part of the WebAssembly API that is used here. TypeScript declares it only in its DOM library. */
declare const WebAssembly: {
  readonly Memory: new (pages: { initial: number; maximum: number }) => { readonly buffer: ArrayBuffer }
}
const WASM_PAGE_BYTES = 65_536

/** Length of the bytes without trailing zeros. */
export function lengthOfData(bytes: Buffer): number {
  if (bytes.compare(zeros, 0, bytes.length) === 0) return 0
  let length = bytes.length
  while (bytes[length - 1] === 0) length--
  return length
}

/**
 * Offset after the last non-zero byte of a file at or after `position`; `position` if there is
 * none. Bypasses the page cache if the file system allows it, because reading a sparse gigabyte
 * would fill the cache with zeros. The result then is the end of the data on the device, which
 * after a failed datasync may be before that in the page cache.
 */
export function dataEndOf(path: string, position: number): number {
  return dataEndByDirectRead(path, position) ?? dataEndThroughCache(path, position)
}

/**
 * Like `dataEndOf`, with direct reads only.
 * @returns undefined if the file system does not support them
 */
export function dataEndByDirectRead(path: string, position: number): number | undefined {
  const { O_RDONLY, O_DIRECT } = fs.constants
  // O_DIRECT is not available on every system
  if (O_DIRECT === undefined) return undefined
  let handle: number | undefined
  try {
    handle = fs.openSync(path, O_RDONLY | O_DIRECT)
    return lastDataEnd(handle, position, prefaulted(alignedBuffer(), PART_BYTES))
  } catch {
    // Direct reads are unsupported (mostly EINVAL). Reads through the page cache report errors of the file itself.
    return undefined
  } finally {
    if (handle !== undefined) fs.closeSync(handle)
  }
}

/** Like `dataEndOf`, on every file system: the end of the data in the page cache. */
export function dataEndThroughCache(path: string, position: number): number {
  const handle = fs.openSync(path, fs.constants.O_RDONLY)
  try {
    return lastDataEnd(handle, position, Buffer.allocUnsafeSlow(PART_BYTES))
  } finally {
    fs.closeSync(handle)
  }
}

function lastDataEnd(handle: number, position: number, buffer: Buffer): number {
  const { size } = fs.fstatSync(handle)
  let end = position
  for (let at = position - (position % BLOCK_BYTES); at < size; ) {
    const count = fs.readSync(handle, buffer, 0, buffer.length, at)
    if (count === 0) break
    const length = lengthOfData(buffer.subarray(0, count))
    if (length > 0) end = Math.max(end, at + length)
    at += count
  }
  return end
}

/**
 * Returns a buffer aligned to a block, as direct reads require. WebAssembly memory always starts at
 * a page boundary.
 */
export function alignedBuffer(): Buffer {
  const pages = PART_BYTES / WASM_PAGE_BYTES
  return Buffer.from(new WebAssembly.Memory({ initial: pages, maximum: pages }).buffer)
}

/** Zeroes and returns a buffer's start, to page it in. Otherwise btrfs serves a direct read from the cache. */
export function prefaulted(buffer: Buffer, bytes: number): Buffer {
  return buffer.subarray(0, bytes).fill(0)
}

const zeros = Buffer.alloc(PART_BYTES)
