// Entries of the audit log, and TERN_GET_AUDIT_LOG (docs/tools/audit-log.md).

import { JsonFields } from '../json/json-fields.ts'

/** Categories of the audit log. Each has its own files, so that one cannot push out the entries of another. */
export const AUDIT_PARTS = ['changes', 'messages', 'refusals'] as const
export type AuditPart = (typeof AUDIT_PARTS)[number]

const OUTCOMES = ['ok', 'refused', 'failed'] as const
export type AuditOutcome = (typeof OUTCOMES)[number]

/** An audited request with its sender and its outcome. Unknown values are empty strings. */
export interface AuditEvent {
  readonly user: string
  /** The sender's IP address. */
  readonly address: string
  /** The name that the sending program has given for itself. */
  readonly via: string
  /** Name of the request code. */
  readonly request: string
  /** The resources that the request is about, such as `Topic:orders Group:billing`. */
  readonly subject: string
  readonly details: string
  readonly outcome: AuditOutcome
}

/** An audit event with its repetitions. If the audit log has several lines with the same id, the last one counts. */
export interface AuditEntry extends AuditEvent {
  readonly id: string
  readonly atMs: number
  /** Time of the event's last repetition. */
  readonly lastMs: number
  readonly count: number
}

/** Selects entries. All given conditions must be met. */
export interface AuditFilter {
  readonly user?: string | undefined
  /** Matches a substring of the request's name, ignoring case. */
  readonly request?: string | undefined
  /** Matches a substring of any text field, ignoring case. */
  readonly grep?: string | undefined
  readonly fromMs?: number | undefined
  readonly toMs?: number | undefined
}

/** Entries of one audit log category, newest first. */
export interface AuditPage {
  readonly entries: readonly AuditEntry[]
  /** Cursor for requesting the next page of audit entries. Undefined on the last page. */
  readonly cursor?: string | undefined
}

export function encodeAuditPage(page: AuditPage): Buffer {
  return Buffer.from(JSON.stringify(page))
}

/** @throws MqError badBody */
export function decodeAuditPage(body: Buffer): AuditPage {
  const fields = JsonFields.ofBody(body, 'audit log')
  return { entries: fields.objects('entries', readAuditEntry), cursor: fields.optionalText('cursor') }
}

/** @throws MqError badBody */
export function readAuditEntry(fields: JsonFields): AuditEntry {
  return {
    id: fields.text('id'),
    atMs: fields.integer('atMs'),
    lastMs: fields.integer('lastMs'),
    count: fields.integer('count'),
    user: fields.text('user'),
    address: fields.text('address'),
    via: fields.text('via'),
    request: fields.text('request'),
    subject: fields.text('subject'),
    details: fields.text('details'),
    outcome: fields.word('outcome', OUTCOMES),
  }
}
