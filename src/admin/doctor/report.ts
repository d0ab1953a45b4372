/** In place of a remedy: the check has neither passed nor failed, because it was not allowed. */
export const SKIPPED = 'nothing, or use an account with more permissions'

/** In place of a remedy: the check says nothing, because clients are not where the command runs. */
export const OUTSIDE_ONLY = 'run ternmq doctor where the clients run, outside of the container'

/**
 * Adds a row. Without `todo`, the check has passed.
 * @param result `skipped` if the check has neither passed nor failed, although there is a `todo`
 */
export type Report = (what: string, finding: string, todo?: string, result?: 'skipped') => void

/** The finding for an address that cannot be tested, because the command runs beside the broker. */
export function untestedText(gets: string, problem: string, direct: string): string {
  return (
    `not tested: ${gets}, which ${problem}. This command runs beside the broker, and uses ${direct}. ` +
    'From here, a port mapping and a wrong address look the same'
  )
}
