import { type Bucket, BucketError, bodyOf } from '../../base/bucket.ts'
import { requireConditions } from '../../base/conditional-writes.ts'
import type { Random } from '../../base/host.ts'
import { objectKeyOf } from '../format/tier-manifest.ts'

/**
 * Writes, reads and deletes an object.
 * @param isSingleWriter whether a server may ignore conditional writes
 * @throws BucketError
 */
export async function probeBucket(bucket: Bucket, random: Random, isSingleWriter: boolean): Promise<void> {
  const content = random.bytes(8)
  const key = objectKeyOf(0, 'probe', content.toString('hex'))
  await bucket.create(key, bodyOf(content))
  try {
    if (!(await bucket.get(key))?.equals(content))
      throw new BucketError(`${bucket.url} does not return an object that was just written`)
    if (!isSingleWriter) await requireConditions(bucket, key, 'broker')
  } finally {
    await bucket.delete(key)
  }
}
