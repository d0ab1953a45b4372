import { type Bucket, BucketError, bodyOf } from '../../base/bucket.ts'
import { checkConditionalWrites } from '../../base/conditional-writes.ts'
import type { Random } from '../../base/host.ts'
import { objectKeyOf } from '../format/tier-manifest.ts'

/**
 * Tests a bucket by writing, reading and deleting an object.
 * @param isSingleWriter whether to accept a server that ignores conditional writes
 * @throws BucketError
 */
export async function probeBucket(bucket: Bucket, random: Random, isSingleWriter: boolean): Promise<void> {
  const content = random.bytes(8)
  const key = objectKeyOf(0, 'probe', content.toString('hex'))
  await bucket.create(key, bodyOf(content))
  try {
    if (!(await bucket.get(key))?.equals(content))
      throw new BucketError(`${bucket.url} does not return an object that was just written`)
    if (!isSingleWriter) await checkConditionalWrites(bucket, key, 'broker')
  } finally {
    await bucket.delete(key)
  }
}
