import type { Authority, Principal } from '../../../auth/authority.ts'
import type { Access } from '../../../auth/policy.ts'
import { MqError } from '../../../base/errors.ts'
import type { Clock, Logger } from '../../../base/host.ts'
import { SMALL_BODY_BYTES } from '../../../base/long-requests.ts'
import { SparseLog } from '../../../base/sparse-log.ts'
import { forEachInSteps, runToEnd, type Steps } from '../../../base/steps.ts'
import type { HeaderScan } from '../../../protocol/frame/header-scan.ts'
import { ACCESS_KEY, isSigned, LOGIN_CHECK } from '../../../protocol/frame/signature.ts'
import type { RemotingConnection } from '../../../remoting/remoting-connection.ts'
import type { BodyCheck, Guard } from '../../../remoting/request-dispatcher.ts'
import { rightOf } from '../../../auth/requests/rights.ts'
import type { Source, SourcePeer, Sources } from './sources.ts'

/** Maximum length of an access key. */
const ACCESS_KEY_LENGTH_MAX = 256

type GuardedConnection = Pick<RemotingConnection, 'address'> & SourcePeer

/** The user who has sent a request with this code. */
interface Asker {
  readonly connection: GuardedConnection
  readonly code: number
  readonly principal: Principal
  readonly source: Source
}

/** Dependencies of the guard. */
export interface RequestGuardParts {
  readonly authority: Authority
  readonly sources: Sources
  readonly clusterName: string
  /**
   * Returns the original topic of the record at an offset of the log. Undefined if there is none,
   * or no log.
   */
  readonly topicOfRecord: (physicalOffset: number) => string | undefined
  readonly clock: Clock
  readonly log: Logger
}

/**
 * Checks that each request has a valid signature, and that its user has the right declared for its
 * request code, from the address that the connection acts for.
 */
export class RequestGuard implements Guard {
  readonly #parts: RequestGuardParts
  readonly #refusals: SparseLog

  constructor(parts: RequestGuardParts) {
    this.#refusals = new SparseLog(parts.log, parts.clock)
    this.#parts = parts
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
    const principal = this.#authenticate(connection, header, bodyAt, bodyEnd)
    const asker = { connection, code, principal, source: this.#parts.sources.of(connection) }
    this.#checkAddress(asker)
    const right = rightOf(code)
    if (typeof right === 'object') {
      const check: BodyCheck = (body) => this.#checkBody(asker, right.ofBody(body))
      if (bodyEnd - bodyAt > SMALL_BODY_BYTES) return check
      runToEnd(check(header.buffer.subarray(bodyAt, bodyEnd)))
      return undefined
    }
    const { clusterName, topicOfRecord } = this.#parts
    const accesses = right?.({ field: (name) => header.optionalText(name), topicOfRecord, clusterName })
    if (!accesses)
      throw this.#refusal(connection, header, `${principal.name} has no right to request ${code}`)
    for (const access of accesses) this.#require(asker, access)
    return undefined
  }

  *#checkBody(asker: Asker, reading: Steps<readonly Access[]>): Steps {
    const accesses = yield* reading
    yield* forEachInSteps(accesses, (access) => this.#require(asker, access))
  }

  #checkAddress(asker: Asker): void {
    const { connection, principal } = asker
    const { claimed, ip } = asker.source
    const refusal = principal.refusal(ip) ?? (claimed === undefined ? undefined : principal.refusal(claimed))
    if (refusal !== undefined) throw this.#refusal(connection, asker, refusal)
  }

  #require(asker: Asker, access: Access): void {
    const { claimed, ip } = asker.source
    this.#requireFrom(ip, asker, access)
    if (claimed !== undefined) this.#requireFrom(claimed, asker, access)
  }

  #requireFrom(host: string, asker: Asker, access: Access): void {
    const { connection, principal } = asker
    if (principal.mayDo(access, host)) return
    const { type, name } = access.resource
    const text = `User:${principal.name} has no permission to access ${type}:${name} from ${host}`
    throw this.#refusal(connection, asker, text)
  }

  #authenticate(
    connection: GuardedConnection,
    header: HeaderScan,
    bodyAt: number,
    bodyEnd: number,
  ): Principal {
    const accessKey = header.optionalText(ACCESS_KEY)
    if (accessKey === undefined || accessKey.length > ACCESS_KEY_LENGTH_MAX) {
      throw this.#refusal(connection, header, 'the request is not signed')
    }
    if (!header.hasPlainNames) throw this.#refusal(connection, header, 'a field is duplicated or escaped')
    const principal = this.#parts.authority.principal(accessKey)
    const isRight = isSigned(header, bodyAt, bodyEnd, principal?.secret ?? '')
    // the response does not reveal whether the access key exists
    if (!principal || !isRight) throw this.#refusal(connection, header, 'check signature failed')
    if (principal.isInner && header.optionalText(LOGIN_CHECK) !== undefined)
      throw this.#refusal(connection, header, 'the inner credentials cannot log in')
    return principal
  }

  #refusal({ address }: GuardedConnection, { code }: Pick<HeaderScan, 'code'>, text: string): MqError {
    this.#refusals.warn({ peer: address, code, reason: text }, 'requests refused')
    return new MqError('noPermission', text)
  }
}
