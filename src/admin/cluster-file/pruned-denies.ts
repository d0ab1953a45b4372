import { subjectOf } from '../../auth/acl-table.ts'
import type { FileAcl } from './acl-file.ts'
import { entryOf } from './file-entries.ts'

/**
 * Finds a subject whose access pruning would widen: it loses a Deny but keeps an Allow in the Default policy. Kafka
 * ACLs move an Allow there, so the file's author may not know of it.
 * @param users the users that remain
 */
export function widenedByPruning(
  now: FileAcl,
  wanted: FileAcl['rights'],
  users: FileAcl['users'],
): string | undefined {
  const hasDefaultAllow = (subject: string): boolean =>
    Object.values(entryOf(now.defaultRights, subject) ?? {}).some(({ decision }) => decision === 'Allow')
  const losesDeny = (subject: string): boolean =>
    Object.entries(entryOf(now.rights, subject) ?? {}).some(
      ([resource, { decision }]) => decision === 'Deny' && !entryOf(entryOf(wanted, subject), resource),
    )
  return Object.keys(users).map(subjectOf).filter(hasDefaultAllow).find(losesDeny)
}
