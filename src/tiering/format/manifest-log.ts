import { type Bucket, BucketError } from '../../base/bucket.ts'
import { createIdempotently } from '../../base/conditional-writes.ts'
import { MqError } from '../../base/errors.ts'
import { highestOf } from '../../base/lists.ts'
import { decodeJsonFrame } from '../../store/segments/json-frame.ts'
import type { ManifestEntry } from '../../store/segments/manifest.ts'
import type { SegmentDirectory } from '../../store/segments/segment-directory.ts'
import { isSegmentName } from '../../store/segments/segment-files.ts'
import { decodeDocument, encodeDocument } from './document.ts'
import {
  formatVersionOf,
  type HistoryEntry,
  type LoadedManifest,
  MANIFESTS_PREFIX,
  manifestKeyOf,
  manifestNumberOf,
  TIER_FORMAT,
  type TierManifest,
} from './tier-manifest.ts'

/** Error for an object that is missing or damaged, although the bucket itself responds. */
export class ObjectFault extends BucketError {
  /** The error message without the advice on what to run. */
  readonly finding: string

  constructor(bucket: Bucket, key: string, content: Buffer | undefined) {
    const finding = `${bucket.url}/${key} is ${content ? 'damaged' : 'missing'}`
    super(`${finding}. Run: ternmq tier verify`)
    this.finding = finding
  }
}

/** Awaits a read, and returns an `ObjectFault` instead of throwing it. Other errors still reject. */
export async function orFault<Value>(read: Promise<Value>): Promise<Value | ObjectFault> {
  try {
    return await read
  } catch (error) {
    if (error instanceof ObjectFault) return error
    throw error
  }
}

/** Returns the highest manifest number in the bucket if it is at least `from`, and otherwise 0. */
export async function lastManifestNumberIn(bucket: Bucket, from = 0): Promise<number> {
  const listed = await bucket.list(MANIFESTS_PREFIX, from > 1 ? manifestKeyOf(from - 1) : undefined)
  return highestOf(
    listed.flatMap(({ key }) => manifestNumberOf(key) ?? []),
    0,
  )
}

/**
 * Reads the newest manifest and its list of history segments, but not the snapshot's segment list.
 * @param known an earlier result, which is returned if there is no newer manifest
 * @throws BucketError; MqError storeTooNew
 */
export async function readLatestManifest(
  bucket: Bucket,
  known?: LoadedManifest,
): Promise<LoadedManifest | undefined> {
  const knownNumber = known?.manifest.number ?? 0
  const number = await lastManifestNumberIn(bucket, knownNumber)
  if (number <= knownNumber) return known
  try {
    const manifest = await readManifest(bucket, number)
    const isKnown = known && known.manifest.history === manifest.history
    return { manifest, history: isKnown ? known.history : await readHistory(bucket, manifest) }
  } catch (error) {
    // Retry if there is a newer manifest: the owner may have replaced and deleted this one meanwhile.
    if (!(error instanceof ObjectFault) || (await lastManifestNumberIn(bucket, number)) <= number) throw error
    return readLatestManifest(bucket, known)
  }
}

/** Reads the manifest with this number. @throws BucketError; MqError storeTooNew */
export async function readManifest(bucket: Bucket, number: number): Promise<TierManifest> {
  const { format, ...manifest } = await readDocument<TierManifest & { format: number }>(
    bucket,
    manifestKeyOf(number),
  )
  if (format <= TIER_FORMAT) return manifest
  throw new MqError('storeTooNew', `${bucket.url} has format ${format}, which needs a newer TernMQ`)
}

/** Reads a manifest's list of history segments. @throws BucketError */
export async function readHistory(
  bucket: Bucket,
  { history }: TierManifest,
): Promise<readonly HistoryEntry[]> {
  return history === undefined ? [] : readDocument(bucket, history)
}

/** Reads and decodes a JSON document from the bucket. @throws BucketError */
export async function readDocument<Value>(bucket: Bucket, key: string): Promise<Value> {
  const content = await bucket.get(key)
  const value = content && decodeDocument<Value>(content)
  if (!value) throw new ObjectFault(bucket, key, content)
  return value
}

/**
 * Creates a manifest. After an error, a retry with this number must have the same content.
 * @returns whether it is now the newest manifest
 */
export async function writeManifest(bucket: Bucket, manifest: TierManifest): Promise<boolean> {
  const content = encodeDocument({ ...manifest, format: formatVersionOf(manifest) })
  const isOwn = await createIdempotently(bucket, manifestKeyOf(manifest.number), content)
  // Check for newer manifests: the number may have been free only because a later owner deleted that manifest.
  return isOwn && (await lastManifestNumberIn(bucket, manifest.number)) <= manifest.number
}

/** Reads the table of contents at the end of a segment in the bucket. @throws BucketError */
export async function readDirectory(
  bucket: Bucket,
  key: string,
  { bytes, directoryBytes, name }: ManifestEntry,
): Promise<{ directory: SegmentDirectory; sealed: Buffer }> {
  let sealed: Buffer | undefined
  for (const at of [bytes - directoryBytes, bytes - 2 * directoryBytes]) {
    sealed = await bucket.get(key, { at, bytes: directoryBytes })
    const directory = decodeJsonFrame<SegmentDirectory>(sealed)
    if (sealed && directory?.name === name && isSegmentName(name)) return { directory, sealed }
  }
  throw new ObjectFault(bucket, key, sealed)
}
