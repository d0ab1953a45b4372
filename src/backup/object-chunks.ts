import type { Bucket, ByteRange } from '../base/bucket.ts'
import type { Job } from './job.ts'

/** Number of objects that are downloaded in parallel. Each has up to two ranges in memory. */
export const DOWNLOADS = 8
const RANGE_BYTES = 4 * 1024 * 1024

/**
 * Reads a range of an object at the job's rate. Ends early if the object is short or missing.
 * @throws BucketError
 */
export async function* objectChunks(
  { bucket, job }: { readonly bucket: Bucket; readonly job: Job },
  key: string,
  range: ByteRange,
): AsyncGenerator<Buffer> {
  const end = range.at + range.bytes
  // Use allSettled, because the last request may never be awaited and must not reject unhandled.
  const request = (at: number): Promise<PromiseSettledResult<Buffer | undefined>[]> =>
    Promise.allSettled(at < end ? [bucket.get(key, { at, bytes: Math.min(RANGE_BYTES, end - at) })] : [])
  let next = request(range.at)
  for (let { at } = range; at < end; at += RANGE_BYTES) {
    const present = next
    next = request(at + RANGE_BYTES)
    const [result] = await present
    if (result?.status === 'rejected') throw result.reason
    if (!result?.value) return
    yield result.value
    await job.advance(result.value.length)
    if (result.value.length < RANGE_BYTES) return
  }
}
