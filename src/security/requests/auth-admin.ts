import { isDeepStrictEqual } from 'node:util'
import { type AccountAdmin, checkMayChange, markGranted } from '../../auth/account-admin.ts'
import { holderOf, subjectOf, usernameOf } from '../../auth/acl-table.ts'
import { type Acl, aclJson, decodeAcl, parsePolicyType } from '../../auth/policy.ts'
import { senderOf } from '../../auth/request-sender.ts'
import { asLocalChange, asQuery, type RequestDeclarations } from '../../auth/requests/declaration.ts'
import { onCluster } from '../../auth/requests/rights.ts'
import { parseResourcePattern } from '../../auth/resource.ts'
import { isBuiltInRole, isRole, ROLE_PREFIX, roleOfSubject } from '../../auth/roles.ts'
import {
  checkUsername,
  decodeUserChange,
  traitsOf,
  type User,
  type UserChange,
  userInfoJson,
} from '../../auth/user.ts'
import type { UserEdit } from '../../auth/user-directory.ts'
import { deleteUser, type UserTables } from '../../auth/user-entries.ts'
import { hasMessagingEntry } from '../../auth/vhost-policies.ts'
import { MqError } from '../../base/errors.ts'
import { type PasswordFeature, revokeFeatureRules } from '../../broker/tables/lifecycle/password-feature.ts'
import { ignoredChange } from '../../protocol/frame/ignored-change.ts'
import type { HandlersByCode, Request, Response } from '../../protocol/frame/request.ts'
import { ALL_RIGHTS, HAS_ROLES, INITIAL_USER, RequestCode } from '../../protocol/frame/request-code.ts'
import type { FastJsonObject } from '../../protocol/json/fastjson.ts'
import { fastJsonBytes } from '../../protocol/json/fastjson-writer.ts'
import { otherPoliciesOf, revokeGrants } from './other-rights.ts'
import type { SecretReads } from './secret-reads.ts'

/** Tables of users and policies that the requests manage. */
export interface AuthAdminPort extends AccountAdmin {
  readonly secretReads: SecretReads
  /** Name of the super user that the broker creates at each start. */
  readonly initialUser?: string | undefined
  /**
   * Whether a user (default: all users) is replicated from a master or catalogue, so that local changes would be lost.
   */
  readonly isCopy: (username?: string) => boolean
  /** The ids of the catalogues from which this server gets users. */
  readonly clusterIds: () => readonly string[]
  /** The features of the broker. Empty on a NameServer. */
  readonly features: () => readonly PasswordFeature[]
  /** Returns a digest of the replicated users (`UserReplication.digest`). Undefined without `haSecret`. */
  readonly digest: () => string | undefined
}

export const authAdminRequests = {
  AUTH_CREATE_USER: asLocalChange(onCluster('Update')),
  AUTH_UPDATE_USER: asLocalChange(onCluster('Update')),
  AUTH_DELETE_USER: asLocalChange(onCluster('Update')),
  AUTH_GET_USER: asQuery(onCluster('Get'), { audit: 'secrets' }),
  AUTH_LIST_USER: asQuery(onCluster('Get', 'List')),
  AUTH_CREATE_ACL: asLocalChange(onCluster('Update')),
  AUTH_UPDATE_ACL: asLocalChange(onCluster('Update')),
  AUTH_DELETE_ACL: asLocalChange(onCluster('Update')),
  AUTH_GET_ACL: asQuery(onCluster('Get')),
  AUTH_LIST_ACL: asQuery(onCluster('Get', 'List')),
} satisfies RequestDeclarations

/**
 * Requests for ACL 2.0 users and policies, AUTH_CREATE_USER to AUTH_LIST_ACL
 * (docs/protocol/requests.md#administration). Only `SecretReads` puts a password into a response (R25).
 */
export function authAdminHandlers(port: AuthAdminPort): HandlersByCode {
  return { ...userHandlers(port), ...aclHandlers(port) }
}

/**
 * Applies an edit to a user. With a catalogue, the edit must be idempotent: RocketMQ's tools send it to every broker.
 */
function changeUser(port: AuthAdminPort, username: string, edit: UserEdit): Response | Promise<Response> {
  if (port.isCopy(username)) return ignoredChange('users and permissions')
  return port.directory.change([username], edit)?.then(() => ({})) ?? {}
}

async function revokeRules(port: AuthAdminPort, username: string, isDeleted: boolean): Promise<void> {
  if (!port.isCopy(username)) await revokeFeatureRules(port.features(), username, isDeleted)
}

function userHandlers(port: AuthAdminPort): HandlersByCode {
  const { users, authority, directory } = port
  const changeFor = (request: Request, change: UserChange, edit: UserEdit): Response | Promise<Response> => {
    const by = senderOf(authority, request, request.peer)
    const name = usernameField(request)
    if (change.isExternal && roleOfSubject(name) !== undefined)
      throw new MqError(
        'invalidParameter',
        'a role is created by its first policy: ternmq acl grant Role:name',
      )
    checkMayChange(by, {}, change)
    if (change.isExternal || change.roles?.length) port.useUnifiedRights()
    return changeUser(port, name, (tables, username) => {
      checkMayChange(by, tables.users.get(username))
      edit(tables, username)
    })
  }
  return {
    [RequestCode.AUTH_CREATE_USER]: (request) => {
      const change = decodeUserChange(request.body)
      return changeFor(request, change, (tables, username) => {
        if (!(directory.isInCatalogue && isChangeApplied(change, tables.users.get(username))))
          tables.users.create(username, change)
      })
    },
    [RequestCode.AUTH_UPDATE_USER]: (request) => {
      const change = decodeUserChange(request.body)
      return changeFor(request, change, (tables, username) => tables.users.update(username, change))
    },
    [RequestCode.AUTH_DELETE_USER]: async (request) => {
      const user = users.get(usernameField(request))
      checkMayChange(senderOf(authority, request, request.peer), user)
      // Rules can exist for a name without a user, such as that of a certificate. They are not this request's.
      if (user) await revokeRules(port, user.username, true)
      return changeFor(request, {}, deleteUser)
    },
    [RequestCode.AUTH_GET_USER]: (request) => {
      const user = users.get(usernameField(request))
      if (!user) return {}
      const reader = senderOf(authority, request, request.peer)
      return { body: fastJsonBytes(port.secretReads.userInfoFor(reader, user, request.peer.address)) }
    },
    [RequestCode.AUTH_LIST_USER]: (request) => {
      const found = users.list(request.optionalText('filter'))
      const initial = found.find(({ username }) => username === port.initialUser)
      const [catalogues, usersDigest] = [port.clusterIds().join(), port.digest()]
      const extFields = {
        isCopy: String(port.isCopy()),
        ...(catalogues && { catalogues }),
        ...(usersDigest && { usersDigest }),
        ...(initial && { [INITIAL_USER]: initial.username }),
      }
      return { extFields, ...(found.length > 0 && { body: fastJsonBytes(found.map(userInfoJson)) }) }
    },
  }
}

function isChangeApplied(change: UserChange, user?: User): boolean {
  if (!user || (!change.isExternal && user.password !== change.password)) return false
  return isDeepStrictEqual(traitsOf({ ...change, grants: user.grants }), traitsOf(user))
}

/** Returns the stored name of an existing user or role. */
function existingHolderOf({ users }: UserTables, subject: string): string {
  const user = users.get(holderOf(subject))
  if (user && isRole(user) === (roleOfSubject(subject) !== undefined)) return user.username
  throw new MqError('noPermission', `the subject of ${subject.slice(0, 140)} is not exist`)
}

/** A role exists while it has policies. */
function createRoleIfMissing({ users }: UserTables, name: string): void {
  if (isBuiltInRole(name.slice(ROLE_PREFIX.length)))
    throw new MqError('invalidParameter', `${name} is built in, and cannot be changed. Choose another name`)
  if (!users.get(name)) users.create(name, { isExternal: true })
}

/** Removes the policy for one resource, or else all rights of a user or role. */
async function revoke(port: AuthAdminPort, request: Request): Promise<Response> {
  const [subject, resource] = [request.text('subject'), request.optionalText('resource')]
  const type = parsePolicyType(request.optionalText('policyType'))
  const [name, isOfRole] = [holderOf(subject), roleOfSubject(subject) !== undefined]
  const user = resource ? undefined : port.users.get(name)
  if (user?.roles) checkMayChange(senderOf(port.authority, request, request.peer), user)
  const hasOthers = !isOfRole && user !== undefined && otherPoliciesOf(user, port.features()).length > 0
  // A catalogue gets the same request through each broker.
  const mayLack = port.directory.isInCatalogue || hasOthers
  if (hasOthers) await revokeRules(port, name, false)
  return changeUser(port, name, (tables) => {
    if (isOfRole && mayLack && !tables.users.get(name)) return
    existingHolderOf(tables, subject)
    const pattern = resource ? parseResourcePattern(resource) : undefined
    if (!pattern) revokeGrants(tables, name)
    if (!mayLack || tables.acls.get(name)) tables.acls.delete(name, type, pattern)
    if (isOfRole && !tables.acls.get(name)) deleteUser(tables, name)
  })
}

function aclHandlers(port: AuthAdminPort): HandlersByCode {
  const { acls } = port
  const put = (request: Request): Response | Promise<Response> => {
    const { policies, subject } = decodeAcl(request.body, request.optionalText('subject') ?? '')
    const isOfRole = roleOfSubject(subject) !== undefined
    if (isOfRole || hasMessagingEntry(policies)) port.useUnifiedRights()
    return changeUser(port, holderOf(subject), (tables, name) => {
      if (isOfRole && policies.size > 0) createRoleIfMissing(tables, name)
      tables.acls.put({ subject: subjectOf(existingHolderOf(tables, subject)), policies })
      markGranted(port, tables, name, policies)
    })
  }
  const shown = ({ policies, subject }: Acl): Acl => {
    const user = port.users.get(usernameOf(subject))
    return { policies, subject: user && isRole(user) ? user.username : subject }
  }
  const othersOf = (isWanted: (subject: string) => boolean, resourceFilter: string): FastJsonObject[] =>
    port.users.list().flatMap((user) => {
      const subject = subjectOf(user.username)
      const policies = (isWanted(subject) ? otherPoliciesOf(user, port.features()) : []).map((each) => ({
        ...each,
        entries: each.entries.filter(({ resource }) => resource.includes(resourceFilter)),
      }))
      return policies.length > 0 ? { policies, subject } : []
    })
  const listed = (found: FastJsonObject[]): Response =>
    found.length > 0 ? { body: fastJsonBytes(found) } : {}
  return {
    [RequestCode.AUTH_CREATE_ACL]: put,
    [RequestCode.AUTH_UPDATE_ACL]: put,
    [RequestCode.AUTH_DELETE_ACL]: (request) => revoke(port, request),
    [RequestCode.AUTH_GET_ACL]: (request) => {
      const given = request.text('subject')
      if (roleOfSubject(given) !== undefined && !port.users.get(holderOf(given))) return {}
      const username = existingHolderOf(port, given)
      const subject = subjectOf(username)
      const policies = acls.get(username)
      const own = policies ? [aclJson(shown({ subject, policies }))] : []
      if (!request.optionalText(ALL_RIGHTS)) return own[0] ? { body: fastJsonBytes(own[0]) } : {}
      return listed([...own, ...othersOf((each) => each === subject, '')])
    },
    [RequestCode.AUTH_LIST_ACL]: (request) => {
      const [subjects = '', resources = ''] = ['subjectFilter', 'resourceFilter'].map((name) =>
        request.optionalText(name),
      )
      const others = request.optionalText(ALL_RIGHTS)
        ? othersOf((each) => each.includes(subjects), resources)
        : []
      const own = acls
        .list(subjects, resources)
        .map(shown)
        .filter(({ subject }) => subject.includes(subjects))
      return { ...listed([...own.map(aclJson), ...others]), extFields: { [HAS_ROLES]: 'true' } }
    },
  }
}

function usernameField(request: Request): string {
  const username = request.text('username')
  checkUsername(username)
  return username
}

/** Returns handlers that reject all user and policy requests, for use while authentication is off. */
export function withoutAuthHandlers(): HandlersByCode {
  const refuse = (): never => {
    throw new MqError('notSupported', 'users and permissions are disabled (authenticationEnabled is off)')
  }
  const names = Object.keys(authAdminRequests) as (keyof typeof authAdminRequests)[]
  return Object.fromEntries(names.map((name) => [RequestCode[name], refuse]))
}
