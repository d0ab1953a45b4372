import { type AccountAdmin, checkMayChange } from '../../../auth/account-admin.ts'
import { subjectOf, usernameOf } from '../../../auth/acl-table.ts'
import { aclJson, decodeAcl, parsePolicyType } from '../../../auth/policy.ts'
import { asLocalChange, asQuery, type Declarations } from '../../../auth/requests/declaration.ts'
import { onCluster } from '../../../auth/requests/rights.ts'
import { parseResourcePattern } from '../../../auth/resource.ts'
import { checkUsername, decodeUserChange, type UserChange, userInfoJson } from '../../../auth/user.ts'
import { MqError } from '../../../base/errors.ts'
import { ignoredChange } from '../../../protocol/frame/ignored-change.ts'
import type { Handler, HandlerFamily, Request } from '../../../protocol/frame/request.ts'
import { INITIAL_USER, RequestCode } from '../../../protocol/frame/request-code.ts'
import { ACCESS_KEY } from '../../../protocol/frame/signature.ts'
import { fastJsonBytes } from '../../../protocol/json/fastjson-writer.ts'
import type { SecretReads } from './secret-reads.ts'

/** Tables of users and policies that the requests manage. */
export interface AuthAdminPort extends AccountAdmin {
  readonly secretReads: SecretReads
  /** Name of the super user that the broker creates at each start. */
  readonly initialUser?: string | undefined
  /** Whether they are copied from a master: changes here would be lost. */
  readonly isCopy: () => boolean
  /** See `UserCopies.digest`. Undefined without `haSecret`. */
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
} satisfies Declarations

/**
 * Requests for ACL 2.0 users and policies, AUTH_CREATE_USER to AUTH_LIST_ACL
 * (docs/protocol/requests.md#administration). Only `SecretReads` puts a password into a response (R25).
 */
export function authAdminHandlers(port: AuthAdminPort): HandlerFamily {
  const handlers: HandlerFamily = { ...userHandlers(port), ...aclHandlers(port) }
  const changes = CHANGES.map((code): [number, Handler] => {
    const change = handlers[code] as Handler
    return [code, (request) => (port.isCopy() ? ignoredChange('users and permissions') : change(request))]
  })
  return { ...handlers, ...Object.fromEntries(changes) }
}

function userHandlers(port: AuthAdminPort): HandlerFamily {
  const { users, acls, authority } = port
  const checkMayTouch = (request: Request, username: string, change?: UserChange): void =>
    checkMayChange(port, { by: request.optionalText(ACCESS_KEY) ?? '', username }, change)
  return {
    [RequestCode.AUTH_CREATE_USER]: (request) => {
      const username = usernameField(request)
      const change = decodeUserChange(request.body)
      checkMayTouch(request, username, change)
      users.create(username, change)
      return {}
    },
    [RequestCode.AUTH_UPDATE_USER]: (request) => {
      const username = usernameField(request)
      const change = decodeUserChange(request.body)
      checkMayTouch(request, username, change)
      users.update(username, change)
      return {}
    },
    [RequestCode.AUTH_DELETE_USER]: (request) => {
      const username = usernameField(request)
      checkMayTouch(request, username)
      users.delete(username)
      acls.deleteUser(username)
      return {}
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
      const usersDigest = port.digest()
      const extFields = {
        isCopy: String(port.isCopy()),
        ...(usersDigest && { usersDigest }),
        ...(initial && { [INITIAL_USER]: initial.username }),
      }
      return { extFields, ...(found.length > 0 && { body: fastJsonBytes(found.map(userInfoJson)) }) }
    },
  }
}

function aclHandlers(port: AuthAdminPort): HandlerFamily {
  const { users, acls } = port
  const userOf = (subject: string): string => {
    const username = usernameOf(subject)
    if (users.get(username)) return username
    throw new MqError('noPermission', `the subject of ${subject.slice(0, 140)} is not exist`)
  }
  const put = (request: Request) => {
    const acl = decodeAcl(request.body, request.optionalText('subject') ?? '')
    acls.put({ subject: subjectOf(userOf(acl.subject)), policies: acl.policies })
    return {}
  }
  return {
    [RequestCode.AUTH_CREATE_ACL]: put,
    [RequestCode.AUTH_UPDATE_ACL]: put,
    [RequestCode.AUTH_DELETE_ACL]: (request) => {
      const resource = request.optionalText('resource')
      const type = parsePolicyType(request.optionalText('policyType'))
      acls.delete(
        userOf(request.text('subject')),
        type,
        resource ? parseResourcePattern(resource) : undefined,
      )
      return {}
    },
    [RequestCode.AUTH_GET_ACL]: (request) => {
      const username = userOf(request.text('subject'))
      const policies = acls.get(username)
      return policies ? { body: fastJsonBytes(aclJson({ subject: subjectOf(username), policies })) } : {}
    },
    [RequestCode.AUTH_LIST_ACL]: (request) => {
      const found = acls.list(request.optionalText('subjectFilter'), request.optionalText('resourceFilter'))
      return found.length > 0 ? { body: fastJsonBytes(found.map(aclJson)) } : {}
    },
  }
}

function usernameField(request: Request): string {
  const username = request.text('username')
  checkUsername(username)
  return username
}

/** Handlers for these requests while authentication is off. All of them fail. */
export function withoutAuthHandlers(): HandlerFamily {
  const refuse = (): never => {
    throw new MqError('notSupported', 'users and permissions are disabled (authenticationEnabled is off)')
  }
  return Object.fromEntries(AUTH_CODES.map((code) => [code, refuse]))
}

const CHANGES = [
  ...[RequestCode.AUTH_CREATE_USER, RequestCode.AUTH_UPDATE_USER, RequestCode.AUTH_DELETE_USER],
  ...[RequestCode.AUTH_CREATE_ACL, RequestCode.AUTH_UPDATE_ACL, RequestCode.AUTH_DELETE_ACL],
]

const AUTH_CODES = [
  ...CHANGES,
  ...[RequestCode.AUTH_GET_USER, RequestCode.AUTH_LIST_USER],
  ...[RequestCode.AUTH_GET_ACL, RequestCode.AUTH_LIST_ACL],
]
