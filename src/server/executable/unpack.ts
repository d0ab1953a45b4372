import {
  closeSync,
  lstatSync,
  mkdirSync,
  openSync,
  readSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { crc32 } from 'node:zlib'

/** The files in the executable. */
export interface Archive {
  /** The paths are relative, with `/`. */
  readonly files: readonly (readonly [path: string, sizeBytes: number, crc: number])[]
  /** The bytes of all files, in their order. */
  readonly content: Buffer
}

/** Small enough to stay in the processor's cache between the read and the checksum. */
const chunk = Buffer.allocUnsafe(128 * 1024)

/**
 * Writes the files that are missing or damaged. Each appears by a rename, so concurrent starts need no lock.
 * Each start reads all files, so they need no sync either.
 * @throws the disk's error; Error if the archive is damaged
 */
export function unpack({ content, files }: Archive, folder: string): void {
  let at = 0
  for (const [name, sizeBytes, crc] of files) {
    const path = `${folder}/${name}`
    at += sizeBytes
    if (isIntact(path, sizeBytes, crc)) continue
    const bytes = content.subarray(at - sizeBytes, at)
    if (crc32(bytes) !== crc) throw new Error(`${name} is damaged in the executable itself`)
    try {
      replace(path, bytes)
    } catch (error) {
      // Windows cannot replace a file that a concurrent start has written and opened
      if (!isIntact(path, sizeBytes, crc)) throw error
    }
  }
}

function isIntact(path: string, sizeBytes: number, crc: number): boolean {
  const stats = lstatSync(path, { throwIfNoEntry: false })
  if (!stats?.isFile() || stats.size !== sizeBytes) return false
  const file = openSync(path, 'r')
  try {
    let found = 0
    for (let count = readSync(file, chunk); count > 0; count = readSync(file, chunk))
      found = crc32(chunk.subarray(0, count), found)
    return found === crc
  } finally {
    closeSync(file)
  }
}

function replace(path: string, bytes: Buffer): void {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
  // not the process id, which containers with a shared volume have in common
  const draft = join(dirname(path), `.${crypto.randomUUID()}`)
  try {
    writeFileSync(draft, bytes, { flag: 'wx', mode: 0o600 })
    renameSync(draft, path)
  } finally {
    rmSync(draft, { force: true })
  }
}
