import type { Run } from '../../store/segments/run.ts'
import { GROUP_VALUES, ROW_VALUES } from '../../store/segments/segment-format.ts'
import { SegmentTables } from '../../store/segments/segment-tables.ts'
import type { Segments } from '../../store/segments/segments.ts'
import { memberRun } from '../../store/segments/volume.ts'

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
