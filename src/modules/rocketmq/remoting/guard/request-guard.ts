import type { AccessControl } from '../../../../access/access-control.ts'
import { Caller, type CallerSource } from '../../../../access/caller.ts'
import { hasJwtForm, isTokenKey } from '../../../../auth/identity.ts'
import type { Access } from '../../../../auth/policy.ts'
import type { Principal } from '../../../../auth/principal.ts'
import { senderOf } from '../../../../auth/request-sender.ts'
import type { DeclarationOf } from '../../../../auth/requests/declaration.ts'
import type { BodyRight, RightsRequest } from '../../../../auth/requests/rights.ts'
import type { Resource } from '../../../../auth/resource.ts'
import { isTicket, TokenRefused, type Tokens } from '../../../../auth/tokens.ts'
import { SMALL_BODY_BYTES } from '../../../../base/long-requests.ts'
import type { Peer } from '../../../../base/peer.ts'
import { forEachInSteps, runToEnd, type Steps } from '../../../../base/steps.ts'
import type { ReadPermit } from '../../../../broker/topics/view/read-permit.ts'
import type { HeaderScan } from '../../../../protocol/frame/header-scan.ts'
import { ACCESS_KEY, LOGIN_CHECK, SECURITY_TOKEN } from '../../../../protocol/frame/signature.ts'
import { SignatureCheck, type SignatureVerdict } from '../../../../protocol/frame/signature-check.ts'
import { signedFieldsOf } from '../../../../protocol/frame/signed-fields.ts'
import { type BodyCheck, CheckPending, type Guard } from '../../../../remoting/request-dispatcher.ts'
import type { SourceAddresses, SourcePeer } from './source-addresses.ts'

type GuardedConnection = Pick<Peer, 'address' | 'tls'> & SourcePeer

/** A connection's cached caller. Valid until the connection reports another origin address. */
interface CachedCaller {
  readonly origin: GuardedConnection['origin']
  /** The caller's address, with the code of the request being checked. */
  readonly source: Omit<CallerSource, 'code'> & { code: number }
  readonly caller: Caller
}

/** Dependencies of the guard. */
export interface RequestGuardParts {
  readonly access: AccessControl
  readonly declarationOf: DeclarationOf
  readonly sources: SourceAddresses
  readonly clusterName: string
  /** Returns the original topic of the record at a log offset. Undefined if there is no such record, or no log. */
  readonly topicOfRecord: (physicalOffset: number) => string | undefined
  /** Whether access policies hide the retry or dead letter at a log offset. Default: never, as at a NameServer. */
  readonly isHidden?: (permit: ReadPermit, physicalOffset: number) => boolean
  /** Whether a topic or group exists. Default: none does, as at a NameServer. */
  readonly exists?: (resource: Resource) => boolean
}

/**
 * Checks each request's signature, and that its user has the permission declared for the request code, from the address
 * on whose behalf the connection acts.
 */
export class RequestGuard implements Guard {
  readonly #parts: RequestGuardParts
  readonly #callers = new WeakMap<GuardedConnection, CachedCaller>()
  readonly #signatures = new SignatureCheck()
  /** The header of the request being checked. */
  #header: HeaderScan | undefined
  readonly #request: RightsRequest

  constructor(parts: RequestGuardParts) {
    this.#parts = parts
    const { clusterName, topicOfRecord } = parts
    this.#request = { field: (name) => this.#header?.optionalText(name), topicOfRecord, clusterName }
  }

  /**
   * @returns the remaining checks, if they depend on a large body
   * @throws MqError noPermission, or errors of the codec if the right depends on a body that cannot
   *   be decoded
   */
  check(
    connection: GuardedConnection,
    header: HeaderScan,
    bodyAt: number,
    bodyEnd: number,
  ): BodyCheck | undefined {
    const { code } = header
    const { caller, source } = this.#callerOf(connection)
    source.code = code
    // Check the signature every time, because each request of a connection can have another user.
    const signer = this.#signerOf(caller, connection, header, bodyAt, bodyEnd)
    caller.logIn(signer)
    const declaration = this.#parts.declarationOf(code)
    if (declaration?.needsSuper && !signer.isSuper)
      throw caller.deny(`User:${caller.user} is not a super user, so it cannot send request ${code}`)
    const right = declaration?.right
    if (typeof right === 'object') {
      const check = this.#bodyCheck(caller, right)
      if (bodyEnd - bodyAt > SMALL_BODY_BYTES) {
        // Drop the cached caller, so that later requests cannot change the user of this deferred check.
        this.#callers.delete(connection)
        return check
      }
      runToEnd(check(header.buffer.subarray(bodyAt, bodyEnd)))
      return undefined
    }
    this.#header = header
    const request = this.#request
    const accesses = right?.(request)
    if (!accesses) throw caller.deny(`${caller.user} has no right to request ${code}`)
    this.#require(caller, accesses)
    if (declaration?.actsAs) this.#checkActsAs(caller, header.optionalText(declaration.actsAs))
    const offset = declaration?.readsRecord?.(request) ?? -1
    if (offset >= 0 && this.#parts.isHidden?.(caller, offset))
      throw caller.deny(
        `User:${caller.user} has no permission to read the original of the message at offset ${offset}`,
      )
    return undefined
  }

  #checkActsAs(caller: Caller, user = ''): void {
    const { authority } = this.#parts.access
    // The key of a login with a token can name any role.
    if ((isTokenKey(user) || authority?.principal(user)?.isSuper) && !caller.principal?.isSuper)
      throw caller.deny(`User:${caller.user} is not a super user, so it cannot act for one`)
  }

  #bodyCheck(caller: Caller, right: BodyRight): BodyCheck {
    return (body) => this.#requiring(caller, right.ofBody(body))
  }

  *#requiring(caller: Caller, reading: Steps<readonly Access[]>): Steps {
    yield* forEachInSteps(yield* reading, (access) => this.#require(caller, [access]))
  }

  /** Throws unless the caller has the permissions. A create request also updates, so a Deny on Update applies too. */
  #require(caller: Caller, accesses: readonly Access[]): void {
    caller.require(accesses)
    for (const { anyOf, resource } of accesses) {
      if (anyOf[0] !== 'Create' || resource.type === 'Cluster' || !this.#parts.exists?.(resource)) continue
      const update: Access = { resource, anyOf: ['Update'] }
      if (caller.isDenied(update)) caller.require([update])
    }
  }

  #callerOf(connection: GuardedConnection): CachedCaller {
    const { origin } = connection
    const known = this.#callers.get(connection)
    if (known && known.origin === origin) return known
    const { claimed, ip } = this.#parts.sources.of(connection)
    const source = { address: connection.address, ip, claimed, isTls: connection.tls !== undefined, code: 0 }
    const created = { origin, source, caller: new Caller(this.#parts.access, source) }
    this.#callers.set(connection, created)
    return created
  }

  #signerOf(
    caller: Caller,
    connection: GuardedConnection,
    header: HeaderScan,
    bodyAt: number,
    bodyEnd: number,
  ): Principal {
    const { authority } = this.#parts.access
    const principal = senderOf(authority, header, connection)
    const [token, tokens] = [header.optionalText(SECURITY_TOKEN), authority?.tokens]
    if (!principal && token !== undefined && tokens?.hasIssuers && hasJwtForm(token))
      throw verifying(tokens, token, caller)
    const ticketSecret = token !== undefined && isTicket(token) ? tokens?.secretOfTicket(token) : undefined
    const isSigned = header.find(ACCESS_KEY) >= 0
    // A token or a certificate is the proof, but the handler must still read the same fields as the checks.
    if (principal && ticketSecret === undefined && (principal.token || !isSigned)) {
      if (!signedFieldsOf(header)) throw caller.deny('a field is duplicated or escaped')
      return principal
    }
    if (!isSigned) throw caller.deny('the request is not signed')
    const verdict = this.#signatures.verdict(header, bodyAt, bodyEnd, ticketSecret ?? principal?.secret ?? '')
    return checkedSigner(caller, header, verdict, principal)
  }
}

function checkedSigner(
  caller: Caller,
  header: HeaderScan,
  verdict: SignatureVerdict,
  principal: Principal | undefined,
): Principal {
  if (verdict === 'ambiguous') throw caller.deny('a field is duplicated or escaped')
  // Use one error for both cases, so that the response does not reveal whether the access key exists.
  if (!principal || verdict !== 'right') throw caller.deny('check signature failed')
  if (principal.isInner && header.optionalText(LOGIN_CHECK) !== undefined)
    throw caller.deny('the inner credentials cannot log in')
  return principal
}

function verifying(tokens: Tokens, token: string, caller: Caller): CheckPending {
  return new CheckPending(() =>
    tokens.verify(token).catch((error: unknown) => {
      throw error instanceof TokenRefused ? caller.deny(error.message) : error
    }),
  )
}
