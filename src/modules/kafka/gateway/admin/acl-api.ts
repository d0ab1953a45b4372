import { defineApi } from '../codec/api.ts'
import {
  array,
  int8,
  int32,
  nullable,
  since,
  string,
  struct,
  type ValueOf,
  withDefault,
} from '../codec/schema.ts'
import { errorFields } from './admin-call.ts'

/** The wildcard value for each enum field of an ACL filter. */
export const ANY = 1
export const AclResource = {
  Topic: 2,
  Group: 3,
  Cluster: 4,
  TransactionalId: 5,
  DelegationToken: 6,
  User: 7,
} as const
export const PatternType = { Match: 2, Literal: 3, Prefixed: 4 } as const
export const Permission = { Deny: 2, Allow: 3 } as const
export const Op = {
  All: 2,
  Read: 3,
  Write: 4,
  Create: 5,
  Delete: 6,
  Alter: 7,
  Describe: 8,
  ClusterAction: 9,
  DescribeConfigs: 10,
  AlterConfigs: 11,
  IdempotentWrite: 12,
  CreateTokens: 13,
  DescribeTokens: 14,
  TwoPhaseCommit: 15,
} as const

const pattern = since(1, withDefault(int8, PatternType.Literal))
const resourceFields = { type: int8, name: string, pattern }
const entryFields = { principal: string, host: string, operation: int8, permission: int8 }
const binding = struct({ ...resourceFields, ...entryFields })
const filter = struct({
  type: int8,
  name: nullable(string),
  pattern,
  principal: nullable(string),
  host: nullable(string),
  operation: int8,
  permission: int8,
})

/** One of Kafka's ACLs. */
export type Binding = ValueOf<typeof binding>
export type AclFilter = ValueOf<typeof filter>

const VERSIONS = { versionMin: 0, versionMax: 3, flexibleSince: 2 }

export const DescribeAcls = defineApi({
  key: 29,
  name: 'DescribeAcls',
  ...VERSIONS,
  request: filter,
  response: struct({
    throttleTimeMs: int32,
    ...errorFields,
    resources: array(struct({ ...resourceFields, acls: array(struct(entryFields)) })),
  }),
})

export const CreateAcls = defineApi({
  key: 30,
  name: 'CreateAcls',
  ...VERSIONS,
  request: struct({ creations: array(binding) }),
  response: struct({ throttleTimeMs: int32, results: array(struct(errorFields)) }),
})

export const DeleteAcls = defineApi({
  key: 31,
  name: 'DeleteAcls',
  ...VERSIONS,
  request: struct({ filters: array(filter) }),
  response: struct({
    throttleTimeMs: int32,
    results: array(
      struct({ ...errorFields, acls: array(struct({ ...errorFields, ...resourceFields, ...entryFields })) }),
    ),
  }),
})

/** Formats an ACL for messages, such as `Allow Read on Topic:orders* from 10.0.0.1`. */
export function bindingText({ host, name, operation, pattern, permission, type }: Binding): string {
  const resource = `${enumNameOf(AclResource, type)}:${name.slice(0, 255)}${pattern === PatternType.Prefixed ? '*' : ''}`
  const from = host === '*' ? '' : ` from ${host.slice(0, 60)}`
  return `${enumNameOf(Permission, permission)} ${enumNameOf(Op, operation)} on ${resource}${from}`
}

function enumNameOf(words: Readonly<Record<string, number>>, code: number): string {
  return Object.keys(words).find((word) => words[word] === code) ?? String(code)
}

/** Whether an ACL matches a filter, by the rules of Kafka's AclBindingFilter. */
export function matchesFilter(filter: AclFilter, acl: Binding): boolean {
  // All and Write on a transactional id are stored as the same action, so a filter for All matches both.
  const isAll = filter.operation === Op.All && acl.type === AclResource.TransactionalId
  return (
    (filter.type === ANY || filter.type === acl.type) &&
    (filter.operation === ANY || filter.operation === acl.operation || isAll) &&
    (filter.permission === ANY || filter.permission === acl.permission) &&
    (filter.principal === null || filter.principal === acl.principal) &&
    (filter.host === null || filter.host === acl.host) &&
    matchesName(filter, acl)
  )
}

function matchesName({ name, pattern }: AclFilter, acl: Binding): boolean {
  if (pattern !== PatternType.Match)
    return (pattern === ANY || pattern === acl.pattern) && (name === null || name === acl.name)
  if (name === null) return true
  return acl.pattern === PatternType.Prefixed
    ? name.startsWith(acl.name)
    : acl.name === name || acl.name === '*'
}
