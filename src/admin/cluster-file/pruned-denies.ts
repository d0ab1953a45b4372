import { subjectOf } from '../../auth/acl-table.ts'
import type { FileAcl } from './acl-file.ts'
import { entryOf } from './file-entries.ts'

/**
 * Returns a subject that would lose a Deny, but keep an Allow of the Default policy. Kafka's ACLs move an Allow
 * there, so the author of a file may not know it.
 * @param users those that stay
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
