import type { JsonFields } from '../../../protocol/json/json-fields.ts'

/** The clocks of a member at the time of its report. */
export interface ReportedClock {
  readonly machineMs: number
  /** See `GroupClock`. */
  readonly aheadMs: number
  readonly isSettled: boolean
  readonly monoMs: number
  /** For each other member, `monoMs` of its last report plus the time since the arrival. That shows the round trip. */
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
