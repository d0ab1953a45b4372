import { mapConcurrently } from '../../base/map-concurrently.ts'
import type { Broker } from '../../broker/broker.ts'
import type { LogBytes } from '../../store/commit-log/whole-records.ts'
import { type Range, RangeSet } from '../../store/files/range-set.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { LogPiece } from '../format/tier-manifest.ts'
import { LocalTopicFilter, omitsUploadableTopic } from './local-topic-filter.ts'
import { type ObjectWriter, PARALLEL_UPLOADS } from './object-writer.ts'
import type { OpenFiles } from './open-files.ts'
import type { FilePart } from './part-reader.ts'

const PIECE_BYTES = 32 * 1024 * 1024
/** Uploaded log pieces below this size are merged into one object when a slowly growing log has left many. */
const SMALL_PIECE_BYTES = 512 * 1024
const SMALL_PIECES_MAX = 64

/** The copy of the local log in the bucket. */
export class LogArchive {
  /** The uploaded pieces of the log, in ascending order. */
  pieces: readonly LogPiece[]
  readonly #broker: Broker
  readonly #store: MessageStore
  readonly #writer: ObjectWriter

  /** @param known the pieces of this log that are already in the bucket */
  constructor(broker: Broker, writer: ObjectWriter, known: readonly LogPiece[]) {
    this.#broker = broker
    this.#store = broker.store
    this.#writer = writer
    this.pieces = known
  }

  /** Drops the pieces that the next snapshot does not need, and returns the ranges before `end` still to upload. */
  planUploads(end: number): Range[] {
    const { files, minOffset } = this.#store.log
    const kept = this.pieces.filter(
      ({ from, withheld = [] }) => from >= minOffset && !omitsUploadableTopic(this.#broker, withheld),
    )
    const lastFileAt = files.startOf(kept.at(-1)?.from ?? 0)
    const firstSmall =
      kept.findLastIndex(({ bytes, from }) => bytes >= SMALL_PIECE_BYTES || from < lastFileAt) + 1
    this.pieces = kept.length - firstSmall > SMALL_PIECES_MAX ? kept.slice(0, firstSmall) : kept
    const uploaded = new RangeSet(this.pieces.map(({ bytes, from }) => ({ from, end: from + bytes })))
    return files.starts
      .filter((from) => from < end)
      .flatMap((from) => uploaded.outside({ from, end: Math.min(from + files.fileBytes, end) }))
      .flatMap(piecesOf)
  }

  /** Opens written log ranges. Returns their upload function, to call once they are committed and durable. */
  prepare(ranges: readonly Range[], files: OpenFiles): () => Promise<void> {
    const uploads = ranges.map((range) => this.#prepare(range, files))
    return async () => void (await mapConcurrently(uploads, PARALLEL_UPLOADS, (upload) => upload()))
  }

  partOf({ end, from }: Range, open: OpenFiles): FilePart {
    const { files } = this.#store.log
    const start = files.startOf(from)
    return open.partOf(files.pathOf(start), from - start, end - from)
  }

  #prepare({ end, from }: Range, open: OpenFiles): () => Promise<void> {
    const { damage, log } = this.#store
    const check = (chunk: Buffer, at: number): void => {
      if (this.#store.isOpen && log.files.has(from)) log.files.check?.verify(chunk, from + at)
      damage.throwIfAwaitingRepair(from, end)
    }
    const part = this.partOf({ from, end }, open)
    const file = this.#fileOf(from, open)
    const withholding = new LocalTopicFilter(this.#broker, from)
    const read: FilePart['read'] = async (target, at) => {
      check(target.fill(0, await part.read(target, at)), at)
      withholding.apply(target, from + at, file)
      return target.length
    }
    return async () => {
      const stored = withholding.isNeeded
        ? { ...(await this.#writer.parts('log', [{ ...part, read }])), withheld: [...withholding.topics] }
        : await this.#writer.parts('log', [part], check)
      this.pieces = [...this.pieces, { from, ...stored }].sort((one, other) => one.from - other.from)
    }
  }

  #fileOf(offset: number, open: OpenFiles): LogBytes {
    const { files } = this.#store.log
    const start = files.startOf(offset)
    const file = open.fileAt(files.pathOf(start))
    return {
      fileBytes: files.fileBytes,
      has: (at) => files.startOf(at) === start,
      startOf: (at) => files.startOf(at),
      readSync: (target, at) => file.readSync(target, at - start),
    }
  }
}

function piecesOf({ end, from }: Range): Range[] {
  return Array.from({ length: Math.ceil((end - from) / PIECE_BYTES) }, (_, index) => ({
    from: from + index * PIECE_BYTES,
    end: Math.min(from + (index + 1) * PIECE_BYTES, end),
  }))
}
