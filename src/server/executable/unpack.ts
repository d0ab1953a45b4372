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

/** The program files embedded in the single executable. */
export interface Archive {
  /** The file list. Paths are relative and use `/`. */
  readonly files: readonly (readonly [path: string, sizeBytes: number, crc: number])[]
  /** The contents of all files, concatenated in list order. */
  readonly content: Buffer
}

/** A read buffer small enough to stay in the CPU cache until its checksum is computed. */
const chunk = Buffer.allocUnsafe(128 * 1024)

/**
 * Writes the files that are missing or damaged. Atomic renames let concurrent starts work without a lock. No fsync is
 * needed, because each start verifies all files.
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
      replaceFileAtomically(path, bytes)
    } catch (error) {
      // Accept an intact file, because Windows cannot replace one that a concurrent start has written and opened.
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

function replaceFileAtomically(path: string, bytes: Buffer): void {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
  // The name is random, because containers that share a volume can have the same process id.
  const draft = join(dirname(path), `.${crypto.randomUUID()}`)
  try {
    writeFileSync(draft, bytes, { flag: 'wx', mode: 0o600 })
    renameSync(draft, path)
  } finally {
    rmSync(draft, { force: true })
  }
}
