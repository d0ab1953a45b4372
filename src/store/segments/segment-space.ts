import type { File, Host } from '../../base/host.ts'
import type { WorkSlices } from '../../base/work-slices.ts'
import { offsetName } from '../files/file-sequence.ts'
import type { Segment } from './run.ts'
import type { KeysOf } from './segment-builder.ts'
import { ROW_VALUES, tableEnd } from './segment-format.ts'
import { SegmentWriter, type WriterOptions } from './segment-writer.ts'

/** A segment's table of contents is stored three times: twice in the segment, and once in a separate file. */
const DIRECTORY_COPIES = 3

/** Allowance for rounding up to whole disk pages: one page each for the segment and for its directory copy. */
const ROUNDING_BYTES = 2 * 4096

const sizeOf = (buffers: readonly Buffer[]): number => buffers.reduce((sum, { length }) => sum + length, 0)

const NULL_FILE: File = {
  writeSync: sizeOf,
  write: async (buffers) => sizeOf(buffers),
  readSync: () => 0,
  read: async () => 0,
  datasync: async () => undefined,
  datasyncSync: () => undefined,
  truncateSync: () => undefined,
  sizeSync: () => 0,
  closeSync: () => undefined,
}

/** Returns a segment writer that discards its output, to measure how large the segments would be. */
export function dryRunWriter(
  parts: {
    readonly random: Host['random']
    readonly slices: WorkSlices
    readonly keysOf: KeysOf | undefined
  },
  options: WriterOptions,
): SegmentWriter {
  const folder = {
    create: () => ({ name: `${offsetName(options.logEnd)}-${'0'.repeat(16)}`, file: NULL_FILE }),
    throwIfClosed: () => undefined,
    saveDirectory: async () => undefined,
    syncNames: async () => undefined,
    discard: async () => undefined,
  }
  return new SegmentWriter({ ...parts, folder, isDeleted: () => false, prepare: () => undefined }, options)
}

/** Estimates the disk space of this segment after a rewrite that keeps `liveBytes` of its records. */
export function spaceOf({ layout, recordBytes, runs }: Segment, liveBytes = recordBytes): number {
  const { directoryBytes, lookupCount, runCount } = layout
  const blockCount = runs.reduce((sum, { endBlock, firstBlock }) => sum + endBlock - firstBlock, 0)
  const valueCount = (2 * ROW_VALUES + 1) * blockCount + (lookupCount * liveBytes) / Math.max(recordBytes, 1)
  const directories = (DIRECTORY_COPIES * directoryBytes * runs.length) / runCount
  return tableEnd({ at: liveBytes, valueCount }) + directories + ROUNDING_BYTES
}
