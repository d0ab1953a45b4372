import { type Bucket, BucketError, bodyOf } from '../../base/bucket.ts'
import type { Random } from '../../base/host.ts'
import { objectKeyOf } from '../format/tier-manifest.ts'

/**
 * Writes, reads and deletes an object.
 * @param isSingleWriter whether a server may ignore conditional writes
 * @throws BucketError
 */
export async function probeBucket(bucket: Bucket, random: Random, isSingleWriter: boolean): Promise<void> {
  const [first, second] = [random.bytes(8), random.bytes(9)]
  const key = objectKeyOf(0, 'probe', first.toString('hex'))
  await bucket.create(key, bodyOf(first))
  const isReplaced = !isSingleWriter && (await bucket.create(key, bodyOf(second)))
  const found = await bucket.get(key)
  await bucket.delete(key)
  if (isReplaced || found?.equals(second))
    throw new BucketError(
      `${bucket.url} ignores conditional writes (If-None-Match), so two brokers could overwrite each other. ` +
        'Use another server. If only one broker can ever write there, set tieredStoreSingleWriter=true',
    )
  if (!found?.equals(first))
    throw new BucketError(`${bucket.url} does not return an object that was just written`)
}
