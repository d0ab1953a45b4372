import { createHmac } from 'node:crypto'
import { MqError } from '../base/errors.ts'
import type { Host } from '../base/host.ts'
import { copiedString } from '../base/own-memory.ts'
import type { Credentials } from '../protocol/frame/signature.ts'
import { type Identity, identityOfLoginKey, isTokenKey, loginKeyOf, TOKEN_LENGTH_MAX } from './identity.ts'
import { type Principal, type TokenLogin, UserPrincipal } from './principal.ts'
import { ROLE_PREFIX } from './roles.ts'
import { Scopes } from './scopes.ts'
import type { User } from './user.ts'
import type { UserTables } from './user-entries.ts'

/**
 * How long a token counts after its expiry, for clocks that differ. Open connections are checked once a second, so
 * none outlasts 30 s.
 */
export const EXPIRY_TOLERANCE_MS = 28_000

/** The total length of the texts in a cache of logins. */
const CACHED_LENGTH_MAX = 4 * 1024 * 1024

/** The memory of a cached login beside its text, in the unit of `CACHED_LENGTH_MAX`. */
const LOGIN_LENGTH = 1024

const TICKET_PREFIX = 'ternmq-ticket.'

export interface VerifiedToken extends Identity {
  readonly expiresMs: number
  /** Whether the token may come from another machine without TLS. */
  readonly allowsPlain: boolean
  /** The key that has signed the token. */
  readonly signer: { readonly isWithdrawn: boolean }
}

export interface TokenVerifier {
  /** Whether a text has the form of a JWT, and names a configured issuer. */
  recognizes(text: string): boolean
  /** @throws TokenRefused; MqError busy if the issuer's keys are not known yet */
  verify(token: string): Promise<VerifiedToken>
}

/** The error for a bad token. Its text has the cause, and never the token. */
export class TokenRefused extends MqError {
  constructor(cause: string) {
    super('noPermission', `the token is refused: ${cause}`)
  }
}

interface TokenParts extends UserTables {
  readonly host: Pick<Host, 'clock' | 'random'>
  /** Finds all users and accounts that have a secret. */
  readonly stored: { principal(name: string): Principal | undefined }
  /** The secret of the inner credentials, which all servers of a cluster share. */
  readonly innerSecret: string
  /** Undefined without `identityFile`. */
  readonly verifier: TokenVerifier | undefined
}

/**
 * The logins without a stored secret: tokens of identity providers, and tickets. A ticket lets the dashboard sign for
 * a user whose secret it does not have.
 */
export class Tokens {
  readonly #parts: TokenParts
  readonly #byToken = new LoginCache()
  readonly #byKey = new LoginCache()
  readonly #byConnection = new WeakMap<object, { readonly token: string; readonly login: Login }>()
  /** The running checks, which the parallel requests of a client share. */
  readonly #verifying = new Map<string, Promise<Principal>>()

  constructor(parts: TokenParts) {
    this.#parts = parts
  }

  get hasIssuers(): boolean {
    return this.#parts.verifier !== undefined
  }

  /** The room that a protocol must add to its limit for a login request. */
  get loginBytes(): number {
    return this.hasIssuers ? TOKEN_LENGTH_MAX : 0
  }

  isToken(text: string): boolean {
    return this.#parts.verifier?.recognizes(text) === true
  }

  /** Returns the user of a token. The caller checks its `refusal`. @throws TokenRefused; MqError busy */
  async verify(token: string): Promise<Principal> {
    const { verifier } = this.#parts
    if (!verifier) throw new TokenRefused('this server has no identityFile')
    const known = this.verified(token) ?? this.#verifying.get(token)
    if (known) return known
    const verifying = verifier
      .verify(token)
      .then((verified) => this.#byToken.add(token, new Login(this.#parts, verified, verified)).current())
      .finally(() => this.#verifying.delete(token))
    this.#verifying.set(token, verifying)
    return verifying
  }

  /**
   * Returns the user of a token that was verified lately.
   * @param connection keeps its last token, however many other clients there are
   */
  verified(token: string, connection?: object): Principal | undefined {
    const last = connection && this.#byConnection.get(connection)
    const isSame = last?.token === token && !last.login.verified?.signer.isWithdrawn
    const login = isSame ? last.login : this.#byToken.get(token)
    if (connection && login && !isSame) this.#byConnection.set(connection, { token, login })
    return login?.verified?.signer.isWithdrawn ? undefined : login?.current()
  }

  /** Returns the user of a login that was checked earlier or by another broker. It does not expire. */
  resume(key: string): Principal | undefined {
    if (!isTokenKey(key)) return this.#parts.stored.principal(key)
    const known = this.#byKey.get(key)
    if (known || !this.hasIssuers) return known?.current()
    const identity = identityOfLoginKey(key)
    return identity && this.#byKey.add(key, new Login(this.#parts, identity)).current()
  }

  /** Returns credentials that sign for a user. They must not leave this process, because they do not expire. */
  ticketFor({ name, token }: Principal): Credentials {
    const securityToken = TICKET_PREFIX + Buffer.from(token?.key ?? name).toString('base64url')
    return { accessKey: name, secretKey: this.secretOfTicket(securityToken), securityToken }
  }

  /** Returns the user that a ticket names. Only a signature with `secretOfTicket` proves it. */
  holderOfTicket(ticket: string): Principal | undefined {
    return this.resume(Buffer.from(ticket.slice(TICKET_PREFIX.length), 'base64url').toString())
  }

  secretOfTicket(ticket: string): string {
    return createHmac('sha256', this.#parts.innerSecret).update(ticket).digest('base64url')
  }
}

export function isTicket(text: string): boolean {
  return text.startsWith(TICKET_PREFIX)
}

/** Makes the `Principal` of a token, and a new one whenever its external user or its validity changes. */
class Login implements TokenLogin {
  readonly key: string
  readonly scopes: Scopes | undefined
  readonly verified: VerifiedToken | undefined
  hasExternalUser = false
  readonly #parts: TokenParts
  readonly #identity: Identity
  /** A text that no client knows. */
  readonly #secret: string
  #stored: User | undefined
  #problem: string | undefined
  #principal: Principal | undefined

  constructor(parts: TokenParts, identity: Identity, verified?: VerifiedToken) {
    this.key = loginKeyOf(identity)
    this.scopes = identity.scopes.length > 0 ? new Scopes(identity.scopes) : undefined
    this.verified = verified
    this.#parts = parts
    this.#identity = identity
    this.#secret = parts.host.random.bytes(24).toString('base64')
  }

  get expiresMs(): number | undefined {
    return this.verified?.expiresMs
  }

  get needsTls(): boolean {
    return this.verified?.allowsPlain === false
  }

  current(): Principal {
    const { acls, users } = this.#parts
    const { name, roles } = this.#identity
    const stored = users.get(name)
    const problem = this.#problemWith(stored)
    if (this.#principal && stored === this.#stored && problem === this.#problem) return this.#principal
    const own = stored?.isExternal ? stored : undefined
    const user: User = {
      username: name,
      userType: 'Normal',
      userStatus: 'enable',
      ...own,
      password: this.#secret,
      roles: [...roles, ...(own?.roles ?? [])],
    }
    this.hasExternalUser = own !== undefined
    this.#stored = stored
    this.#problem = problem
    this.#principal = new UserPrincipal(user, acls, { token: this, problem })
    return this.#principal
  }

  #problemWith(stored: User | undefined): string | undefined {
    const { name } = this.#identity
    const { verified } = this
    if (verified && this.#parts.host.clock.nowMs() >= verified.expiresMs + EXPIRY_TOLERANCE_MS)
      return 'the token has expired'
    if (verified?.signer.isWithdrawn) return 'the key of the token was withdrawn, or its issuer has changed'
    const isTaken = stored ? !stored.isExternal : this.#parts.stored.principal(name) !== undefined
    return isTaken || name.startsWith(ROLE_PREFIX)
      ? 'the token names a stored user that is not external. Set userPrefix for its issuer'
      : undefined
  }
}

/** A bounded map, which drops its oldest entries. */
class LoginCache {
  readonly #logins = new Map<string, Login>()
  #length = 0

  get(text: string): Login | undefined {
    return this.#logins.get(text)
  }

  add(text: string, login: Login): Login {
    if (!this.#logins.has(text)) this.#length += text.length + LOGIN_LENGTH
    this.#logins.set(copiedString(text), login)
    for (const oldest of this.#logins.keys()) {
      if (this.#length <= CACHED_LENGTH_MAX) break
      this.#logins.delete(oldest)
      this.#length -= oldest.length + LOGIN_LENGTH
    }
    return login
  }
}
