import { createHmac, timingSafeEqual } from 'node:crypto'
import type { AccessControl } from '../../../access/access-control.ts'
import { Caller } from '../../../access/caller.ts'
import type { Authority } from '../../../auth/authority.ts'
import type { Endpoint } from '../../../base/host.ts'
import { type Peer, remoteOf } from '../../../base/peer.ts'

/** Go adds a region and a service to the access key. */
const AUTHORIZATION =
  /^MQv2-HMAC-SHA1 Credential=([^,/]{1,256})(?:\/[^,]*)?,.*\bSignature=([\da-fA-F]{40})\s*$/

/** The headers of a call that prove its user. */
export interface Signature {
  readonly authorization: string
  /** The text that is signed. Clients write it in different forms and time zones, so its age is unknown. */
  readonly dateTime: string
}

/** The client of a call, from its connection and its headers. */
export class GrpcCaller extends Caller implements Peer {
  readonly id: number
  readonly address: string
  /** The address that it has connected to. Undefined if another broker has passed the call on. */
  readonly local?: Endpoint
  readonly clientId: string
  /** Identifies the client among all. Its calls can use several connections. */
  key: string
  readonly language: string
  readonly version: string

  constructor(access: AccessControl, peer: Peer, { clientId = '', language = '', version = '' } = {}) {
    super(access, { address: peer.address, ip: remoteOf(peer).ip })
    this.id = peer.id
    this.address = peer.address
    if (peer.local) this.local = peer.local
    this.clientId = clientId
    this.key = clientId
    this.language = language
    this.version = version
  }

  /** @throws AccessDenied */
  authenticate(authority: Authority, { authorization, dateTime }: Signature): void {
    const [, accessKey, hex = ''] = AUTHORIZATION.exec(authorization) ?? []
    if (accessKey === undefined || dateTime === '')
      throw this.deny('the call is not signed: give the client an access key and a secret')
    const principal = authority.principal(accessKey)
    const expected = createHmac('sha1', principal?.secret ?? '')
      .update(dateTime)
      .digest()
    // the response does not reveal whether the access key exists
    if (!timingSafeEqual(expected, Buffer.from(hex, 'hex')) || !principal)
      throw this.deny('check signature failed: the access key or the secret is wrong')
    this.logIn(principal)
    // one user cannot act as the client of another
    this.key = `${principal.name}\n${this.clientId}`
  }
}
