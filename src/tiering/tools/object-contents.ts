import { createHash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import type { Job } from '../../backup/job.ts'
import { objectChunks } from '../../backup/object-chunks.ts'
import {
  type ChunkConsumer,
  presenceOf,
  type SourceContent,
  type SourceFile,
  type SourcePiece,
} from '../../backup/restore-source.ts'
import type { Bucket } from '../../base/bucket.ts'
import type { ArchivedFile, LogPiece, StoredObject } from '../format/tier-manifest.ts'
import type { ObjectSizes } from './survey.ts'

export interface BucketObjects {
  readonly bucket: Bucket
  readonly job: Job
  readonly sizes: ObjectSizes
}

/** Returns a bucket object as a source for a restore. @param what names its content in error messages */
export function objectContent(
  objects: BucketObjects,
  { bytes, crc, key }: StoredObject,
  what: string,
): SourceContent {
  const presence = presenceOf(objects.sizes.get(key), bytes)
  const name = `${objects.bucket.url}/${key} (${what})`
  const read = async (take?: ChunkConsumer): Promise<string | undefined> => {
    let [at, foundCrc] = [0, 0]
    for await (const chunk of objectChunks(objects, key, { at: 0, bytes })) {
      take?.(chunk, at)
      foundCrc = crc32(chunk, foundCrc)
      at += chunk.length
    }
    if (at < bytes) return `${name} ${at === 0 ? 'is missing' : `has only ${at} of ${bytes} bytes`}`
    return foundCrc === crc ? undefined : `${name} does not match its checksum`
  }
  return { bytes, presence, read }
}

export function pieceContent(objects: BucketObjects, piece: LogPiece): SourcePiece {
  const { bytes, from } = piece
  return { from, ...objectContent(objects, piece, `log offsets ${from} to ${from + bytes}`) }
}

/** Returns an archived file as a source for a restore. Reading stops at its first missing byte. */
export function fileContent(objects: BucketObjects, file: ArchivedFile): SourceFile {
  const { bucket, sizes } = objects
  const { extents, path } = file
  const read = async (take?: ChunkConsumer): Promise<string | undefined> => {
    const hash = createHash('sha256')
    let position = 0
    for (const [key, at, bytes] of extents) {
      const end = position + bytes
      for await (const chunk of objectChunks(objects, key, { at, bytes })) {
        take?.(chunk, position)
        hash.update(chunk)
        position += chunk.length
      }
      if (position < end)
        return `${bucket.url}/${key} (${path}) is ${sizes.has(key) ? 'too short' : 'missing'}`
    }
    if (hash.digest('hex') === file.sha256) return undefined
    return `${path} in ${bucket.url} (${extents.map(([key]) => key).join(', ')}) does not match its checksum`
  }
  const parts = extents.map(([key, at, bytes]) => presenceOf(sizes.get(key), at + bytes))
  const begun = parts.every((each) => each === 'whole') ? 'whole' : 'partial'
  return { path, bytes: file.bytes, presence: parts[0] === 'missing' ? 'missing' : begun, read }
}
