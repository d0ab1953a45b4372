import { type Disk, type Logger, PAGE_BYTES } from '../../host.ts'

/** Number of recently opened files that are used to test whether a device works. */
const PROBE_FILES_MAX = 8

/** Maximum number of log messages about lost pages, for disks that have lost very many. */
const LOG_LINES_MAX = 1000

interface PendingCheck {
  readonly path: string
  readonly page: number
  /** Whether the page was written during its check, which makes the check's result invalid. */
  isStale: boolean
  isLost: Promise<boolean>
}

/**
 * File pages that the device has lost. Each page is checked only once, because a disk retries for
 * seconds before it fails.
 */
export class LostPages {
  readonly #disk: Pick<Disk, 'isLost' | 'isLostSync'>
  readonly #log: Logger
  /** Numbers of the lost pages, by file path. */
  readonly #lostByPath = new Map<string, Set<number>>()
  readonly #pendingChecks = new Set<PendingCheck>()
  /** Recently opened files, oldest first, for testing whether the device works. */
  readonly #opened = new Set<string>()
  #lostCount = 0

  constructor(disk: Pick<Disk, 'isLost' | 'isLostSync'>, log: Logger) {
    this.#disk = disk
    this.#log = log
  }

  /** Whether the page at this position is known to be lost. */
  isKnownLost(path: string, position: number): boolean {
    return (
      this.#lostByPath.size > 0 && this.#lostByPath.get(path)?.has(Math.floor(position / PAGE_BYTES)) === true
    )
  }

  /** Whether a page between two offsets is known to be lost. Default: the whole file. */
  has(path: string, from = 0, end = Number.POSITIVE_INFINITY): boolean {
    if (this.#lostByPath.size === 0) return false
    for (const page of this.#lostByPath.get(path) ?? [])
      if (page * PAGE_BYTES < end && (page + 1) * PAGE_BYTES > from) return true
    return false
  }

  /** Remembers a file that can be used to test whether its device works. */
  opened(path: string): void {
    this.#opened.delete(path)
    this.#opened.add(path)
    if (this.#opened.size <= PROBE_FILES_MAX) return
    for (const oldest of this.#opened) {
      this.#opened.delete(oldest)
      break
    }
  }

  /** Whether the unreadable page at this position is permanently lost, not only temporarily unavailable. */
  isLostSync(path: string, position: number): boolean {
    const page = Math.floor(position / PAGE_BYTES)
    if (this.isKnownLost(path, position)) return true
    const isLost = this.#disk.isLostSync?.(path, page * PAGE_BYTES, this.#probeFiles(path)) ?? false
    if (isLost) this.#recordLost(path, page)
    return isLost
  }

  /** Like `isLostSync`, without blocking the event loop. */
  async isLost(path: string, position: number): Promise<boolean> {
    const page = Math.floor(position / PAGE_BYTES)
    if (this.isKnownLost(path, position)) return true
    for (const known of this.#pendingChecks)
      if (known.path === path && known.page === page) return known.isLost
    const check: PendingCheck = { path, page, isStale: false, isLost: Promise.resolve(false) }
    check.isLost = this.#check(check)
    this.#pendingChecks.add(check)
    return check.isLost
  }

  /** Removes entries between two offsets, because the file was written or truncated there. */
  forget(path: string, from = 0, end = Number.POSITIVE_INFINITY): void {
    if (this.#lostByPath.size === 0 && this.#pendingChecks.size === 0) return
    const isWithin = (page: number): boolean => page * PAGE_BYTES < end && (page + 1) * PAGE_BYTES > from
    for (const check of this.#pendingChecks) {
      if (check.path !== path || !isWithin(check.page)) continue
      check.isStale = true
      this.#pendingChecks.delete(check)
    }
    const pages = this.#lostByPath.get(path)
    if (!pages) return
    for (const page of pages) if (isWithin(page)) pages.delete(page)
    if (pages.size === 0) this.#lostByPath.delete(path)
  }

  async #check(check: PendingCheck): Promise<boolean> {
    const { path, page } = check
    try {
      const isLost = (await this.#disk.isLost?.(path, page * PAGE_BYTES, this.#probeFiles(path))) ?? false
      if (isLost && !check.isStale) this.#recordLost(path, page)
      return isLost && !check.isStale
    } finally {
      this.#pendingChecks.delete(check)
    }
  }

  #probeFiles(path: string): string[] {
    return [...this.#opened].filter((other) => other !== path).reverse()
  }

  #recordLost(path: string, page: number): void {
    const pages = this.#lostByPath.get(path) ?? new Set()
    this.#lostByPath.set(path, pages)
    if (pages.has(page)) return
    pages.add(page)
    if (++this.#lostCount > LOG_LINES_MAX) return
    this.#log.error(
      { path, position: page * PAGE_BYTES, bytes: PAGE_BYTES },
      'the disk has lost a part of a file; all other data is still served',
    )
  }
}
