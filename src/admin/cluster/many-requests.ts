import { ClientError } from '../../client/client-error.ts'
import { FRAME_LENGTH_MAX } from '../../protocol/frame/frame.ts'

/** Maximum concurrent calls. More would hardly be faster, and would fill a broker's request queues. */
const CONCURRENCY_MAX = 32

/** Maximum list entries per request, because a broker serves no other client while it handles a request. */
const PART_ENTRIES_MAX = 250

/** Maximum bytes per request: half of what a broker accepts in a request without messages. */
const PART_BYTES_MAX = 512 * 1024

/** Maximum bytes of a list sent in one frame, leaving room for the header. */
const WHOLE_BYTES_MAX = FRAME_LENGTH_MAX - 64 * 1024

/**
 * Like `map`, with limited concurrency. Calls start in item order, and none starts after a failure.
 * @throws the error of the first item that has failed, after all running calls have ended
 */
export async function mapConcurrently<Item, Result>(
  items: readonly Item[],
  call: (item: Item) => Promise<Result>,
  togetherMax = CONCURRENCY_MAX,
): Promise<Result[]> {
  const results = new Array<Result>(items.length)
  let next = 0
  let failure: { readonly index: number; readonly error: unknown } | undefined
  const work = async (): Promise<void> => {
    while (next < items.length && !failure) {
      const index = next++
      await call(items[index] as Item).then(
        (result) => {
          results[index] = result
        },
        (error: unknown) => {
          if (!failure || index < failure.index) failure = { index, error }
        },
      )
    }
  }
  await Promise.all(Array.from({ length: Math.min(togetherMax, items.length) }, work))
  if (failure) throw failure.error
  return results
}

/** Splits a list into batches that each fit into one request. */
export function splitIntoRequests<Entry>(
  entries: readonly Entry[],
  encode: (part: readonly Entry[]) => Buffer,
): (readonly Entry[])[] {
  const fitting = (part: readonly Entry[]): (readonly Entry[])[] => {
    if (part.length === 1 || encode(part).length <= PART_BYTES_MAX) return [part]
    const half = part.length >> 1
    return [...fitting(part.slice(0, half)), ...fitting(part.slice(half))]
  }
  return Array.from({ length: Math.ceil(entries.length / PART_ENTRIES_MAX) }, (_, index) =>
    fitting(entries.slice(index * PART_ENTRIES_MAX, (index + 1) * PART_ENTRIES_MAX)),
  ).flat()
}

/**
 * Has a broker validate a list in batches, without changing anything.
 * @returns false if the broker does not support this, as with RocketMQ
 * @throws ClientError for the first entry that the broker would refuse
 */
export async function checkInParts<Entry>(
  entries: readonly Entry[],
  encode: (part: readonly Entry[]) => Buffer,
  check: (body: Buffer) => Promise<unknown>,
): Promise<boolean> {
  for (const [index, part] of splitIntoRequests(entries, encode).entries())
    try {
      await check(encode(part))
    } catch (error) {
      // Older TernMQ versions answer an unknown request with a permission error.
      const mayLack = error instanceof ClientError && ['notSupported', 'noPermission'].includes(error.code)
      if (index === 0 && mayLack) return false
      throw error
    }
  return true
}

/**
 * Sends a list in parts, one after the other.
 * @param isChecked result of `checkInParts`. If false, the list is sent whole if a frame can take it: a
 *   broker checks all entries of a request before it changes one
 * @throws ClientError that says how many entries the broker has accepted before it
 */
export async function putInParts<Entry>(
  entries: readonly Entry[],
  encode: (part: readonly Entry[]) => Buffer,
  put: (part: readonly Entry[]) => Promise<unknown>,
  isChecked = true,
): Promise<void> {
  const isWhole = !isChecked && entries.length > 0 && encode(entries).length <= WHOLE_BYTES_MAX
  let count = 0
  try {
    for (const part of isWhole ? [entries] : splitIntoRequests(entries, encode)) {
      await put(part)
      count += part.length
    }
  } catch (error) {
    if (count === 0 || !(error instanceof ClientError)) throw error
    const { code, message, responseCode } = error
    const text = `${message}. The broker has accepted the first ${count} of ${entries.length} entries`
    throw new ClientError(code, text, { cause: error, ...(responseCode !== undefined && { responseCode }) })
  }
}
