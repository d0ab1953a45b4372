// Kafka's ACLs are a view of policies. This file translates single ACLs and entries.
import { ACTIONS, type Action, type PolicyEntry } from '../../../../auth/policy.ts'
import { matchesResource, parseResourcePattern, type ResourcePattern } from '../../../../auth/resource.ts'
import { groupAliasOf } from '../../../../protocol/model/kafka-aliases.ts'
import { storedGroupNameOf } from '../../../../protocol/model/written-names.ts'
import { kafkaGroupOf, storedGroupOf, storedTopicOf } from '../../model/names.ts'
import { AclResource, type Binding, bindingText, Op, PatternType, Permission } from './acl-api.ts'
import { invalidRequest } from './admin-call.ts'

/** The fixed resource name that every cluster has in Kafka's ACLs. */
const CLUSTER_NAME = 'kafka-cluster'

interface OperationActions {
  readonly type: number
  readonly operation: number
  readonly actions: readonly Action[]
  /** Further actions that a Deny must cover, because they would allow the Kafka operation too. */
  readonly alsoDenied?: readonly Action[]
}

const { Cluster, Group, Topic, TransactionalId } = AclResource

/** Maps Kafka ACL operations to policy actions. Describe omits `Get` (reads messages); All on a group omits `Pub`. */
const OPERATION_ACTIONS: readonly OperationActions[] = [
  { type: Topic, operation: Op.All, actions: ['All'] },
  { type: Topic, operation: Op.Read, actions: ['Sub'], alsoDenied: ['Get'] },
  { type: Topic, operation: Op.Write, actions: ['Pub'] },
  { type: Topic, operation: Op.Create, actions: ['Create'] },
  { type: Topic, operation: Op.Delete, actions: ['Delete'] },
  { type: Topic, operation: Op.Alter, actions: ['Update'] },
  { type: Topic, operation: Op.AlterConfigs, actions: ['Update'] },
  { type: Topic, operation: Op.Describe, actions: ['List'] },
  { type: Group, operation: Op.All, actions: ['Sub', 'Update', 'Delete', 'List'], alsoDenied: ['Get'] },
  { type: Group, operation: Op.Read, actions: ['Sub'], alsoDenied: ['Update'] },
  { type: Group, operation: Op.Delete, actions: ['Delete'] },
  { type: Group, operation: Op.Describe, actions: ['List'] },
  { type: TransactionalId, operation: Op.Write, actions: ['Pub'] },
  { type: Cluster, operation: Op.All, actions: ['All'] },
  { type: Cluster, operation: Op.Describe, actions: ['List'] },
]

const KAFKA_TYPES_BY_RESOURCE: Readonly<Record<string, readonly number[]>> = {
  Topic: [Topic],
  Group: [Group, TransactionalId],
  Cluster: [Cluster],
}

/** Returns the policy actions of a Kafka ACL. @throws Refusal if no actions have the ACL's meaning */
export function actionsOf(acl: Binding): readonly Action[] {
  const operation = acl.type === TransactionalId && acl.operation === Op.All ? Op.Write : acl.operation
  const meaning = OPERATION_ACTIONS.find((each) => each.type === acl.type && each.operation === operation)
  if (!meaning) throw refusalOf(acl, 'TernMQ has no action with this meaning. Use ternmq acl grant')
  if (acl.permission === Permission.Allow) return meaning.actions
  if (acl.permission !== Permission.Deny) throw refusalOf(acl, 'the permission must be Allow or Deny')
  if (operation === Op.Describe)
    throw refusalOf(acl, 'each allowed action includes Describe. Deny All instead')
  return [...meaning.actions, ...(meaning.alsoDenied ?? [])]
}

/** For an Allow ACL that maps to no action: the actions that imply it. Empty if every user has that right. */
export function actionsImplying({ operation, permission, type }: Binding): readonly Action[] | undefined {
  if (permission !== Permission.Allow) return undefined
  if (type === Cluster && operation === Op.IdempotentWrite) return []
  if (type === TransactionalId && operation === Op.Describe) return ['All', 'Pub', 'Get']
  if (operation !== Op.DescribeConfigs) return undefined
  if (type === Cluster) return ['All', 'Get', 'List']
  return type === Topic ? ACTIONS : undefined
}

/** Converts an ACL's resource to a policy pattern. @throws Refusal if the pattern would match other names */
export function resourceOf(acl: Binding): ResourcePattern {
  const { name, pattern, type } = acl
  if (pattern !== PatternType.Literal && pattern !== PatternType.Prefixed)
    throw refusalOf(acl, 'the pattern type must be literal or prefixed')
  const star = pattern === PatternType.Prefixed ? '*' : ''
  if (type === Cluster) {
    if (name + star === CLUSTER_NAME) return parseResourcePattern('Cluster:*')
    throw refusalOf(acl, `the name of the cluster must be ${CLUSTER_NAME}`)
  }
  const word = type === Topic ? 'Topic' : 'Group'
  if (name === '*' && !star) return parseResourcePattern(`${word}:*`)
  if (name.includes('*'))
    throw refusalOf(acl, 'a star in a name is no wildcard. Use the pattern type prefixed')
  if ((type === Topic ? storedTopicOf(name) : storedGroupOf(name)) === undefined)
    throw refusalOf(acl, 'the name is not valid')
  return parseResourcePattern(`${word}:${type === Topic ? name : writtenGroupOf(name)}${star}`)
}

/** A group id as written in a policy: its alias if it could be misread (`a%b` as `a.b`) or split at a comma. */
function writtenGroupOf(groupId: string): string {
  const alias = groupAliasOf(groupId)
  return storedGroupNameOf(groupId) === alias && !/[\s,\p{Cc}]/u.test(groupId) ? groupId : alias
}

/** The user and cluster whose policy entries are translated to Kafka ACLs. */
export interface AclOwner {
  readonly principal: string
  readonly clusterName: string
}

/** Returns the ACLs that an entry contains. */
export function bindingsOf(entry: PolicyEntry, { clusterName, principal }: AclOwner): Binding[] {
  const { decision, resource } = entry
  const name = kafkaNameOf(resource, clusterName)
  if (name === undefined) return []
  const held = separateActionsOf(entry)
  const meanings = OPERATION_ACTIONS.filter(
    ({ actions, operation, type }) =>
      KAFKA_TYPES_BY_RESOURCE[resource.type]?.includes(type) &&
      actions.every((action) => held.includes(action)) &&
      !(decision === 'Deny' && operation === Op.Describe),
  )
  const whole = meanings.find(({ operation, type }) => type === Group && operation === Op.All)
  const pattern =
    resource.kind === 'prefixed' && resource.type !== 'Cluster' ? PatternType.Prefixed : PatternType.Literal
  const shared = { name, pattern, principal, permission: Permission[decision] }
  return meanings
    .filter((meaning) => meaning.type !== whole?.type || meaning === whole)
    .flatMap(({ operation, type }) => hostsOf(entry).map((host) => ({ ...shared, type, host, operation })))
}

/** Returns an entry's actions, with `All` on a group expanded, since it covers two Kafka resource types. */
export function separateActionsOf({ actions, resource }: PolicyEntry): readonly Action[] {
  return resource.type === 'Group' && actions.includes('All')
    ? ACTIONS.filter((action) => action !== 'All')
    : actions
}

export function hostsOf({ sourceIps }: PolicyEntry): readonly string[] {
  return sourceIps.length > 0 ? sourceIps : ['*']
}

export function refusalOf(acl: Binding, reason: string): Error {
  return invalidRequest(`${bindingText(acl)} is refused: ${reason}`)
}

function kafkaNameOf(resource: ResourcePattern, clusterName: string): string | undefined {
  const { alias, kind, name, type } = resource
  if (type === 'Cluster')
    return matchesResource(resource, { type, name: clusterName }) ? CLUSTER_NAME : undefined
  if (kind === 'any') return '*'
  return type === 'Topic' ? (alias ?? name).replaceAll('%', '.') : kafkaGroupOf(alias ?? name)
}
