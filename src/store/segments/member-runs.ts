import type { Run } from './run.ts'
import { SegmentTables } from './segment-tables.ts'
import type { Segments } from './segments.ts'
import { memberRun } from './volume.ts'

/** Expands a run of a volume into the runs of the member segments that it refers to. */
export async function memberRunsOf({ damage, reads }: Segments, run: Run): Promise<Run[]> {
  const rows = await reads.find(() => new SegmentTables(run.segment, damage).timedRows(run))
  return rows
    .filter(({ end, from }) => end > run.from && from < run.end)
    .map((row) => ({ ...memberRun(run, row), latestMs: row.latestMs }))
}
