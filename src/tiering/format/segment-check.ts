import type { Bucket } from '../../base/bucket.ts'
import { pushAll } from '../../base/lists.ts'
import { firstFew } from '../../base/written/first-few.ts'
import { entryOf, type ManifestEntry, segmentOf } from '../../store/segments/manifest.ts'
import type { Piece } from '../../store/segments/piece-cache.ts'
import type { Run, Segment } from '../../store/segments/run.ts'
import { type BlockRow, pageOf, ROW_VALUES, rowIn, tablesOf } from '../../store/segments/segment-format.ts'
import { indexPieces } from '../../store/segments/segment-reads.ts'
import { blockPiece } from '../../store/segments/segment-tables.ts'
import { ObjectFault, orFault, readDirectory } from './manifest-log.ts'

const CHUNK_BYTES = 8 * 1024 * 1024

export interface SegmentCheckParts {
  readonly bucket: Bucket
  /** The sizes of all objects in the bucket, by key. */
  readonly listed: ReadonlyMap<string, number>
  /** Whether to read the whole segment, and not only its table of contents. */
  readonly isFull: boolean
  readonly onRead?: (bytes: number) => Promise<void> | void
}

/**
 * Checks a segment in the bucket, or a volume with its members.
 * @returns a result without a segment if the table of contents is lost
 * @throws BucketError
 */
export async function checkSegment(
  parts: SegmentCheckParts,
  key: string,
  entry: ManifestEntry,
): Promise<{ segment?: Segment; faults: string[] }> {
  const { bucket, isFull, listed } = parts
  const lost = `The messages that it has are before log offset ${Number.parseInt(entry.name, 10)}`
  const bytes = listed.get(key)
  if (bytes !== entry.bytes)
    return {
      faults: [
        `${key} ${bytes === undefined ? 'is missing' : `has ${bytes} of ${entry.bytes} bytes`}. ${lost}`,
      ],
    }
  const read = await orFault(readDirectory(bucket, key, entry))
  if (read instanceof ObjectFault) return { faults: [`${key} has a damaged directory. ${lost}`] }
  const segment = segmentOf(entry, read.directory, () => false)
  const faults = isFull ? await contentFaults(parts, key, segment) : []
  for (const member of segment.members ?? []) {
    const { layout, object = '' } = member
    if (isFull || listed.get(object) !== member.bytes)
      pushAll(
        faults,
        (await checkSegment(parts, object, { ...entryOf(member), whole: [[0, layout.runCount]] })).faults,
      )
  }
  return { segment, faults }
}

async function contentFaults(parts: SegmentCheckParts, key: string, segment: Segment): Promise<string[]> {
  const read = pieceReaderOf(parts, key)
  const pages = new Map<number, Buffer>()
  let isWorn = false
  for (const piece of indexPieces(segment)) {
    const page = await read(piece)
    if (page && !segment.members) pages.set(piece.at, page)
    isWorn ||= !page
  }
  const lost: string[] = []
  const blocks = segment.members
    ? []
    : segment.named.flatMap((run) => blockRowsOf(run, pages).map((row) => ({ run, row })))
  for (const { row, run } of blocks.sort((one, other) => (one.row?.at ?? 0) - (other.row?.at ?? 0))) {
    const { end, from } = row ?? run
    if (!row || !(await read(blockPiece(segment, row))))
      lost.push(`${run.topic}/${run.queueId} from offset ${from} to ${end - 1}`)
  }
  if (lost.length > 0) return [`${key} has lost the messages of ${firstFew([...new Set(lost)]).join(', ')}`]
  return isWorn ? [`${key} has a damaged index`] : []
}

/** Returns a run's rows of the block table. A row is undefined if both of its copies are damaged. */
function blockRowsOf(
  { end, endBlock, firstBlock, from, segment }: Run,
  pages: ReadonlyMap<number, Buffer>,
): (BlockRow | undefined)[] {
  const { blocks, blocksCopy } = tablesOf(segment.layout)
  const rows = Array.from({ length: endBlock - firstBlock }, (_, index) => {
    const block = firstBlock + index
    const page =
      pages.get(pageOf(blocks, block * ROW_VALUES).at) ?? pages.get(pageOf(blocksCopy, block * ROW_VALUES).at)
    return page && rowIn(page, block)
  })
  return rows.filter((row) => !row || (row.end > from && row.from < end))
}

/** Returns a function that reads an object's blocks in ascending order, in large chunks. Damage gives undefined. */
function pieceReaderOf(
  { bucket, onRead }: SegmentCheckParts,
  key: string,
): (piece: Piece) => Promise<Buffer | undefined> {
  let [chunk, chunkAt]: [Buffer, number] = [Buffer.alloc(0), 0]
  return async ({ at, bytes, isIntact }) => {
    if (at < chunkAt || at + bytes > chunkAt + chunk.length) {
      chunk = (await bucket.get(key, { at, bytes: Math.max(bytes, CHUNK_BYTES) })) ?? Buffer.alloc(0)
      chunkAt = at
      await onRead?.(chunk.length)
    }
    const content = chunk.subarray(at - chunkAt, at - chunkAt + bytes)
    return content.length === bytes && isIntact(content) ? content : undefined
  }
}
