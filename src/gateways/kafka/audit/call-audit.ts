import type { Logger } from '../../../base/host.ts'
import type { AuditLog } from '../../../broker/audit/audit-log.ts'
import type { Caller } from '../call.ts'
import type { AnyApi } from '../codec/api.ts'
import { ErrorCode, errorNameOf } from '../codec/error-code.ts'
import type { CallAuditor } from '../kafka-parts.ts'
import { type AuditItem, auditRules } from './audit-items.ts'

/** The client repeats such a call at the leader, which logs it. */
const REDIRECTIONS: ReadonlySet<number> = new Set([
  ErrorCode.NOT_CONTROLLER,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
])

/** An entry has no room for more. */
const ITEMS_SHOWN_MAX = 500

/** Writes the changes of Kafka clients to the audit log: one entry for each call and outcome. */
export class CallAudit implements CallAuditor {
  readonly #auditLog: Pick<AuditLog, 'add'>
  readonly #log: Logger

  constructor(auditLog: Pick<AuditLog, 'add'>, log: Logger) {
    this.#auditLog = auditLog
    this.#log = log
  }

  responded(api: AnyApi, request: unknown, response: unknown, { clientId, connection }: Caller): void {
    const rule = auditRules.get(api)
    if (!rule) return
    const [user, address] = [connection.principal?.name, connection.remote.host]
    const name = `KAFKA${api.name.replace(/[A-Z]/g, '_$&').toUpperCase()}`
    for (const [code, items] of byErrorCode(rule.itemsOf(request, response, clientId))) {
      const outcome = outcomeOf(code)
      const subject = [...new Set(items.flatMap(({ subjects }) => subjects))].join(' ')
      const details = outcome === 'ok' ? detailsOf(items) : `(${errorNameOf(code)})`
      const event = { user: user ?? '', address, via: 'kafka', request: name, subject, details, outcome }
      this.#auditLog.add(event, rule.kind)
      if (rule.kind === 'changes' && user !== undefined && outcome !== 'refused')
        this.#log.info({ user, request: name, subject, peer: connection.address, address, outcome }, 'audit')
    }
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
