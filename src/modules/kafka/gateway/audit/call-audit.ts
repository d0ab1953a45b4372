import type { AnyHandler, KafkaCaller } from '../call.ts'
import { ErrorCode, errorNameOf } from '../codec/error-code.ts'
import type { Draft } from '../codec/schema.ts'
import type { AuditItem } from './audit-items.ts'

/** Errors that are not audited: the client repeats the call at the leader, which logs it. */
const REDIRECTIONS: ReadonlySet<number> = new Set([
  ErrorCode.NOT_CONTROLLER,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
])

/** Maximum number of items shown in one audit log entry. */
const ITEMS_SHOWN_MAX = 500

/** Writes a call to the audit log: one entry per distinct outcome among the items of the handler's `audit`. */
export function auditCall(
  { api, audit, isRepeated }: AnyHandler,
  request: unknown,
  response: Draft<unknown>,
  { clientId, connection }: KafkaCaller,
): void {
  if (audit === 'none') return
  const name = `KAFKA${api.name.replace(/[A-Z]/g, '_$&').toUpperCase()}`
  for (const [code, items] of byErrorCode(audit(request, response, clientId))) {
    const outcome = outcomeOf(code)
    const subject = [...new Set(items.flatMap(({ subjects }) => subjects))].join(' ')
    const details = outcome === 'ok' ? detailsOf(items) : `(${errorNameOf(code)})`
    connection.caller.audit({ request: name, subject, details, outcome }, isRepeated ? 'messages' : 'changes')
  }
}

function byErrorCode(all: readonly AuditItem[]): Map<number, AuditItem[]> {
  const groups = new Map<number, AuditItem[]>()
  for (const item of all) {
    const code = item.errorCode ?? ErrorCode.NONE
    const items = groups.get(code) ?? []
    if (items.length < ITEMS_SHOWN_MAX) items.push(item)
    if (!REDIRECTIONS.has(code)) groups.set(code, items)
  }
  return groups
}

function outcomeOf(code: number): 'ok' | 'refused' | 'failed' {
  if (code === ErrorCode.NONE) return 'ok'
  return /_AUTH\w+_FAILED$/.test(errorNameOf(code)) ? 'refused' : 'failed'
}

function detailsOf(items: readonly AuditItem[]): string {
  return items
    .flatMap(({ details = [], subjects }) =>
      items.length > 1 && details.length > 0 ? [...subjects, ...details] : details,
    )
    .join(' ')
}
