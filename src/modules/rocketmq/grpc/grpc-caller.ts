import { createHmac, timingSafeEqual } from 'node:crypto'
import type { AccessControl } from '../../../access/access-control.ts'
import { Caller } from '../../../access/caller.ts'
import type { Authority } from '../../../auth/authority.ts'
import { certifiedUserOf } from '../../../auth/login.ts'
import type { Principal } from '../../../auth/principal.ts'
import { TokenRefused } from '../../../auth/tokens.ts'
import type { Endpoint, TlsFacts } from '../../../base/host.ts'
import { type Peer, remoteOf } from '../../../base/peer.ts'

/** Matches the authorization header. The Go client appends a region and a service to the access key. */
const AUTHORIZATION =
  /^MQv2-HMAC-SHA1 Credential=([^,/]{1,256})(?:\/[^,]*)?,.*\bSignature=([\da-fA-F]{40})\s*$/

/** The headers that authenticate a call. */
export interface Signature {
  readonly authorization: string
  /** The signed timestamp. Clients use different formats and time zones, so its age cannot be checked. */
  readonly dateTime: string
  /** The token of an identity provider. Empty if there is none. */
  readonly token: string
}

/** The client that made a call, identified by its connection and headers. */
export class GrpcCaller extends Caller implements Peer {
  readonly id: number
  readonly address: string
  /** The local address to which the client connected. Undefined if another broker forwarded the call. */
  readonly local?: Endpoint
  readonly clientId: string
  /** Uniquely identifies the client, even if its calls use several connections. */
  key: string
  readonly language: string
  readonly version: string
  /** Set while the call's token is checked. The call must wait for it, and is refused if it rejects. */
  loggingIn: Promise<void> | undefined

  constructor(access: AccessControl, peer: Peer, { clientId = '', language = '', version = '' } = {}) {
    super(access, { address: peer.address, ip: remoteOf(peer).ip, isTls: peer.tls !== undefined })
    this.id = peer.id
    this.address = peer.address
    if (peer.local) this.local = peer.local
    this.clientId = clientId
    this.key = clientId
    this.language = language
    this.version = version
  }

  /** Sets the caller's user from the call's token, its signature or the client's certificate. @throws AccessDenied */
  authenticate(authority: Authority, signature: Signature, tls?: TlsFacts): void {
    const { authorization, token } = signature
    const { tokens } = authority
    const known = tokens?.verified(token)
    if (known) this.logIn(known)
    else if (tokens?.isToken(token)) this.loggingIn = this.#logInLater(tokens.verify(token))
    else
      this.logIn(
        (authorization === '' && certifiedUserOf(authority, tls)) || this.#signerOf(authority, signature),
      )
  }

  override logIn(principal: Principal): void {
    super.logIn(principal)
    // Include the user in the key, so that one user cannot act as another user's client.
    this.key = `${principal.name}\n${this.clientId}`
  }

  #logInLater(verifying: Promise<Principal>): Promise<void> {
    const login = verifying.then(
      (principal) => this.logIn(principal),
      (error: unknown) => Promise.reject(error instanceof TokenRefused ? this.deny(error.message) : error),
    )
    // The call reports a refusal when its request arrives, which may be never.
    void Promise.allSettled([login])
    return login
  }

  #signerOf(authority: Authority, { authorization, dateTime }: Signature): Principal {
    const [, accessKey, hex = ''] = AUTHORIZATION.exec(authorization) ?? []
    if (accessKey === undefined || dateTime === '')
      throw this.deny('the call is not signed: give the client an access key and a secret')
    const principal = authority.principal(accessKey)
    const expected = createHmac('sha1', principal?.secret ?? '')
      .update(dateTime)
      .digest()
    // Use the same error for a wrong signature and an unknown access key, so as not to reveal which keys exist.
    if (!timingSafeEqual(expected, Buffer.from(hex, 'hex')) || !principal)
      throw this.deny('check signature failed: the access key or the secret is wrong')
    return principal
  }
}
