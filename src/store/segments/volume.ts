// A volume is a segment without records. Each row of its block table stands for a run of another segment in the bucket.
import type { Run, Segment, VolumeMember } from './run.ts'
import { BLOCKS_MAX, type BlockRow, tablesOf } from './segment-format.ts'

/** The segments that hold the records: a volume's members, or an ordinary segment itself. */
export function dataSegmentsOf(segment: Segment): readonly Segment[] {
  return segment.members ?? [segment]
}

/** Builds a `Segment` for a member of a volume. It has no runs in memory; the volume's rows describe them. */
export function memberSegment(member: VolumeMember, label: string): Segment {
  return {
    ...member,
    label,
    recordBytes: tablesOf(member.layout).times.at,
    isRemote: true,
    hasDeleted: false,
    members: undefined,
    named: [],
    runs: [],
  }
}

/** Encodes a run as a row of a volume's block table. `member` is the index of the run's segment in the volume. */
export function memberRow(
  { bytes, end, endBlock, firstBlock, from, lastStoredMs }: Run,
  member: number,
): BlockRow {
  return { from, end, lastStoredMs, bytes, at: member * BLOCKS_MAX + firstBlock, crc: endBlock }
}

/** Decodes a row of a volume into the run of the member segment, clipped to `run`. The result can be empty. */
export function memberRun(run: Run, { at, bytes, crc, end, from, lastStoredMs }: BlockRow): Run {
  return {
    ...run,
    segment: dataSegmentsOf(run.segment)[Math.floor(at / BLOCKS_MAX)] as Segment,
    from: Math.max(from, run.from),
    end: Math.min(end, run.end),
    bytes,
    lastStoredMs,
    firstBlock: at % BLOCKS_MAX,
    endBlock: crc,
  }
}
