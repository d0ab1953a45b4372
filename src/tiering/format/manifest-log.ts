import { type Bucket, BucketError } from '../../base/bucket.ts'
import { createOwn } from '../../base/conditional-writes.ts'
import { MqError } from '../../base/errors.ts'
import { highestOf } from '../../base/lists.ts'
import type { ManifestEntry } from '../../store/segments/manifest.ts'
import { unsealJson } from '../../store/segments/sealed-json.ts'
import type { Directory } from '../../store/segments/segment-directory.ts'
import { isSegmentName } from '../../store/segments/segment-files.ts'
import { decodeDocument, encodeDocument } from './document.ts'
import {
  formatOf,
  type HistoryEntry,
  MANIFESTS,
  manifestKeyOf,
  numberOf,
  type Published,
  TIER_FORMAT,
  type TierManifest,
} from './tier-manifest.ts'

/** The bucket has responded, but an object is not as it was written. */
export class ObjectFault extends BucketError {
  /** The message without advice. */
  readonly finding: string

  constructor(bucket: Bucket, key: string, content: Buffer | undefined) {
    const finding = `${bucket.url}/${key} is ${content ? 'damaged' : 'missing'}`
    super(`${finding}. Run: ternmq tier verify`)
    this.finding = finding
  }
}

/** Returns damage, and rejects with all other errors. */
export async function orFault<Value>(read: Promise<Value>): Promise<Value | ObjectFault> {
  try {
    return await read
  } catch (error) {
    if (error instanceof ObjectFault) return error
    throw error
  }
}

/** The highest number of a manifest, if that is at least `from`; else 0. */
export async function lastNumberIn(bucket: Bucket, from = 0): Promise<number> {
  const listed = await bucket.list(MANIFESTS, from > 1 ? manifestKeyOf(from - 1) : undefined)
  return highestOf(
    listed.flatMap(({ key }) => numberOf(key) ?? []),
    0,
  )
}

/**
 * Reads the last manifest with its history, but without its base.
 * @param known an earlier result, which is returned if there is no later one
 * @throws BucketError; MqError storeTooNew
 */
export async function readPublished(bucket: Bucket, known?: Published): Promise<Published | undefined> {
  const knownNumber = known?.manifest.number ?? 0
  const number = await lastNumberIn(bucket, knownNumber)
  if (number <= knownNumber) return known
  try {
    const manifest = await readManifest(bucket, number)
    const isKnown = known && known.manifest.history === manifest.history
    return { manifest, history: isKnown ? known.history : await readHistory(bucket, manifest) }
  } catch (error) {
    // the owner may have replaced and deleted it
    if (!(error instanceof ObjectFault) || (await lastNumberIn(bucket, number)) <= number) throw error
    return readPublished(bucket, known)
  }
}

/** @throws as `readPublished` */
export async function readManifest(bucket: Bucket, number: number): Promise<TierManifest> {
  const { format, ...manifest } = await readDocument<TierManifest & { format: number }>(
    bucket,
    manifestKeyOf(number),
  )
  if (format <= TIER_FORMAT) return manifest
  throw new MqError('storeTooNew', `${bucket.url} has format ${format}, which needs a newer TernMQ`)
}

/** @throws BucketError */
export async function readHistory(
  bucket: Bucket,
  { history }: TierManifest,
): Promise<readonly HistoryEntry[]> {
  return history === undefined ? [] : readDocument(bucket, history)
}

/** @throws BucketError */
export async function readDocument<Value>(bucket: Bucket, key: string): Promise<Value> {
  const content = await bucket.get(key)
  const value = content && decodeDocument<Value>(content)
  if (!value) throw new ObjectFault(bucket, key, content)
  return value
}

/**
 * Creates a manifest. After an error, only the same one may be written with its number.
 * @returns whether it is now the last one
 */
export async function writeManifest(bucket: Bucket, manifest: TierManifest): Promise<boolean> {
  const content = encodeDocument({ ...manifest, format: formatOf(manifest) })
  const isOwn = await createOwn(bucket, manifestKeyOf(manifest.number), content)
  // the number may have been free only because a later owner has deleted it
  return isOwn && (await lastNumberIn(bucket, manifest.number)) <= manifest.number
}

/** Reads the directory at the end of a segment. @throws BucketError */
export async function readDirectory(
  bucket: Bucket,
  key: string,
  { bytes, directoryBytes, name }: ManifestEntry,
): Promise<{ directory: Directory; sealed: Buffer }> {
  let sealed: Buffer | undefined
  for (const at of [bytes - directoryBytes, bytes - 2 * directoryBytes]) {
    sealed = await bucket.get(key, { at, bytes: directoryBytes })
    const directory = unsealJson<Directory>(sealed)
    if (sealed && directory?.name === name && isSegmentName(name)) return { directory, sealed }
  }
  throw new ObjectFault(bucket, key, sealed)
}
