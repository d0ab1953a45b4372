/** In place of a remedy: the check has neither passed nor failed, because it was not allowed. */
export const SKIPPED = 'nothing, or use an account with more permissions'

/** In place of a remedy: the check says nothing, because clients are not where the command runs. */
export const OUTSIDE_ONLY = 'run ternmq doctor where the clients run, outside of the container'

/** Adds a row. Without `todo`, the check has passed. */
export type Report = (what: string, finding: string, todo?: string) => void
