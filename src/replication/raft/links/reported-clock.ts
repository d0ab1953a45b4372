import type { JsonFields } from '../../../protocol/json/json-fields.ts'

/** The clocks of a member at the time of its report. */
export interface ReportedClock {
  readonly machineMs: number
  /** How far the machine's clock is ahead of the Raft group's common clock. Negative if it is behind. */
  readonly aheadMs: number
  readonly isSettled: boolean
  readonly monoMs: number
  /** For each other member, the `monoMs` of its last report plus the time since arrival. This measures round trips. */
  readonly echoes: readonly { readonly name: string; readonly monoMs: number }[]
}

/** @returns undefined for a member of a release before 0.12.0 */
export function readClock(report: JsonFields): ReportedClock | undefined {
  const fields = report.optionalObject('clock')
  return (
    fields && {
      machineMs: fields.integer('machineMs'),
      aheadMs: fields.integer('aheadMs'),
      isSettled: fields.flag('isSettled'),
      monoMs: fields.integer('monoMs'),
      echoes: fields.objects('echoes', (each) => ({
        name: each.text('name'),
        monoMs: each.integer('monoMs'),
      })),
    }
  )
}
