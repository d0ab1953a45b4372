import assert from 'node:assert/strict'
import { mkdirSync, readdirSync, readFileSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync, gzipSync } from 'node:zlib'

const BLOCK_BYTES = 512

/** Offsets and lengths of the fields used in a ustar header. */
const NAME = { at: 0, bytes: 100 }
const MODE = { at: 100, bytes: 8 }
const OWNER = { at: 108, bytes: 8 }
const GROUP = { at: 116, bytes: 8 }
const SIZE = { at: 124, bytes: 12 }
const MODIFIED = { at: 136, bytes: 12 }
const CHECKSUM = { at: 148, bytes: 8 }
const TYPE = { at: 156, bytes: 1 }
const MAGIC = { at: 257, bytes: 8 }

interface Field {
  readonly at: number
  readonly bytes: number
}

/** Packs a store directory as tar.gz, without names of this machine's users. */
export function packStore(dir: string): Buffer {
  const blocks: Buffer[] = []
  for (const path of readdirSync(dir, { recursive: true, encoding: 'utf8' }).sort()) {
    // the lock of a killed process has a socket, and names this machine
    if (path.includes('lock-owner')) continue
    const stats = statSync(join(dir, path))
    const isFolder = stats.isDirectory()
    const content = isFolder ? Buffer.alloc(0) : readFileSync(join(dir, path))
    blocks.push(headerOf(isFolder ? `${path}/` : path, { content, isFolder, modifiedMs: stats.mtimeMs }))
    blocks.push(content, Buffer.alloc(-content.length & (BLOCK_BYTES - 1)))
  }
  return gzipSync(Buffer.concat([...blocks, Buffer.alloc(2 * BLOCK_BYTES)]), { level: 9 })
}

/**
 * Unpacks a packed store into a folder. Restores the times of its files, because retention depends
 * on them.
 */
export function unpackStore(archive: Buffer, dir: string): void {
  const tar = gunzipSync(archive)
  mkdirSync(dir, { recursive: true })
  for (let at = 0; tar[at] !== 0; ) {
    const header = tar.subarray(at, at + BLOCK_BYTES)
    const path = join(dir, textOf(header, NAME))
    const bytes = Number.parseInt(textOf(header, SIZE), 8)
    at += BLOCK_BYTES
    if (textOf(header, TYPE) === '5') mkdirSync(path)
    else {
      writeFileSync(path, tar.subarray(at, at + bytes))
      const modifiedSec = Number.parseInt(textOf(header, MODIFIED), 8)
      utimesSync(path, modifiedSec, modifiedSec)
    }
    at += Math.ceil(bytes / BLOCK_BYTES) * BLOCK_BYTES
  }
}

function headerOf(
  name: string,
  { content, isFolder, modifiedMs }: { content: Buffer; isFolder: boolean; modifiedMs: number },
): Buffer {
  assert(Buffer.byteLength(name) <= NAME.bytes, `${name} is too long for an archive`)
  const header = Buffer.alloc(BLOCK_BYTES)
  const put = ({ at, bytes }: Field, text: string): void => void header.write(text, at, bytes, 'latin1')
  const octal = (field: Field, value: number): void =>
    put(field, value.toString(8).padStart(field.bytes - 1, '0'))
  header.write(name, NAME.at, 'utf8')
  octal(MODE, isFolder ? 0o700 : 0o600)
  octal(OWNER, 0)
  octal(GROUP, 0)
  octal(SIZE, content.length)
  octal(MODIFIED, Math.floor(modifiedMs / 1000))
  put(TYPE, isFolder ? '5' : '0')
  put(MAGIC, 'ustar\u000000')
  // the checksum is computed with spaces in its own field
  put(CHECKSUM, ' '.repeat(CHECKSUM.bytes))
  const sum = header.reduce((total, byte) => total + byte, 0)
  put(CHECKSUM, `${sum.toString(8).padStart(6, '0')}\u0000 `)
  return header
}

function textOf(header: Buffer, { at, bytes }: Field): string {
  return header.toString('utf8', at, at + bytes).replace(/\0.*$/s, '')
}
