import { isMachine, type Machine } from '../measure/machine.ts'
import { appendRecord, type Recorded, readRecords } from '../measure/records.ts'
import { logProgress } from '../measure/report.ts'
import { ReportTarget } from '../measure/report-target.ts'
import { beginResults } from '../measure/result-file.ts'
import { type ChosenServers, chosenPlans } from './server-choice.ts'
import type { MasterRole, ServerPlan } from './server-plan.ts'

/** A bench that runs each chosen server on a new store, run by run. */
export interface ServerBench<Result extends Recorded & { readonly label: string }> {
  /** Name of the bench and of its section in a document. */
  readonly name: string
  readonly options: ChosenServers & {
    readonly write?: string | undefined
    readonly from?: readonly string[] | undefined
  }
  readonly runs: number
  /** See `PlanOptions`. */
  readonly masterRole?: MasterRole
  /** Returns the servers of one run. Default: those of `chosenPlans`. */
  readonly plans?: () => Promise<readonly ServerPlan[]>
  readonly measure: (run: number, plan: ServerPlan) => Promise<Result>
  /** Progress text of a result. */
  readonly progress: (result: Result) => string
  readonly isResult: (record: Recorded) => record is Result
  readonly report: (machines: readonly Machine[], results: readonly Result[]) => string
}

/** Measures, or reads earlier results, and writes the report. */
export async function runServerBench<Result extends Recorded & { readonly label: string }>(
  bench: ServerBench<Result>,
): Promise<void> {
  const { name, options, report, isResult } = bench
  const target = new ReportTarget(options, name)
  const files = options.from ?? [await measured(bench)]
  target.write(report(readRecords(files, isMachine), readRecords(files, isResult)))
}

/** @returns path of the result file */
async function measured<Result extends Recorded & { readonly label: string }>({
  name,
  options,
  runs,
  masterRole,
  plans = () => chosenPlans(options, masterRole),
  measure,
  progress,
}: ServerBench<Result>): Promise<string> {
  const file = beginResults(name)
  for (let run = 1; run <= runs; run++) {
    for (const plan of await plans()) {
      const result = await measure(run, plan)
      appendRecord(file, result)
      logProgress(`run ${run} ${result.label.padEnd(9)} ${progress(result)}`)
    }
  }
  return file
}
