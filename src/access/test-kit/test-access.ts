import { AccessControl, type AccessParts } from '../access-control.ts'

/** Returns the rules for a gateway of a test broker. Default: no users, no barrier, and audit entries are dropped. */
export function testAccess(
  { host, quotas }: Pick<AccessParts, 'host' | 'quotas'>,
  given: Partial<AccessParts> = {},
): AccessControl {
  const auditLog = { add: () => undefined, page: async () => ({ entries: [], cursor: undefined }) }
  return new AccessControl({ protocol: 'test', host, quotas, authority: undefined, auditLog, ...given })
}
