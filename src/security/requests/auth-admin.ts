import { type AccountAdmin, checkMayChange } from '../../auth/account-admin.ts'
import { subjectOf, usernameOf } from '../../auth/acl-table.ts'
import { aclJson, decodeAcl, parsePolicyType } from '../../auth/policy.ts'
import { asLocalChange, asQuery, type RequestDeclarations } from '../../auth/requests/declaration.ts'
import { onCluster } from '../../auth/requests/rights.ts'
import { parseResourcePattern } from '../../auth/resource.ts'
import { checkUsername, decodeUserChange, type User, type UserChange, userInfoJson } from '../../auth/user.ts'
import type { UserEdit } from '../../auth/user-directory.ts'
import { deleteUser, type UserTables } from '../../auth/user-entries.ts'
import { hasMessagingEntry } from '../../auth/vhost-policies.ts'
import { MqError } from '../../base/errors.ts'
import type { PasswordFeature } from '../../broker/tables/lifecycle/password-feature.ts'
import { ignoredChange } from '../../protocol/frame/ignored-change.ts'
import type { HandlersByCode, Request, Response } from '../../protocol/frame/request.ts'
import { ALL_RIGHTS, INITIAL_USER, RequestCode } from '../../protocol/frame/request-code.ts'
import { ACCESS_KEY } from '../../protocol/frame/signature.ts'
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
  /** @throws MqError notSupported if a server that gets the users could not read policies for queues and MQTT */
  readonly useMessagingPolicies: () => void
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

/** After a change of a user, removes what the rules of features allow that user. */
async function withRulesRevoked(
  port: AuthAdminPort,
  username: string,
  isDeleted: boolean,
  change: Response | Promise<Response>,
): Promise<Response> {
  const response = await change
  if (!port.isCopy(username))
    for (const feature of port.features()) await feature.revoke?.(username, isDeleted)
  return response
}

function userHandlers(port: AuthAdminPort): HandlersByCode {
  const { users, authority, directory } = port
  const changeFor = (request: Request, change: UserChange, edit: UserEdit): Response | Promise<Response> => {
    const by = request.optionalText(ACCESS_KEY) ?? ''
    return changeUser(port, usernameField(request), (tables, username) => {
      checkMayChange({ authority, users: tables.users }, { by, username }, change)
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
    [RequestCode.AUTH_DELETE_USER]: (request) => {
      const username = usernameField(request)
      // Rules can exist for a name without a user, such as that of a certificate. They are not this request's.
      const existed = users.get(username) !== undefined
      const deleted = changeFor(request, {}, deleteUser)
      return existed ? withRulesRevoked(port, username, true, deleted) : deleted
    },
    [RequestCode.AUTH_GET_USER]: (request) => {
      const user = users.get(usernameField(request))
      if (!user) return {}
      const reader = authority.principal(request.text(ACCESS_KEY))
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

function isChangeApplied(
  { password, userStatus = 'enable', userType = 'Normal' }: UserChange,
  user?: User,
): boolean {
  return user?.userType === userType && user.userStatus === userStatus && user.password === password
}

function userOf({ users }: UserTables, subject: string): string {
  const username = usernameOf(subject)
  if (users.get(username)) return username
  throw new MqError('noPermission', `the subject of ${subject.slice(0, 140)} is not exist`)
}

function aclHandlers(port: AuthAdminPort): HandlersByCode {
  const { acls, directory } = port
  const put = (request: Request): Response | Promise<Response> => {
    const { policies, subject } = decodeAcl(request.body, request.optionalText('subject') ?? '')
    if (hasMessagingEntry(policies)) port.useMessagingPolicies()
    return changeUser(port, usernameOf(subject), (tables) =>
      tables.acls.put({ subject: subjectOf(userOf(tables, subject)), policies }),
    )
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
    [RequestCode.AUTH_DELETE_ACL]: (request) => {
      const [subject, resource] = [request.text('subject'), request.optionalText('resource')]
      const type = parsePolicyType(request.optionalText('policyType'))
      const username = usernameOf(subject)
      const user = resource ? undefined : port.users.get(username)
      const hasOthers = user !== undefined && otherPoliciesOf(user, port.features()).length > 0
      const changed = changeUser(port, username, (tables) => {
        userOf(tables, subject)
        const pattern = resource ? parseResourcePattern(resource) : undefined
        if (!pattern) revokeGrants(tables, username)
        const mayLack = directory.isInCatalogue || hasOthers
        if (!mayLack || tables.acls.get(username)) tables.acls.delete(username, type, pattern)
      })
      return hasOthers ? withRulesRevoked(port, username, false, changed) : changed
    },
    [RequestCode.AUTH_GET_ACL]: (request) => {
      const username = userOf(port, request.text('subject'))
      const subject = subjectOf(username)
      const policies = acls.get(username)
      const own = policies ? [aclJson({ subject, policies })] : []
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
      return listed([...acls.list(subjects, resources).map(aclJson), ...others])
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
