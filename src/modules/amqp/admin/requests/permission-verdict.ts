import { resumeLogin } from '../../../../auth/authority.ts'
import type { Action } from '../../../../auth/policy.ts'
import { type Verdict, verdictOfEntry } from '../../../../auth/principal.ts'
import { isInVhost } from '../../../../auth/resource.ts'
import { entryInVhost, type VhostOperation } from '../../../../auth/vhost-policies.ts'
import { MqError } from '../../../../base/errors.ts'
import { queueOfSubject } from '../../../../protocol/body/alerts.ts'
import type { AdminParts, PermissionTest } from '../../../contract/management.ts'
import { DEFAULT_EXCHANGE } from '../../model/types/vhost-reports.ts'

const OPERATIONS: Readonly<Partial<Record<Action, VhostOperation>>> = {
  Pub: 'write',
  Sub: 'read',
  Create: 'declare',
  Delete: 'delete',
}

/** Decides about a queue or an exchange, as `VhostPermit` does for a client. */
export function vhostVerdict(
  { management: { hostAccounts: accounts } }: AdminParts,
  { action, ip, resource: { name: subject, type }, loginKey }: PermissionTest,
): Verdict | undefined {
  if (!isInVhost(type)) return undefined
  const operation = OPERATIONS[action]
  if (!operation)
    throw new MqError('invalidParameter', 'queues and exchanges have the actions Pub, Sub, Create and Delete')
  const user = resumeLogin(accounts, loginKey)
  const username = user?.name ?? loginKey
  const refusal = user ? accounts.refusalOf(user, ip) : `there is no user ${username.slice(0, 100)}`
  if (!user || refusal !== undefined) return { isAllowed: false, reason: refusal ?? '' }
  const [vhost, name] = queueOfSubject(subject)
  const resource = { kind: type === 'Queue' ? 'queue' : 'exchange', vhost, name } as const
  const found = user.policies && entryInVhost(user.policies, [action], resource, ip)
  if (found) return verdictOfEntry(user, found)
  const rights = accounts.rightsOf(user)
  const isSend = type === 'Queue' && action === 'Pub'
  if (isSend && rights.may('write', { kind: 'exchange', vhost, name: DEFAULT_EXCHANGE }, ip))
    return {
      isAllowed: true,
      reason: `${username} may publish to the default exchange, which reaches all queues`,
    }
  if (!rights.byPermission(operation, resource))
    return { isAllowed: false, reason: `no policy or permission of ${username} applies to this from ${ip}` }
  const limit = isSend ? ', but not for AMQP 0-9-1, which needs the default exchange' : ''
  return { isAllowed: true, reason: `the rights of ${username} in the virtual host allow it${limit}` }
}
