import { isMachine, type Machine } from './machine.ts'
import { type Recorded, readRecords } from './records.ts'
import { logProgress } from './report.ts'
import { ReportTarget } from './report-target.ts'

/** Options of each bench that keeps its results in files. */
export const reportOptions = {
  write: { type: 'string' },
  from: { type: 'string', multiple: true },
  help: { type: 'boolean', default: false },
} as const

interface RecordedBench<Result extends Recorded> {
  /** Name of the markers in the document. */
  readonly section: string
  /** @returns path of the result file */
  readonly measure: () => Promise<string>
  readonly isResult: (record: Recorded) => record is Result
  readonly report: (machines: readonly Machine[], results: readonly Result[]) => string
}

/**
 * Measures, or reads the files of `--from`, and writes the report.
 * @returns the results in the report
 */
export async function measureAndReport<Result extends Recorded>(
  options: {
    readonly write?: string | undefined
    readonly from?: readonly string[] | undefined
    readonly quick?: boolean
  },
  { section, measure, isResult, report }: RecordedBench<Result>,
): Promise<Result[]> {
  const target = new ReportTarget(options, section)
  const files = options.from ?? [await measure()]
  const results = readRecords(files, isResult)
  target.write(report(readRecords(files, isMachine), results))
  if (options.quick) logProgress('--quick is a trial: its figures are no measurement')
  return results
}
