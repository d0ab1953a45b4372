import fs from 'node:fs'
import { errnoOf } from '../../errors.ts'
import { PAGE_BYTES } from '../../host.ts'
import { alignedBuffer, touched } from '../zero-tail.ts'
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

/** An aligned buffer that no read uses now. Each one reserves gigabytes of addresses. */
let spare: Buffer | undefined

interface Page {
  readonly path: string
  readonly at: number
}

/**
 * Result of a direct read. Zeros do not prove that the device works: the file system may have
 * returned them for space that was never written.
 */
type Outcome = 'data' | 'zeros' | 'lost' | 'failed'

/** The bytes of a page, or why there are none. */
type Read = Buffer | 'lost' | 'failed'

/** See `Disk.isLostSync`. */
export function isPageLostSync(path: string, at: number, others: readonly string[]): boolean {
  const steps = probe({ path, at }, others)
  let step = steps.next()
  while (!step.done) step = steps.next(outcomeOf(readDirectSync(step.value)))
  return step.value
}

/** Like `isPageLostSync`, without blocking the event loop. */
export async function isPageLost(path: string, at: number, others: readonly string[]): Promise<boolean> {
  const steps = probe({ path, at }, others)
  let step = steps.next()
  while (!step.done) step = steps.next(outcomeOf(await readDirect(step.value)))
  return step.value
}

/** Reads a page past the page cache. */
export function readDirectSync({ path, at }: Page): Read {
  const { O_RDONLY, O_DIRECT } = fs.constants
  // O_DIRECT is not available on every system
  if (O_DIRECT === undefined) return 'failed'
  const buffer = spare ?? alignedBuffer()
  let handle: number | undefined
  try {
    handle = fs.openSync(path, O_RDONLY | O_DIRECT)
    return Buffer.from(
      buffer.subarray(0, fs.readSync(handle, touched(buffer, PAGE_BYTES), 0, PAGE_BYTES, at)),
    )
  } catch (error) {
    return failureOf(error)
  } finally {
    spare = buffer
    if (handle !== undefined) fs.closeSync(handle)
  }
}

/** Like `readDirectSync`, without blocking the event loop. */
export async function readDirect({ path, at }: Page): Promise<Read> {
  const { O_RDONLY, O_DIRECT } = fs.constants
  if (O_DIRECT === undefined) return 'failed'
  const buffer = spare ?? alignedBuffer()
  spare = undefined
  let handle: fs.promises.FileHandle | undefined
  try {
    handle = await fs.promises.open(path, O_RDONLY | O_DIRECT)
    const { bytesRead } = await handle.read(touched(buffer, PAGE_BYTES), 0, PAGE_BYTES, at)
    return Buffer.from(buffer.subarray(0, bytesRead))
  } catch (error) {
    return failureOf(error)
  } finally {
    spare = buffer
    await handle?.close()
  }
}

function failureOf(error: unknown): Read {
  return DEVICE_ERRORS.has(errnoOf(error)) ? 'lost' : 'failed'
}

/**
 * Yields pages to read until the result is clear. The page is lost if the device can read another
 * page both before and after failing to read this one.
 */
function* probe(page: Page, others: readonly string[]): Generator<Page, boolean, Outcome> {
  const { path, at } = page
  const neighbours = NEIGHBOURS.map((distance) => ({ path, at: at + distance * PAGE_BYTES }))
  let failures = 0
  for (const neighbour of neighbours.filter((each) => each.at >= 0)) {
    const outcome = yield neighbour
    if (outcome === 'data') return yield* isLostNextTo(page, neighbour)
    if (outcome === 'lost' && ++failures === FAILURES_MAX) return false
  }
  // other files may be on a different device of the volume, so they prove nothing if neighbours
  // fail too
  if (failures > 0) return false
  for (const other of others.filter((each) => isOnSameDevice(path, each))) {
    const reference = { path: other, at: 0 }
    if ((yield reference) === 'data') return yield* isLostNextTo(page, reference)
  }
  return false
}

function* isLostNextTo(page: Page, reference: Page): Generator<Page, boolean, Outcome> {
  return (yield page) === 'lost' && (yield reference) === 'data'
}

function outcomeOf(read: Read): Outcome {
  if (typeof read === 'string') return read
  return read.some((byte) => byte !== 0) ? 'data' : 'zeros'
}

function isOnSameDevice(path: string, other: string): boolean {
  const [one, two] = [path, other].map((each) => fs.statSync(each, { throwIfNoEntry: false }))
  return path !== other && one !== undefined && one.dev === two?.dev
}
