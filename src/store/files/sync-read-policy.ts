import type { Clock, Disk } from '../../base/host.ts'

/** A read that takes longer may have come from the device instead of the kernel's page cache. */
const SLOW_READ_MS = 2

/** How long synchronous reads are suspended after a slow one, so that they rarely block the event loop. */
const PAUSE_MS = 1000

/**
 * Decides which data is read synchronously. Near the end of the log, the data is most likely in the
 * page cache, and a synchronous read costs a tenth of one in the thread pool.
 *
 * A slow read pauses synchronous reads, unless the device was not read: on a busy machine, a read
 * often only waits for a CPU core, many times per second.
 */
export class SyncReadPolicy {
  readonly #clock: Pick<Clock, 'monoMs'>
  readonly #distanceMax: () => number
  readonly #disk: Pick<Disk, 'deviceReads'>
  /** Whether a synchronous read is under way. */
  isReading = false
  #pausedUntilMs = 0
  /** The count of physical disk reads, as it was after the last slow read. */
  #deviceReads: number | undefined = 0

  /** @param distanceMax distance in bytes from the end of the log within which data is assumed to be in memory */
  constructor(clock: Pick<Clock, 'monoMs'>, disk: Pick<Disk, 'deviceReads'>, distanceMax: () => number) {
    this.#clock = clock
    this.#disk = disk
    this.#distanceMax = distanceMax
  }

  /** Whether data at this distance from the end of the log may be read synchronously now. */
  allows(distanceBytes: number): boolean {
    return distanceBytes <= this.#distanceMax() && this.#clock.monoMs() >= this.#pausedUntilMs
  }

  /**
   * Runs a synchronous read and measures its time.
   * @throws the reader's error
   */
  run(read: () => number): number {
    const beganMs = this.#clock.monoMs()
    this.isReading = true
    let bytes: number
    try {
      bytes = read()
    } finally {
      this.isReading = false
    }
    const endMs = this.#clock.monoMs()
    if (endMs - beganMs > SLOW_READ_MS && this.#mayHaveReadDevice()) this.#pausedUntilMs = endMs + PAUSE_MS
    return bytes
  }

  /** Whether this thread may have read from the physical disk, not the page cache, since the previous slow read. */
  #mayHaveReadDevice(): boolean {
    const reads = this.#disk.deviceReads()
    const isSame = reads !== undefined && reads === this.#deviceReads
    this.#deviceReads = reads
    return !isSame
  }
}
