import { type BeforeRetry, type Bucket, BucketError, bodyOf } from './bucket.ts'

/**
 * Like `Bucket.create`, but also returns true if an earlier attempt of the caller wrote the object.
 * @param isOwn recognizes such an object. Default: its content is equal
 */
export async function createIdempotently(
  bucket: Bucket,
  key: string,
  content: Buffer,
  isOwn = (found: Buffer): boolean => found.equals(content),
  beforeRepeat?: BeforeRetry,
): Promise<boolean> {
  if (await bucket.create(key, bodyOf(content), beforeRepeat)) return true
  const found = await bucket.get(key)
  return found !== undefined && isOwn(found)
}

/**
 * Tests that the server enforces conditional writes, by creating an existing object again with the text `0`.
 * @throws BucketError if the server allows that
 */
export async function checkConditionalWrites(
  bucket: Bucket,
  key: string,
  writer: 'backup' | 'broker',
): Promise<void> {
  if (await createIdempotently(bucket, key, Buffer.from('0')))
    throw new BucketError(
      `${bucket.url} ignores conditional writes, so two ${writer}s could overwrite each other. ` +
        `Use another server, or on OSS and COS a bucket without versioning. If only one ${writer} can ever write there at a time, set tieredStoreSingleWriter=true`,
    )
}
