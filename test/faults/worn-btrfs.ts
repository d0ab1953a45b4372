import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { closeSync, fstatSync, ftruncateSync, mkdirSync, openSync, readSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import type { Lab } from './lab.ts'

const DEVICE_BYTES = 256 * 1024 * 1024
const PAGE_BYTES = 4096
const READ_BYTES = 1024 * 1024

/** Selects pages of a file by their offset. Default: all. */
export type Pages = (position: number) => boolean

/**
 * A btrfs whose device can lose pages. The test changes their bytes on the device. As btrfs has
 * checksums, all further reads of these pages fail with EIO, with and without the page cache.
 * Removed at the end of the run.
 */
export class WornBtrfs {
  /** Mount point. */
  readonly dir: string
  readonly #image: string

  constructor(lab: Lab) {
    const folder = lab.newDir('worn')
    this.dir = join(folder, 'mounted')
    this.#image = join(folder, 'image')
    mkdirSync(this.dir)
    const image = openSync(this.#image, 'w')
    ftruncateSync(image, DEVICE_BYTES)
    closeSync(image)
    run('mkfs.btrfs', ['-q', '-d', 'single', '-m', 'single', this.#image])
    run('mount', ['-o', 'loop,noatime', this.#image, this.dir])
    lab.cleanup.after(() => void run('umount', [this.dir]))
  }

  /**
   * Makes pages of these files unreadable, except those that have only zeros. No process may write
   * to the files at the same time.
   * @returns a function that makes them readable again
   */
  lose(paths: readonly string[], isWanted: Pages = () => true): () => void {
    run('sync', ['-f', this.dir])
    const wanted = new Set<string>()
    for (const path of paths)
      eachPage(path, (page, position) => isWanted(position) && wanted.add(digestOf(page)))
    const found: { readonly position: number; readonly byte: number }[] = []
    eachPage(this.#image, (page, position) => {
      if (wanted.has(digestOf(page))) found.push({ position, byte: page.readUInt8(0) })
    })
    if (found.length === 0) throw new Error(`the device has no page of ${paths.join(', ')}`)
    this.#change(found.map(({ position, byte }) => ({ position, byte: byte ^ 0xff })))
    for (const path of paths) run('dd', [`if=${path}`, 'iflag=nocache', 'count=0', 'status=none'])
    return () => this.#change(found)
  }

  #change(bytes: readonly { readonly position: number; readonly byte: number }[]): void {
    const image = openSync(this.#image, 'r+')
    for (const { byte, position } of bytes) writeSync(image, Buffer.from([byte]), 0, 1, position)
    closeSync(image)
  }
}

/**
 * Calls a function for each page of a file that does not only have zeros. The buffer is reused for
 * the next page.
 */
function eachPage(path: string, visit: (page: Buffer, position: number) => void): void {
  const file = openSync(path, 'r')
  const buffer = Buffer.alloc(READ_BYTES)
  const zeros = Buffer.alloc(PAGE_BYTES)
  for (let at = 0; at < fstatSync(file).size; at += READ_BYTES) {
    const bytes = readSync(file, buffer, 0, READ_BYTES, at)
    for (let from = 0; from < bytes; from += PAGE_BYTES) {
      // the device has zeros after the end of a file in its last page
      const page = buffer.subarray(from, from + PAGE_BYTES)
      page.fill(0, Math.min(bytes - from, PAGE_BYTES))
      if (!page.equals(zeros)) visit(page, at + from)
    }
  }
  closeSync(file)
}

function digestOf(page: Buffer): string {
  return createHash('sha1').update(page).digest('hex')
}

function run(program: string, argv: readonly string[]): void {
  execFileSync(program, argv, { stdio: ['ignore', 'ignore', 'pipe'], encoding: 'utf8' })
}
