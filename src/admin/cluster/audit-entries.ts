import {
  AUDIT_PARTS,
  type AuditEntry,
  type AuditFilter,
  type AuditPart,
  decodeAuditPage,
} from '../../protocol/body/audit-entries.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { VerbContext } from '../verb.ts'

/**
 * Reads the audit log of a server, the newest entry first.
 * @param countMax number of entries to read from each part of the log
 * @throws ClientError
 */
export async function auditEntriesAt(
  { cluster, signal }: Pick<VerbContext, 'cluster' | 'signal'>,
  address: string,
  { kind, ...filter }: AuditFilter & { readonly kind?: AuditPart | undefined },
  countMax: number,
): Promise<AuditEntry[]> {
  const found = new Map<string, AuditEntry>()
  for (const part of kind === undefined ? AUDIT_PARTS : [kind]) {
    const end = found.size + countMax
    let cursor: string | undefined
    do {
      signal.throwIfAborted()
      const fields = { ...filter, part, cursor, max: end - found.size }
      const page = decodeAuditPage(
        (await cluster.broker(address, RequestCode.TERN_GET_AUDIT_LOG, fields)).body,
      )
      for (const entry of page.entries) if (!found.has(entry.id)) found.set(entry.id, entry)
      cursor = page.cursor
    } while (cursor !== undefined && found.size < end)
  }
  // An entry id ends with a counter, which orders the entries of the same millisecond.
  return [...found.values()].sort(
    (one, other) => other.atMs - one.atMs || other.id.length - one.id.length || (other.id > one.id ? 1 : -1),
  )
}
