// Objects that list other objects (for volumes and snapshots) have a second copy in the bucket, called a spare.
import { type Bucket, bodyOf } from '../../base/bucket.ts'
import { encodeDocument } from './document.ts'
import { ObjectFault, orFault, readDirectory, readDocument } from './manifest-log.ts'
import type { HistoryEntry, LoadedManifest, Snapshot, SnapshotBase } from './tier-manifest.ts'

export function spareKeyOf(key: string): string {
  return key.replace(/-(list|volume)-/, '-spare-')
}

/** Returns the keys of the backup copies that a manifest should have. The next cleanup writes any missing ones. */
export function spareKeysOf({ base, history, manifest: { snapshot } }: LoadedManifest): string[] {
  const volumes = [...history, ...(base?.segments?.segments ?? [])].flatMap(({ object }) =>
    object?.includes('-volume-') ? object : [],
  )
  return [...volumes, ...(snapshot ? [snapshot.base] : [])].map(spareKeyOf)
}

/** Writes the spare copy of the object at `key`. Its content never changes, so writing it twice is safe. */
export async function writeSpare(bucket: Bucket, key: string, value: unknown): Promise<void> {
  await bucket.put(spareKeyOf(key), bodyOf(encodeDocument(value)))
}

export async function writeMissingSpares(
  bucket: Bucket,
  { base, history, manifest: { snapshot } }: LoadedManifest,
  listed: ReadonlySet<string>,
): Promise<void> {
  const lacksSpare = ({ object }: HistoryEntry): boolean =>
    object.includes('-volume-') && !listed.has(spareKeyOf(object))
  if (base && snapshot && !listed.has(spareKeyOf(snapshot.base)))
    await writeSpare(bucket, snapshot.base, base)
  for (const entry of history.filter(lacksSpare)) {
    const read = await orFault(readDirectory(bucket, entry.object, entry))
    if (!(read instanceof ObjectFault)) await writeSpare(bucket, entry.object, read.directory)
  }
}

/** Reads the spare copy of the object at `key`. Undefined if the spare is lost too. */
export async function readSpare<Value>(bucket: Bucket, key: string): Promise<Value | undefined> {
  const read = await orFault(readDocument<Value>(bucket, spareKeyOf(key)))
  return read instanceof ObjectFault ? undefined : read
}

/** Reads a snapshot's segment list and queue start offsets (`SnapshotBase`). @throws BucketError */
export async function readBase(bucket: Bucket, { base }: Snapshot): Promise<SnapshotBase> {
  const read = await orFault(readDocument<SnapshotBase>(bucket, base))
  const found = read instanceof ObjectFault ? await readSpare<SnapshotBase>(bucket, base) : read
  if (!found) throw read
  return found
}
