import fs from 'node:fs'
import { errnoOf } from '../../errors.ts'
import { PAGE_BYTES } from '../../host.ts'
import { type IoSteps, runAsync, runBlocking, syncOrAsync } from '../io-steps.ts'
import { alignedBuffer, prefaulted } from '../zero-tail.ts'
import { DEVICE_ERRORS } from './device-bytes.ts'

/**
 * Distances, in pages, of the neighbours that are read to test the device. Near ones come first,
 * because a volume may consist of several devices.
 */
const NEIGHBOURS = [-1, 1, -16, 16, -256, 256] as const

/**
 * If this many neighbours cannot be read either, the whole device counts as unavailable. The limit
 * is low because each failed read may take seconds.
 */
const FAILURES_MAX = 4

/** Cached aligned buffer for direct reads. Reused because each one reserves gigabytes of address space. */
let spareBuffer: Buffer | undefined

interface Page {
  readonly path: string
  readonly at: number
}

/**
 * Result of a direct read. Zeros do not prove that the device works: the file system may have
 * returned them for space that was never written.
 */
type ReadOutcome = 'data' | 'zeros' | 'lost' | 'failed'

/** The bytes of a page, or why there are none. */
type PageRead = Buffer | 'lost' | 'failed'

/** Whether the device has permanently lost this page but still works. Implements `Disk.isLostSync`. */
export function isPageLostSync(path: string, at: number, others: readonly string[]): boolean {
  return runBlocking(probe({ path, at }, others))
}

/** Like `isPageLostSync`, without blocking the event loop. */
export function isPageLost(path: string, at: number, others: readonly string[]): Promise<boolean> {
  return runAsync(probe({ path, at }, others))
}

/** Reads a page from the device, bypassing the page cache. */
export function readDirectSync({ path, at }: Page): PageRead {
  const { O_RDONLY, O_DIRECT } = fs.constants
  // O_DIRECT is not available on every system
  if (O_DIRECT === undefined) return 'failed'
  const buffer = spareBuffer ?? alignedBuffer()
  let handle: number | undefined
  try {
    handle = fs.openSync(path, O_RDONLY | O_DIRECT)
    return Buffer.from(
      buffer.subarray(0, fs.readSync(handle, prefaulted(buffer, PAGE_BYTES), 0, PAGE_BYTES, at)),
    )
  } catch (error) {
    return failureOf(error)
  } finally {
    spareBuffer = buffer
    if (handle !== undefined) fs.closeSync(handle)
  }
}

/** Like `readDirectSync`, without blocking the event loop. */
export async function readDirect({ path, at }: Page): Promise<PageRead> {
  const { O_RDONLY, O_DIRECT } = fs.constants
  if (O_DIRECT === undefined) return 'failed'
  const buffer = spareBuffer ?? alignedBuffer()
  spareBuffer = undefined
  let handle: fs.promises.FileHandle | undefined
  try {
    handle = await fs.promises.open(path, O_RDONLY | O_DIRECT)
    const { bytesRead } = await handle.read(prefaulted(buffer, PAGE_BYTES), 0, PAGE_BYTES, at)
    return Buffer.from(buffer.subarray(0, bytesRead))
  } catch (error) {
    return failureOf(error)
  } finally {
    spareBuffer = buffer
    await handle?.close()
  }
}

function failureOf(error: unknown): PageRead {
  return DEVICE_ERRORS.has(errnoOf(error)) ? 'lost' : 'failed'
}

/**
 * Reads pages until the result is clear. The page is lost if the device can read another
 * page both before and after failing to read this one.
 */
function* probe(page: Page, others: readonly string[]): IoSteps<boolean> {
  const { path, at } = page
  const neighbours = NEIGHBOURS.map((distance) => ({ path, at: at + distance * PAGE_BYTES }))
  let failures = 0
  for (const neighbour of neighbours.filter((each) => each.at >= 0)) {
    const outcome = yield* outcomeAt(neighbour)
    if (outcome === 'data') return yield* isLostNextTo(page, neighbour)
    if (outcome === 'lost' && ++failures === FAILURES_MAX) return false
  }
  // If neighbouring pages fail too, other files prove nothing: they may be on another device of the volume.
  if (failures > 0) return false
  for (const other of others.filter((each) => isOnSameDevice(path, each))) {
    const reference = { path: other, at: 0 }
    if ((yield* outcomeAt(reference)) === 'data') return yield* isLostNextTo(page, reference)
  }
  return false
}

function* isLostNextTo(page: Page, reference: Page): IoSteps<boolean> {
  return (yield* outcomeAt(page)) === 'lost' && (yield* outcomeAt(reference)) === 'data'
}

function* outcomeAt(page: Page): IoSteps<ReadOutcome> {
  const read = yield* syncOrAsync(
    () => readDirectSync(page),
    () => readDirect(page),
  )
  if (typeof read === 'string') return read
  return read.some((byte) => byte !== 0) ? 'data' : 'zeros'
}

function isOnSameDevice(path: string, other: string): boolean {
  const [one, two] = [path, other].map((each) => fs.statSync(each, { throwIfNoEntry: false }))
  return path !== other && one !== undefined && one.dev === two?.dev
}
