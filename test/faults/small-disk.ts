import { execFile, execFileSync } from 'node:child_process'
import { closeSync, ftruncateSync, mkdirSync, openSync, rmSync, statfsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { isDiskFull } from '#ternmq/base/errors.ts'
import type { Lab } from './lab.ts'
import type { Need } from './tool.ts'

/**
 * Simulates a power failure of the file system that contains a directory: EXT4_IOC_SHUTDOWN without
 * writing the journal. Prints the time at which it begins.
 */
const SHUTDOWN = `
  use Time::HiRes qw(clock_gettime CLOCK_MONOTONIC);
  open(my $dir, "<", $ARGV[0]) or die "open: $!";
  my $how = pack("L", 2);
  my $began = clock_gettime(CLOCK_MONOTONIC);
  ioctl($dir, 0x8004587d, $how) or die "ioctl: $!";
  printf("%.6f", $began * 1000);
`

/** Requirements of `SmallDisk`. */
export const DISK_NEEDS: readonly Need[] = [
  'root',
  'permission to mount',
  'loop devices',
  'mkfs.ext4',
  'mount',
  'umount',
]

/**
 * A small ext4 in a file. It can be filled, and its power can fail. Removed at the end of the run.
 */
export class SmallDisk {
  /** Mount point. */
  readonly dir: string
  readonly #image: string
  #ballastCount = 0

  private constructor(image: string, dir: string) {
    this.#image = image
    this.dir = dir
  }

  /** @throws Error if the image cannot be mounted */
  static make(lab: Lab, sizeBytes: number): SmallDisk {
    const folder = lab.newDir('disk')
    const image = join(folder, 'image')
    const handle = openSync(image, 'w')
    ftruncateSync(handle, sizeBytes)
    closeSync(handle)
    run('mkfs.ext4', ['-q', '-F', '-m', '0', '-J', 'size=4', image])
    const dir = join(folder, 'mounted')
    mkdirSync(dir)
    const disk = new SmallDisk(image, dir)
    disk.#mount()
    lab.cleanup.after(() => run('umount', [dir]))
    return disk
  }

  /** A tmpfs. It has no image, so its power cannot fail. */
  static inMemory(lab: Lab, sizeBytes: number): SmallDisk {
    const dir = lab.newDir('tmpfs')
    run('mount', ['-t', 'tmpfs', '-o', `size=${sizeBytes}`, 'tmpfs', dir])
    lab.cleanup.after(() => run('umount', [dir]))
    return new SmallDisk('', dir)
  }

  /**
   * Simulates a power failure: data that is not durable is lost, and reads and writes fail until
   * `restart`. Unlike in a real failure, a datasync that is running at this moment may succeed
   * although its data is lost.
   * @returns the time at which the failure began, as returned by `monotonicMs`; data confirmed
   *   before is durable
   */
  async cutPower(): Promise<number> {
    const { stdout } = await promisify(execFile)('perl', ['-e', SHUTDOWN, this.dir])
    return Number(stdout)
  }

  /** Mounts the disk again. No process may have one of its files open. */
  restart(): void {
    run('umount', [this.dir])
    this.#mount()
  }

  /** Uses space, which `dropBallast` frees. */
  addBallast(sizeBytes: number): void {
    this.#ballastCount++
    writeFileSync(this.#ballastPath, Buffer.alloc(sizeBytes, 1), { flush: true })
  }

  /** Uses all space but this, at once and without writing it. `dropBallast` frees it. */
  fill(leftBytes: number): void {
    const { bavail, bsize } = statfsSync(this.dir)
    this.#ballastCount++
    run('fallocate', ['-l', String(bavail * bsize - leftBytes), this.#ballastPath])
  }

  /** Uses each free byte, also while others write. `dropBallast` frees it. */
  exhaust(): void {
    try {
      const { bavail, bsize } = statfsSync(this.dir)
      this.addBallast((bavail + 1024) * bsize)
    } catch (error) {
      if (!isDiskFull(error)) throw error
    }
  }

  /** Frees all space that was used. */
  dropAllBallast(): void {
    while (this.#ballastCount > 0) this.dropBallast()
  }

  /** Frees the space that was used last. */
  dropBallast(): void {
    rmSync(this.#ballastPath)
    this.#ballastCount--
  }

  get #ballastPath(): string {
    return join(this.dir, `ballast-${this.#ballastCount}`)
  }

  #mount(): void {
    run('mount', ['-o', 'loop,noatime', this.#image, this.dir])
  }
}

function run(program: string, argv: readonly string[]): void {
  execFileSync(program, argv, { stdio: ['ignore', 'ignore', 'pipe'], encoding: 'utf8' })
}
