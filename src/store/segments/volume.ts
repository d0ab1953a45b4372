// A volume is a segment without records. Each row of its block table stands for a run of another segment in the bucket.
import type { Member, Run, Segment } from './run.ts'
import { BLOCKS_MAX, type BlockRow, tablesOf } from './segment-format.ts'

/** The members of a volume; any other segment itself. */
export function leavesOf(segment: Segment): readonly Segment[] {
  return segment.members ?? [segment]
}

/** A member has no runs in memory. */
export function memberSegment(member: Member, label: string): Segment {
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

/** @param member the index of the run's segment */
export function memberRow(
  { bytes, end, endBlock, firstBlock, from, lastStoredMs }: Run,
  member: number,
): BlockRow {
  return { from, end, lastStoredMs, bytes, at: member * BLOCKS_MAX + firstBlock, crc: endBlock }
}

/** The run that a row stands for, within the offsets and with the `latestMs` of the volume's run. It can be empty. */
export function memberRun(run: Run, { at, bytes, crc, end, from, lastStoredMs }: BlockRow): Run {
  return {
    ...run,
    segment: leavesOf(run.segment)[Math.floor(at / BLOCKS_MAX)] as Segment,
    from: Math.max(from, run.from),
    end: Math.min(end, run.end),
    bytes,
    lastStoredMs,
    firstBlock: at % BLOCKS_MAX,
    endBlock: crc,
  }
}
