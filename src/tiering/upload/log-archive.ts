import { sideBySide } from '../../base/side-by-side.ts'
import { type Range, RangeSet } from '../../store/files/range-set.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { LogPiece } from '../format/tier-manifest.ts'
import { type FilePart, type ObjectWriter, STREAMS } from './object-writer.ts'
import type { OpenFiles } from './open-files.ts'

const PIECE_BYTES = 32 * 1024 * 1024
/** A slow log leaves a small piece in each round. So many of them are uploaded again as one. */
const SMALL_BYTES = 512 * 1024
const SMALL_COUNT_MAX = 64

/** The copy of the local log in the bucket. */
export class LogArchive {
  /** Ascending. */
  pieces: readonly LogPiece[]
  readonly #store: MessageStore
  readonly #writer: ObjectWriter

  /** @param known pieces of this log */
  constructor(store: MessageStore, writer: ObjectWriter, known: readonly LogPiece[]) {
    this.#store = store
    this.#writer = writer
    this.pieces = known
  }

  /** Forgets the pieces that the next snapshot does not need. @returns those that it lacks before an offset */
  plan(end: number): Range[] {
    const { files, minOffset } = this.#store.log
    const kept = this.pieces.filter(({ from }) => from >= minOffset)
    const lastFileAt = files.startOf(kept.at(-1)?.from ?? 0)
    const firstSmall = kept.findLastIndex(({ bytes, from }) => bytes >= SMALL_BYTES || from < lastFileAt) + 1
    this.pieces = kept.length - firstSmall > SMALL_COUNT_MAX ? kept.slice(0, firstSmall) : kept
    const uploaded = new RangeSet(this.pieces.map(({ bytes, from }) => ({ from, end: from + bytes })))
    return files.starts
      .filter((from) => from < end)
      .flatMap((from) => uploaded.outside({ from, end: Math.min(from + files.fileBytes, end) }))
      .flatMap(piecesOf)
  }

  /** Opens written ranges. @returns their upload, for the time when they are committed and durable */
  prepare(ranges: readonly Range[], files: OpenFiles): () => Promise<void> {
    const opened = ranges.map((range) => ({ range, part: this.partOf(range, files) }))
    return async () =>
      void (await sideBySide(opened, STREAMS, ({ part, range }) => this.#upload(range, part)))
  }

  partOf({ end, from }: Range, open: OpenFiles): FilePart {
    const { files } = this.#store.log
    const start = files.startOf(from)
    return open.partOf(files.pathOf(start), from - start, end - from)
  }

  async #upload({ end, from }: Range, part: FilePart): Promise<void> {
    const { damage, log } = this.#store
    const stored = await this.#writer.parts('log', [part], (chunk, at) => {
      if (this.#store.isOpen && log.files.has(from)) log.files.check?.verify(chunk, from + at)
      damage.refuseWaiting(from, end)
    })
    this.pieces = [...this.pieces, { from, ...stored }].sort((one, other) => one.from - other.from)
  }
}

function piecesOf({ end, from }: Range): Range[] {
  return Array.from({ length: Math.ceil((end - from) / PIECE_BYTES) }, (_, index) => ({
    from: from + index * PIECE_BYTES,
    end: Math.min(from + (index + 1) * PIECE_BYTES, end),
  }))
}
