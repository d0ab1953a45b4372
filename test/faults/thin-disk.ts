import { execFileSync } from 'node:child_process'
import { closeSync, ftruncateSync, mkdirSync, openSync, rmSync, writeFileSync, writeSync } from 'node:fs'
import { basename, join } from 'node:path'
import { errnoOf } from '#ternmq/base/errors.ts'
import type { Lab } from './lab.ts'

const DEVICE_BYTES = 600 * 1024 * 1024

/** Space that the device really has. */
const ROOM_MIB = 60

const FILLER = Buffer.alloc(1024 * 1024, 1)

/**
 * An ext4 on a device with less space than it reports, like a thin volume. When the space is used
 * up, writes still succeed at first. The file system then fails to write the data to the device,
 * and the next fdatasync returns an error. Removed at the end of the run.
 */
export class ThinDisk {
  /** Mount point. */
  readonly dir: string
  readonly #image: string
  readonly #filler: string

  constructor(lab: Lab) {
    const folder = lab.newDir('thin')
    const back = join(folder, 'back')
    this.dir = join(folder, 'mounted')
    this.#image = join(back, 'image')
    this.#filler = join(back, 'filler')
    mkdirSync(back)
    mkdirSync(this.dir)
    run('mount', ['-t', 'tmpfs', '-o', `size=${ROOM_MIB}m`, 'tmpfs', back])
    // a mount namespace of another test can keep the loop device attached
    lab.cleanup.after(() => void run('umount', ['--lazy', back]))
    const image = openSync(this.#image, 'w')
    ftruncateSync(image, DEVICE_BYTES)
    closeSync(image)
    const features = ['-O', '^has_journal', '-E', 'lazy_itable_init=0,nodiscard']
    run('mkfs.ext4', ['-q', '-F', '-b', '4096', ...features, this.#image])
    this.#mount()
    lab.cleanup.after(() => void run('umount', [this.dir]))
  }

  /** Uses up the space of the device. The file system does not notice it. */
  fill(): void {
    // without a journal, a new folder is destroyed if its first write fails
    run('sync', ['--file-system', this.dir])
    const filler = openSync(this.#filler, 'w')
    try {
      for (;;) writeSync(filler, FILLER)
    } catch (error) {
      if (errnoOf(error) !== 'ENOSPC') throw error
    } finally {
      closeSync(filler)
    }
  }

  /** Frees the space, so that the device accepts writes again. */
  free(): void {
    rmSync(this.#filler)
  }

  /**
   * Removes a file from the page cache, as the kernel does when memory is short. Pages without
   * unwritten changes are then read from the device.
   */
  dropCache(path: string): void {
    run('dd', [`if=${path}`, 'iflag=nocache', 'count=0', 'status=none'])
  }

  /**
   * Mounts the disk again, so that files have the content of the device. No process may have one of
   * its files open.
   */
  remount(): void {
    run('umount', [this.dir])
    this.#mount()
  }

  #mount(): void {
    run('mount', ['-o', 'loop,noatime', this.#image, this.dir])
    const [device = ''] = run('losetup', ['-j', this.#image]).split(':')
    // the loop device reports success for a write that was stored only in part, so limit writes to
    // one page
    writeFileSync(`/sys/block/${basename(device)}/queue/max_sectors_kb`, '4')
  }
}

function run(program: string, argv: readonly string[]): string {
  return execFileSync(program, argv, { stdio: ['ignore', 'pipe', 'pipe'], encoding: 'utf8' })
}
