import { topicAccess } from '../../../../auth/accesses.ts'
import { isAddressRange } from '../../../../auth/address-range.ts'
import { type Authority, resumeLogin } from '../../../../auth/authority.ts'
import { nameOfLoginKey } from '../../../../auth/identity.ts'
import { type Access, type Action, parseAction } from '../../../../auth/policy.ts'
import type { Verdict } from '../../../../auth/principal.ts'
import { asQuery, type RequestDeclarations } from '../../../../auth/requests/declaration.ts'
import { onCluster } from '../../../../auth/requests/rights.ts'
import { isMessagingType, parseResourcePattern } from '../../../../auth/resource.ts'
import { TokenRefused } from '../../../../auth/tokens.ts'
import { MqError } from '../../../../base/errors.ts'
import type { HandlersByCode, Request, Response } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import type { PermissionTest } from '../../../contract/management.ts'
import type { SourceAddresses } from '../guard/source-addresses.ts'

export type ModuleVerdict = (test: PermissionTest) => Verdict | undefined

export const permissionTestRequests = {
  TERN_TEST_PERMISSION: asQuery(onCluster('Get')),
} satisfies RequestDeclarations

/**
 * Handles TERN_TEST_PERMISSION: would a user be allowed an action (docs/protocol/requests.md#administration)?
 * @param authority undefined without authentication
 */
export function permissionTestHandlers(
  authority: Authority | undefined,
  sources: SourceAddresses,
  ofModules?: ModuleVerdict,
): HandlersByCode {
  return {
    [RequestCode.TERN_TEST_PERMISSION]: async (request) => {
      const sourceIp = givenIpOf(request) ?? sources.ofRequest(request).ip
      const access = accessOf(request)
      const respond = (verdict: Verdict): Response => ({
        body: Buffer.from(JSON.stringify({ ...verdict, sourceIp })),
      })
      let loginKey: string
      try {
        loginKey = await loginKeyOf(authority, request)
      } catch (error) {
        if (error instanceof TokenRefused) return respond({ isAllowed: false, reason: error.message })
        throw error
      }
      const { anyOf, resource } = access
      const verdict = isMessagingType(resource.type)
        ? ofModules?.({ loginKey, resource, action: anyOf[0] as Action, ip: sourceIp })
        : verdictOf(authority, loginKey, access, sourceIp)
      if (!verdict)
        throw new MqError('notSupported', `this server has no resources of the type ${resource.type}`)
      return respond(verdict)
    },
  }
}

/** The user is a name in the header, or else a token in the body. */
async function loginKeyOf(authority: Authority | undefined, request: Request): Promise<string> {
  if (request.body.length === 0) return nameOfLoginKey(request.text('username'))
  if (!authority?.tokens) throw new TokenRefused('this server has no identityFile')
  const user = await authority.tokens.verify(request.body.toString())
  const refusal = user.refusal('')
  if (refusal !== undefined) throw new TokenRefused(refusal)
  return user.token?.key ?? user.name
}

function verdictOf(authority: Authority | undefined, name: string, access: Access, ip: string): Verdict {
  if (!authority) return { isAllowed: true, reason: 'authentication is off, so all requests are allowed' }
  const principal = resumeLogin(authority, name)
  if (!principal) return { isAllowed: false, reason: `there is no user ${name.slice(0, 100)}` }
  const refusal = principal.refusal(ip)
  return refusal === undefined ? principal.verdict(access, ip) : { isAllowed: false, reason: refusal }
}

function accessOf(request: Request): Access {
  const { kind, name, type } = parseResourcePattern(request.text('resource'))
  if (kind !== 'literal' || type === 'Any' || (type === 'Mqtt' && /[+#]/.test(name)))
    throw new MqError('invalidParameter', 'the resource must be a single one, such as Topic:orders')
  const action = parseAction(request.text('action'))
  if (action === 'All')
    throw new MqError('invalidParameter', 'no request needs the action All: test a single one, such as Pub')
  return type === 'Topic' ? topicAccess(name, [action]) : { resource: { type, name }, anyOf: [action] }
}

function givenIpOf(request: Request): string | undefined {
  const ip = request.optionalText('sourceIp')
  if (ip === undefined || (isAddressRange(ip) && !ip.includes('/'))) return ip
  throw new MqError('invalidParameter', `"${ip.slice(0, 60)}" is not an IP address`)
}
