import fs from 'node:fs'
import { errnoOf } from '../../errors.ts'
import { PAGE_BYTES } from '../../host.ts'
import { alignedBuffer } from '../zero-tail.ts'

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

/**
 * Errors for a page that the device cannot read. With direct reads Linux returns others than EIO
 * too.
 */
const LOST: ReadonlySet<string | undefined> = new Set(['EIO', 'ENODATA', 'EILSEQ'])

interface Page {
  readonly path: string
  readonly at: number
}

/**
 * Result of a direct read. Zeros do not prove that the device works: the file system may have
 * returned them for space that was never written.
 */
type Outcome = 'data' | 'zeros' | 'lost' | 'failed'

/** See `Disk.isLostSync`. */
export function isPageLostSync(path: string, at: number, others: readonly string[]): boolean {
  const { O_RDONLY, O_DIRECT } = fs.constants
  // O_DIRECT is not available on every system
  if (O_DIRECT === undefined) return false
  const buffer = alignedBuffer().subarray(0, PAGE_BYTES)
  const readPage = (page: Page): Outcome => {
    let handle: number | undefined
    try {
      handle = fs.openSync(page.path, O_RDONLY | O_DIRECT)
      return outcomeOf(buffer.subarray(0, fs.readSync(handle, buffer, 0, PAGE_BYTES, page.at)))
    } catch (error) {
      return LOST.has(errnoOf(error)) ? 'lost' : 'failed'
    } finally {
      if (handle !== undefined) fs.closeSync(handle)
    }
  }
  const steps = probe({ path, at }, others)
  let step = steps.next()
  while (!step.done) step = steps.next(readPage(step.value))
  return step.value
}

/** Like `isPageLostSync`, without blocking the event loop. */
export async function isPageLost(path: string, at: number, others: readonly string[]): Promise<boolean> {
  const { O_RDONLY, O_DIRECT } = fs.constants
  if (O_DIRECT === undefined) return false
  const buffer = alignedBuffer().subarray(0, PAGE_BYTES)
  const readPage = async (page: Page): Promise<Outcome> => {
    let handle: fs.promises.FileHandle | undefined
    try {
      handle = await fs.promises.open(page.path, O_RDONLY | O_DIRECT)
      const { bytesRead } = await handle.read(buffer, 0, PAGE_BYTES, page.at)
      return outcomeOf(buffer.subarray(0, bytesRead))
    } catch (error) {
      return LOST.has(errnoOf(error)) ? 'lost' : 'failed'
    } finally {
      await handle?.close()
    }
  }
  const steps = probe({ path, at }, others)
  let step = steps.next()
  while (!step.done) step = steps.next(await readPage(step.value))
  return step.value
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

function outcomeOf(bytes: Buffer): Outcome {
  return bytes.some((byte) => byte !== 0) ? 'data' : 'zeros'
}

function isOnSameDevice(path: string, other: string): boolean {
  const [one, two] = [path, other].map((each) => fs.statSync(each, { throwIfNoEntry: false }))
  return path !== other && one !== undefined && one.dev === two?.dev
}
