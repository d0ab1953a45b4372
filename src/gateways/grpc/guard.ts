import { createHmac, timingSafeEqual } from 'node:crypto'
import type { Authority, Principal } from '../../auth/authority.ts'
import type { Access } from '../../auth/policy.ts'
import type { Logger } from '../../base/host.ts'
import type { Caller } from './call.ts'
import { Code } from './codec/generated/definition.ts'
import { Refusal } from './status.ts'

/** Go adds a region and a service to the access key. */
const AUTHORIZATION =
  /^MQv2-HMAC-SHA1 Credential=([^,/]{1,256})(?:\/[^,]*)?,.*\bSignature=([\da-fA-F]{40})\s*$/

/** The headers of a call that prove its user. */
export interface Signature {
  readonly authorization: string
  /** The text that is signed. Clients write it in different forms and time zones, so its age is unknown. */
  readonly dateTime: string
}

/** Checks the signatures of calls, and the permissions of their users. */
export class Guard {
  readonly #authority: Authority
  readonly #log: Logger

  /** @param log gets each refusal */
  constructor(authority: Authority, log: Logger) {
    this.#authority = authority
    this.#log = log
  }

  /**
   * Returns the user of a call.
   * @throws Refusal
   */
  authenticate({ authorization, dateTime }: Signature, peer: Pick<Caller, 'address' | 'host'>): Principal {
    const [, accessKey, hex = ''] = AUTHORIZATION.exec(authorization) ?? []
    if (accessKey === undefined || dateTime === '')
      throw this.#refusal(peer, 'the call is not signed: give the client an access key and a secret')
    const principal = this.#authority.principal(accessKey)
    const expected = createHmac('sha1', principal?.secret ?? '')
      .update(dateTime)
      .digest()
    // the response does not reveal whether the access key exists
    if (!timingSafeEqual(expected, Buffer.from(hex, 'hex')) || !principal)
      throw this.#refusal(peer, 'check signature failed: the access key or the secret is wrong')
    const refusal = principal.refusal(peer.host)
    if (refusal !== undefined) throw this.#refusal(peer, refusal)
    return principal
  }

  /** Whether a user has not changed since `authenticate`. */
  isCurrent(principal: Principal | undefined): boolean {
    return principal !== undefined && this.#authority.principal(principal.name) === principal
  }

  /** @throws Refusal unless the user of a call has all these permissions */
  require(caller: Caller, accesses: readonly Access[]): void {
    const { host, principal } = caller
    for (const access of accesses) {
      if (principal?.mayDo(access, host)) continue
      const { name, type } = access.resource
      const text = `User:${principal?.name} has no permission to access ${type}:${name} from ${host}`
      throw this.#refusal(caller, text)
    }
  }

  /** RocketMQ's proxy has one code for wrong signatures and for missing permissions. */
  #refusal({ address }: Pick<Caller, 'address'>, text: string): Refusal {
    this.#log.warn({ peer: address, protocol: 'grpc', reason: text }, 'requests refused')
    return new Refusal(Code.UNAUTHORIZED, text)
  }
}
