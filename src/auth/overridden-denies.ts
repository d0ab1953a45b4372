import { isInRange } from './address-range.ts'
import type { Policies, PolicyEntry, TypedEntry } from './policy.ts'
import { comparePrecedence, matchesResource, type ResourcePattern } from './resource.ts'

/** Returns each Deny entry together with each overlapping Allow entry that overrides it. */
export function overriddenDenies(policies: Policies): { deny: TypedEntry; allow: TypedEntry }[] {
  const all = [...policies].flatMap(([type, entries]) => entries.map((entry) => ({ type, entry })))
  const allows = all.filter(({ entry }) => entry.decision === 'Allow')
  return all
    .filter(({ entry }) => entry.decision === 'Deny')
    .flatMap((deny) =>
      allows
        .filter((allow) => precedes(allow, deny) && overlap(allow.entry, deny.entry))
        .map((allow) => ({ deny, allow })),
    )
}

function precedes(allow: TypedEntry, deny: TypedEntry): boolean {
  if (allow.type !== deny.type) return allow.type === 'Custom'
  return comparePrecedence(allow.entry.resource, deny.entry.resource) < 0
}

function overlap(one: PolicyEntry, other: PolicyEntry): boolean {
  return (
    (coversName(one.resource, other.resource) || coversName(other.resource, one.resource)) &&
    (coversAction(one, other) || coversAction(other, one)) &&
    (coversAddress(one, other) || coversAddress(other, one))
  )
}

function coversName(wide: ResourcePattern, { alias, name, type }: ResourcePattern): boolean {
  return type === 'Any' ? wide.type === 'Any' : matchesResource(wide, { type, name: alias ?? name })
}

function coversAction(wide: PolicyEntry, { actions }: PolicyEntry): boolean {
  return wide.actions.some((action) => action === 'All' || actions.includes(action))
}

/** Whether one of the IP ranges of the policy entry `wide` contains one of the other entry's ranges. */
function coversAddress(wide: PolicyEntry, { sourceIps }: PolicyEntry): boolean {
  const contains = (range: string): boolean =>
    sourceIps.some((each) => isInRange(each.replace(/\/.*/, ''), range))
  return wide.sourceIps.length === 0 || wide.sourceIps.some(contains)
}
