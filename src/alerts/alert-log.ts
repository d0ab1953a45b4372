import type { Logger } from '../base/host.ts'
import { type AlertNotice, byKindAndStatus } from './notice.ts'

/** How many notices of the same kind and status get their own log line in one check. */
const LINES_MAX = 20

/** When a check has too many alert notices to log singly, the rest are listed by subject, this many per line. */
const SUBJECTS_PER_LINE = 100

/** Logs the notices of one check. Firing and resolved share a log level, so that `logLevel` keeps both or neither. */
export function logNotices(log: Logger, notices: readonly AlertNotice[]): void {
  for (const list of byKindAndStatus(notices).values()) {
    for (const notice of list.slice(0, LINES_MAX)) log.warn(notice, `alert ${notice.status}`)
    for (let at = LINES_MAX; at < list.length; at += SUBJECTS_PER_LINE) {
      const { kind, status } = list[at] as AlertNotice
      const subjects = list.slice(at, at + SUBJECTS_PER_LINE).map(({ subject }) => subject)
      log.warn({ kind, subjects }, `more alerts ${status}`)
    }
  }
}
