import { ClientError } from '../../client/client-error.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { type FastJsonObject, readFastJson } from '../../protocol/json/fastjson.ts'
import { fastJsonBytes } from '../../protocol/json/fastjson-writer.ts'
import { JsonFields, readText } from '../../protocol/json/json-fields.ts'
import type { YamlValue } from '../yaml/yaml-value.ts'
import type { Cluster } from './cluster.ts'
import { type Named, sortedTable } from './file-entries.ts'

const ACTIONS = ['All', 'Any', 'Pub', 'Sub', 'Create', 'Update', 'Delete', 'Get', 'List']

export interface FileUser {
  readonly type: 'Normal' | 'Super'
  readonly status: 'enable' | 'disable'
  /** Secret key of the user. Required for a new user, ignored for an existing one, never exported. */
  readonly password?: string | undefined
}

export interface FileRight {
  readonly actions: readonly string[]
  readonly decision: 'Allow' | 'Deny'
  readonly from: readonly string[]
}

export type FileUsers = Named<FileUser>

/** Permissions by subject and resource. */
export type FileRights = Named<Named<FileRight>>

/** @param now has what the entry does not name */
export function readUser(entry: YamlValue, now: FileUser | undefined): FileUser {
  const { password, status, type } = entry.fields(['type', 'status', 'password'])
  const user = {
    type: type.given?.word(['Normal', 'Super']) ?? now?.type ?? 'Normal',
    status: status.given?.word(['enable', 'disable']) ?? now?.status ?? 'enable',
    password: password.given?.text(),
  }
  if (!now && !user.password) throw entry.error('does not exist yet: add a password')
  return user
}

/** @param now has what the entry does not name */
export function readRight(entry: YamlValue, now: FileRight | undefined): FileRight {
  const { actions, decision, from } = entry.fields(['actions', 'decision', 'from'])
  const right = {
    actions: actions.whole?.list().map((item) => item.word(ACTIONS)) ?? now?.actions ?? [],
    decision: decision.given?.word(['Allow', 'Deny']) ?? now?.decision ?? 'Allow',
    from: from.whole?.list().map((item) => item.text()) ?? now?.from ?? [],
  }
  if (right.actions.length === 0) throw actions.error('must have at least one action, such as [Pub]')
  return right
}

/** Users and permissions of a broker in the format of the file. Undefined if ACL 2.0 is off. */
export async function heldAcl(
  cluster: Cluster,
  address: string,
): Promise<{ users: FileUsers; rights: FileRights } | undefined> {
  try {
    const users = await cluster.broker(address, RequestCode.AUTH_LIST_USER)
    const rights = await cluster.broker(address, RequestCode.AUTH_LIST_ACL)
    return { users: usersOf(users.body), rights: rightsOf(rights.body) }
  } catch (error) {
    // RocketMQ without ACL 2.0 returns an exception
    if (error instanceof ClientError && error.responseCode !== undefined && error.code !== 'noPermission')
      return undefined
    throw error
  }
}

/** Permissions with subject and resource as their key, for comparisons. */
export function flatRights(rights: FileRights): Record<string, FileRight> {
  const flat = Object.entries(rights).flatMap(([subject, resources]) =>
    Object.entries(resources).map(([resource, right]) => [`${subject} ${resource}`, right] as const),
  )
  return Object.fromEntries(flat)
}

/** Users without their passwords, for comparisons: brokers do not return passwords. */
export function plainUsers(users: FileUsers): Record<string, Omit<FileUser, 'password'>> {
  return Object.fromEntries(Object.entries(users).map(([name, { type, status }]) => [name, { type, status }]))
}

/** Creates or changes a user. */
export async function putUser(
  cluster: Cluster,
  address: string,
  { username, user, isNew }: { username: string; user: FileUser; isNew: boolean },
): Promise<void> {
  const { type: userType, status: userStatus, password } = user
  const send = (code: number, body: FastJsonObject) =>
    cluster.broker(address, code, { username }, fastJsonBytes(body))
  if (isNew) {
    await send(RequestCode.AUTH_CREATE_USER, { password, userType, username })
    if (userStatus === 'enable') return
  }
  await send(RequestCode.AUTH_UPDATE_USER, { userStatus, userType, username })
}

/**
 * Sets the permissions of a subject for a resource.
 * @param isNew whether the subject has no permissions yet
 */
export async function putRight(
  cluster: Cluster,
  address: string,
  { name, right, isNew }: { name: string; right: FileRight; isNew: boolean },
): Promise<void> {
  const [subject, resource] = partsOf(name)
  const { actions, decision, from: sourceIps } = right
  const entries = [{ actions, decision, resource, sourceIps }]
  const body = fastJsonBytes({ policies: [{ entries, policyType: 'Custom' }], subject })
  const code = isNew ? RequestCode.AUTH_CREATE_ACL : RequestCode.AUTH_UPDATE_ACL
  await cluster.broker(address, code, { subject }, body)
}

export async function deleteUser(cluster: Cluster, address: string, username: string): Promise<void> {
  await cluster.broker(address, RequestCode.AUTH_DELETE_USER, { username })
}

export async function deleteRight(cluster: Cluster, address: string, name: string): Promise<void> {
  const [subject, resource] = partsOf(name)
  await cluster.broker(address, RequestCode.AUTH_DELETE_ACL, { subject, resource })
}

/** Subject and resource of a key of `flatRights`. */
export function partsOf(name: string): [string, string] {
  const at = name.indexOf(' ')
  return [name.slice(0, at), name.slice(at + 1)]
}

function usersOf(body: Buffer): FileUsers {
  return sortedTable(
    objectsOf(body, 'users').map((fields) => [
      fields.text('username', ''),
      {
        type: fields.text('userType', '') === 'Super' ? 'Super' : 'Normal',
        status: fields.text('userStatus', '') === 'disable' ? 'disable' : 'enable',
      },
    ]),
  )
}

/**
 * Permissions in the format of the file. Default policies are left out, as they have no resource.
 */
function rightsOf(body: Buffer): FileRights {
  const subjects = objectsOf(body, 'rights').map((acl): [string, Record<string, FileRight>] => {
    const policies = acl.objects('policies', (policy) => ({
      isCustom: policy.text('policyType', '') === 'Custom',
      entries: policy.objects('entries', (entry): [string, FileRight] => [
        entry.text('resource', ''),
        {
          actions: entry.list('actions', readText),
          decision: entry.text('decision', '') === 'Deny' ? 'Deny' : 'Allow',
          from: entry.list('sourceIps', readText),
        },
      ]),
    }))
    const entries = policies.filter(({ isCustom }) => isCustom).flatMap((policy) => policy.entries)
    return [acl.text('subject', ''), sortedTable(entries)]
  })
  return sortedTable(subjects)
}

/** Reads a body with one object, a list of objects, or nothing. */
export function objectsOf(body: Buffer, what: string): JsonFields[] {
  if (body.length === 0) return []
  const value = readFastJson(body.toString())
  return Array.isArray(value)
    ? new JsonFields({ [what]: value }, '').objects(what, (each) => each)
    : [new JsonFields(value, what)]
}
