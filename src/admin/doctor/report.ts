/** In place of a remedy: the check has neither passed nor failed, because it was not allowed. */
export const SKIPPED = 'nothing, or use an account with more permissions'

/** Adds a row. Without `todo`, the check has passed. */
export type Report = (what: string, finding: string, todo?: string) => void
