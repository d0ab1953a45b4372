import { overriddenDenies } from '../../auth/overridden-denies.ts'
import {
  type Acl,
  decodeAcl,
  isAllowed,
  type Policies,
  type PolicyEntry,
  policyText,
} from '../../auth/policy.ts'
import { resourcePatternText } from '../../auth/resource.ts'
import { MqError } from '../../base/errors.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { objectsOf } from '../cluster-file/acl-file.ts'

/** An ACL Deny policy that blocks less than its author may expect. */
interface WeakDenial {
  readonly finding: string
  readonly todo: string
  /** The resources of the Allow policies that make the Deny partly ineffective. */
  readonly resources: readonly string[]
}

/**
 * Finds a server's Deny policies that block less than expected. Empty if the policies cannot be read.
 * @param subject default: all users
 */
export async function weakDenials(
  cluster: Cluster,
  address: string,
  subject?: string,
): Promise<WeakDenial[]> {
  try {
    const code = subject === undefined ? RequestCode.AUTH_LIST_ACL : RequestCode.AUTH_GET_ACL
    const { body } = await cluster.broker(address, code, { subject })
    return objectsOf(body, 'rights')
      .map(({ whole }) => decodeAcl(whole, ''))
      .flatMap((acl) => [...overriddenDenials(acl), ...denialsBypassedByGet(acl)])
  } catch (error) {
    if (error instanceof MqError) return []
    throw error
  }
}

function overriddenDenials({ policies, subject }: Acl): WeakDenial[] {
  return overriddenDenies(policies).map(({ allow, deny }) => ({
    finding: `"${policyText(allow.type, allow.entry)}" takes precedence over "${policyText(deny.type, deny.entry)}" for ${subject}`,
    todo: 'remove the Allow with ternmq acl revoke',
    resources: [allow, deny].map(({ entry }) => resourcePatternText(entry.resource)),
  }))
}

function denialsBypassedByGet({ policies, subject }: Acl): WeakDenial[] {
  const all = [...policies].flatMap(([type, entries]) => entries.map((entry) => ({ type, entry })))
  const getters = all.filter(
    ({ entry }) =>
      entry.decision === 'Allow' && entry.actions.some((each) => each === 'Get' || each === 'All'),
  )
  return all
    .filter(
      ({ entry }) => entry.decision === 'Deny' && entry.actions.includes('Sub') && allowsGet(policies, entry),
    )
    .map((deny) => ({
      finding: `${subject} has Get, and so can read messages by key or id despite "${policyText(deny.type, deny.entry)}"`,
      todo: 'deny Sub,Get',
      resources: [deny, ...getters].map(({ entry }) => resourcePatternText(entry.resource)),
    }))
}

/** Whether the policies allow Get on an entry's topic name or prefix, testing each source address that they name. */
function allowsGet(policies: Policies, { resource, sourceIps }: PolicyEntry): boolean {
  if (resource.type !== 'Topic' && resource.type !== 'Any') return false
  const access = {
    resource: { type: 'Topic', name: resource.alias ?? resource.name },
    anyOf: ['Get'],
  } as const
  const ranges =
    sourceIps.length > 0
      ? sourceIps
      : ['0.0.0.0', ...[...policies.values()].flat().flatMap((each) => each.sourceIps)]
  return ranges.some((range) => isAllowed(policies, access, range.replace(/\/.*/, '')))
}
