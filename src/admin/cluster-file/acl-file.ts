import { holderOf, subjectOf } from '../../auth/acl-table.ts'
import { isAddressRange } from '../../auth/address-range.ts'
import { ACTIONS, type PolicyType } from '../../auth/policy.ts'
import { isSameResource, parseResourcePattern, resourcePatternText } from '../../auth/resource.ts'
import { parseRoleName, roleOfSubject } from '../../auth/roles.ts'
import { checkUsername } from '../../auth/user.ts'
import { ClientError } from '../../client/client-error.ts'
import { INITIAL_USER, RequestCode } from '../../protocol/frame/request-code.ts'
import { type FastJsonObject, readFastJson } from '../../protocol/json/fastjson.ts'
import { fastJsonBytes } from '../../protocol/json/fastjson-writer.ts'
import { JsonFields, readText } from '../../protocol/json/json-fields.ts'
import type { BrokerAddress, Cluster } from '../cluster/cluster.ts'
import type { YamlValue } from '../formats/yaml/yaml-value.ts'
import { type ByName, entryOf, sortedTable } from './file-entries.ts'

export interface FileUser {
  readonly type: 'Normal' | 'Super'
  readonly status: 'enable' | 'disable'
  /** Sorted. Missing for a user who has none, and had none. */
  readonly roles?: readonly string[]
  readonly external?: boolean
  /** Secret key of the user. Required for a new user, never exported. */
  readonly password?: string | undefined
}

export interface FileRight {
  readonly actions: readonly string[]
  readonly decision: 'Allow' | 'Deny'
  readonly from: readonly string[]
}

type FileUsers = ByName<FileUser>

type FileRights = ByName<ByName<FileRight>>

/** Users and permissions in the format of a cluster file. */
export interface FileAcl {
  readonly users: FileUsers
  readonly rights: FileRights
  /** Default permissions, which apply where no entry of `rights` matches. */
  readonly defaultRights: FileRights
}

/** Parses a user entry of a cluster file. Omitted fields keep the values of the existing user, `now`. */
export function readUser(entry: YamlValue, now: FileUser | undefined, name: string): FileUser {
  if (!now) entry.check(() => checkUsername(name))
  const { external, password, roles, status, type } = entry.fields([
    'type',
    'status',
    'password',
    'roles',
    'external',
  ])
  const held = readRoles(roles, now?.roles)
  const isExternal = external.given?.flag() ?? (now?.external && !password.given)
  const user = {
    type: type.given?.oneOf(['Normal', 'Super']) ?? now?.type ?? 'Normal',
    status: status.given?.oneOf(['enable', 'disable']) ?? now?.status ?? 'enable',
    password: password.given?.text(),
    ...(held && { roles: held }),
    ...(isExternal && { external: true }),
  }
  if (isExternal && user.password) throw entry.error('is external, so it cannot have a password')
  const needsPassword = !isExternal && (!now || now.external)
  if (needsPassword && !user.password)
    throw entry.error(`${now ? 'is external so far' : 'does not exist yet'}: add a password`)
  return user
}

function readRoles(list: YamlValue, now: readonly string[] | undefined): readonly string[] | undefined {
  const names = list.whole?.list().map((item) => {
    const role = item.text()
    return item.check(() => parseRoleName(role))
  })
  return names && (names.length > 0 || now) ? [...new Set(names)].sort() : now
}

/**
 * Parses permissions, normalizing subjects and resources as brokers do.
 * @param about `users`: the users that exist once the file is applied
 */
export function readRights(
  value: YamlValue,
  now: FileRights | undefined,
  { users, isTernmq }: { readonly users: FileUsers; readonly isTernmq: boolean },
): FileRights {
  const subjects = [...value.table()].map(([written, resources]) => {
    const holder = resources.check(() => holderOf(written))
    const isRole = roleOfSubject(written) !== undefined
    if (!isRole && !entryOf(users, holder)) throw resources.error('is not a user. Add it to users')
    const subject = isRole ? holder : subjectOf(holder)
    return [subject, readRightsOfUser(resources, entryOf(now, subject), isTernmq)] as const
  })
  return Object.fromEntries(subjects)
}

function readRightsOfUser(
  resources: YamlValue,
  known: ByName<FileRight> | undefined,
  isTernmq: boolean,
): ByName<FileRight> {
  const rights = new Map<string, FileRight>()
  const spellings = isTernmq ? Object.keys(known ?? {}) : []
  for (const [name, entry] of resources.table()) {
    const resource = entryOf(known, name) ? name : entry.check(() => normalizeResource(name, spellings))
    const right = readRight(entry, entryOf(known, resource), isTernmq)
    // A Kafka name and its stored alias are one resource to a broker, so a Deny for either of them wins.
    if (rights.get(resource)?.decision !== 'Deny') rights.set(resource, right)
    if (isTernmq) spellings.push(resource)
  }
  return Object.fromEntries(rights)
}

/** @throws MqError invalidParameter */
function normalizeResource(written: string, known: readonly string[]): string {
  return (
    known.find((held) => isSameResource(held, written)) ?? resourcePatternText(parseResourcePattern(written))
  )
}

function readAddress(item: YamlValue): string {
  if (isAddressRange(item.text())) return item.text()
  throw item.error('must be an IP address, or a range such as 10.0.0.0/8')
}

function readRight(entry: YamlValue, now: FileRight | undefined, isTernmq: boolean): FileRight {
  const words = isTernmq ? ACTIONS : [...ACTIONS, 'Any']
  const { actions, decision, from } = entry.fields(['actions', 'decision', 'from'])
  const right = {
    actions: actions.whole?.list().map((item) => item.oneOf(words)) ?? now?.actions ?? [],
    decision: decision.given?.oneOf(['Allow', 'Deny']) ?? now?.decision ?? 'Allow',
    from: from.whole?.list().map(readAddress) ?? now?.from ?? [],
  }
  if (right.actions.length === 0) throw actions.error('must have at least one action, such as [Pub]')
  return right
}

/** Users and permissions of a broker in the format of the file. Undefined if ACL 2.0 is off. */
export async function fetchAcl(cluster: Cluster, address: string): Promise<FileAcl | undefined> {
  try {
    const users = await cluster.broker(address, RequestCode.AUTH_LIST_USER)
    const rights = await cluster.broker(address, RequestCode.AUTH_LIST_ACL)
    return {
      users: usersOf(users.body),
      rights: rightsOf(rights.body, 'Custom'),
      defaultRights: rightsOf(rights.body, 'Default'),
    }
  } catch (error) {
    // RocketMQ without ACL 2.0 responds with an exception.
    if (error instanceof ClientError && error.responseCode !== undefined && error.code !== 'noPermission')
      return undefined
    throw error
  }
}

/** Flattens permissions into one table keyed by subject and resource, for comparisons. */
export function flatRights(rights: FileRights): Record<string, FileRight> {
  const flat = Object.entries(rights).flatMap(([subject, resources]) =>
    Object.entries(resources).map(([resource, right]) => [`${subject} ${resource}`, right] as const),
  )
  return Object.fromEntries(flat)
}

/** Creates or changes a user. If the entry has no password, an existing user keeps the current one. */
export async function putUser(
  cluster: Cluster,
  address: string,
  { username, user, isNew }: { username: string; user: FileUser; isNew: boolean },
): Promise<void> {
  const { type: userType, status: userStatus, external: isExternal, password, roles } = user
  const send = (code: number, body: FastJsonObject) =>
    cluster.broker(address, code, { username }, fastJsonBytes(body))
  if (isNew) {
    await send(RequestCode.AUTH_CREATE_USER, { isExternal, password, roles, userType, username })
    if (userStatus === 'enable') return
  }
  await send(RequestCode.AUTH_UPDATE_USER, { isExternal, password, roles, userStatus, userType, username })
}

/**
 * Sets the permissions of a subject for a resource.
 * @param isNew whether the subject has no permissions yet
 */
export async function putRight(
  cluster: Cluster,
  address: string,
  {
    name,
    right,
    policyType,
    isNew,
  }: { name: string; right: FileRight; policyType: PolicyType; isNew: boolean },
): Promise<void> {
  const [subject, resource] = splitRightKey(name)
  const { actions, decision, from: sourceIps } = right
  const entries = [{ actions, decision, resource, sourceIps }]
  const body = fastJsonBytes({ policies: [{ entries, policyType }], subject })
  const code = isNew ? RequestCode.AUTH_CREATE_ACL : RequestCode.AUTH_UPDATE_ACL
  await cluster.broker(address, code, { subject }, body)
}

export async function deleteUser(cluster: Cluster, address: string, username: string): Promise<void> {
  await cluster.broker(address, RequestCode.AUTH_DELETE_USER, { username })
}

export async function deleteRight(
  cluster: Cluster,
  address: string,
  name: string,
  policyType: PolicyType,
): Promise<void> {
  const [subject, resource] = splitRightKey(name)
  await cluster.broker(address, RequestCode.AUTH_DELETE_ACL, { subject, resource, policyType })
}

/** Splits a key of `flatRights` into subject and resource. */
export function splitRightKey(name: string): [string, string] {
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
        ...(fields.has('roles') && { roles: fields.texts('roles') }),
        ...(fields.flag('isExternal', false) && { external: true }),
      },
    ]),
  )
}

/** Converts the policies of one type in a broker's response to the cluster file format. */
function rightsOf(body: Buffer, type: PolicyType): FileRights {
  const subjects = objectsOf(body, 'rights').map((acl): [string, Record<string, FileRight>] => {
    const policies = acl.objects('policies', (policy) => ({
      isWanted: policy.text('policyType', '') === type,
      entries: policy.objects('entries', (entry): [string, FileRight] => [
        entry.text('resource', ''),
        {
          actions: entry.list('actions', readText),
          decision: entry.text('decision', '') === 'Deny' ? 'Deny' : 'Allow',
          from: entry.list('sourceIps', readText),
        },
      ]),
    }))
    const entries = policies.filter(({ isWanted }) => isWanted).flatMap((policy) => policy.entries)
    return [acl.text('subject', ''), sortedTable(entries)]
  })
  return sortedTable(subjects.filter(([, rights]) => Object.keys(rights).length > 0))
}

/** Parses a JSON response body into a list. The body may hold one object, a list of objects, or nothing. */
export function objectsOf(body: Buffer, what: string): JsonFields[] {
  if (body.length === 0) return []
  const value = readFastJson(body.toString())
  return Array.isArray(value)
    ? new JsonFields({ [what]: value }, '').objects(what, (each) => each)
    : [new JsonFields(value, what)]
}

/** The user that a broker creates at each start. Undefined if it has none, or runs RocketMQ. */
export async function initialUserAt(cluster: Cluster, address: string): Promise<string | undefined> {
  return (await cluster.broker(address, RequestCode.AUTH_LIST_USER)).extFields[INITIAL_USER]
}

/** Names the users who have password hashes but no stored password. Skips brokers that do not list their users. */
export async function hashedUsersAt(
  cluster: Cluster,
  brokers: readonly BrokerAddress[],
): Promise<Set<string>> {
  const lists = await Promise.allSettled(
    brokers.map(({ address }) => cluster.broker(address, RequestCode.AUTH_LIST_USER)),
  )
  const users = lists.flatMap((list) =>
    list.status === 'fulfilled' ? objectsOf(list.value.body, 'users') : [],
  )
  return new Set(users.filter((user) => user.flag('isHashed', false)).map((user) => user.text('username')))
}
