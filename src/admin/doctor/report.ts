/** The remedy text for a check that was skipped because the user lacks permission. */
export const NO_PERMISSION_REMEDY = 'nothing, or use an account with more permissions'

/** The remedy text for a check that is inconclusive because doctor does not run where the clients do. */
export const RUN_OUTSIDE_REMEDY = 'run ternmq doctor where the clients run, outside of the container'

/**
 * Adds a row to the doctor report. `todo` is the remedy; without it, the check has passed.
 * @param result `skipped` if the check has neither passed nor failed, although there is a `todo`
 */
export type Report = (what: string, finding: string, todo?: string, result?: 'skipped') => void

/** Explains that a broker's advertised address cannot be tested, because doctor runs beside the broker. */
export function untestedText(gets: string, problem: string, direct: string): string {
  return (
    `not tested: ${gets}, which ${problem}. This command runs beside the broker, and uses ${direct}. ` +
    'From here, a port mapping and a wrong address look the same'
  )
}
