import type { Run } from './run.ts'
import { GROUP_VALUES, ROW_VALUES } from './segment-format.ts'
import { SegmentTables } from './segment-tables.ts'
import type { Segments } from './segments.ts'
import { memberRun } from './volume.ts'

/** The runs that a run of a volume stands for. It reads ahead, for callers that follow the volume's directory. */
export function memberRunsOf({ damage, reads }: Segments, run: Run): Promise<Run[]> {
  return reads.find(function* () {
    const tables = new SegmentTables(run.segment, damage)
    const runs: Run[] = []
    for (let block = run.firstBlock; block < run.endBlock; block++) {
      tables.expect(block * ROW_VALUES, block * ROW_VALUES + GROUP_VALUES)
      const row = yield* tables.row(block)
      if (row && row.end > run.from && row.from < run.end) runs.push(memberRun(run, row))
    }
    return runs
  })
}
