import { consumingAccess, groupAccess, topicAccess } from '../auth/accesses.ts'
import { currentUserOf } from '../auth/authority.ts'
import type { Access } from '../auth/policy.ts'
import type { Principal } from '../auth/principal.ts'
import { READ_ACTIONS } from '../auth/requests/rights.ts'
import { MqError } from '../base/errors.ts'
import type { Timer } from '../base/host.ts'
import { isLoopback } from '../base/written/address.ts'
import type { QuotaDirection } from '../broker/tables/quotas/quota-rules.ts'
import { type QuotaSubject, quotaExceeded } from '../broker/tables/quotas/quotas.ts'
import type { CopyRights, ReadPermit, ReadUse } from '../broker/topics/view/read-permit.ts'
import type { AuditEvent } from '../protocol/body/audit-entries.ts'
import type { AccessControl } from './access-control.ts'
import type { Operation } from './operation.ts'

const CONSUME_ACTIONS = ['Sub'] as const

type KnownUser = Pick<Principal, 'name' | 'secret' | 'token'>

/** Where the requests of a caller come from. */
export interface CallerSource {
  /** `ip:port` of the connection. */
  readonly address: string
  /** IP address for policies, quotas and the audit log. */
  readonly ip: string
  /** An origin IP address that the client has reported but not proved. ACL policies must allow it as well as `ip`. */
  readonly claimed?: string | undefined
  /** Whether the client has connected with TLS, which a token needs. Default: false. */
  readonly isTls?: boolean
  /** The client program, for the audit log. Default: the protocol name. */
  readonly via?: string
  /** The request code to log with a refusal. Set by protocols that sign each request. */
  readonly code?: number
}

/** The topic and consumer group whose quotas a request counts against, as far as they are known. */
export type QuotaUse = Omit<QuotaSubject, 'client'>

/** A request that waits for its quotas. */
export interface QuotaWait {
  readonly direction: QuotaDirection
  readonly uses: readonly QuotaUse[]
  /** The topic and group to name in the "quota exceeded" error. Default: the first of `uses`. */
  readonly shown?: QuotaUse
  /**
   * Returns the time until the next quota check, or undefined to give up. Client timeouts differ by protocol.
   * @param waitMs time until the quotas allow the request
   */
  pauseMs(waitMs: number, nowMs: number): number | undefined
  /** Called once when the wait ends; synchronously if none is needed. Gets a `busy` error after giving up. */
  ended(error?: MqError): void
}

/** An entry of the audit log, without its sender. */
export type AuditedRequest = Omit<AuditEvent, 'user' | 'address' | 'via'>

/** Error for a user who lacks a permission. Other `noPermission` errors come from topic or group settings. */
export class AccessDenied extends MqError {
  constructor(reason: string) {
    super('noPermission', reason)
  }
}

/**
 * A client of any protocol, with its permissions, quotas, audit entries and commit barrier. Each check looks the
 * user up again, so a change of users applies to open connections.
 */
export class Caller implements ReadPermit {
  readonly #control: AccessControl
  readonly source: CallerSource
  /** The user's name and secret at login time. */
  #principal: KnownUser | undefined

  /** @param principal a user whose credentials are checked elsewhere. Default: none until `logIn` */
  constructor(control: AccessControl, source: CallerSource, principal?: KnownUser) {
    this.#control = control
    this.source = source
    this.#principal = principal
  }

  /** The user name. Undefined before the login, and if clients need not log in. */
  get user(): string | undefined {
    return this.#principal?.name
  }

  /** The text from which `resumeLogin` finds the user again. Empty without a user. */
  get loginKey(): string {
    return this.#principal?.token?.key ?? this.user ?? ''
  }

  /** The user as it is now. Undefined unless the client has a valid login. */
  get principal(): Principal | undefined {
    const user = this.#currentUser()
    return typeof user === 'string' ? undefined : user
  }

  /** Whether the user's account has not been modified since the login. */
  get isUnchanged(): boolean {
    const { authority } = this.#control
    const known = this.#principal
    return !authority || (known !== undefined && currentUserOf(authority, known) === known)
  }

  /**
   * Called when the client has proved that it knows the secret of a user.
   * @throws AccessDenied if the user is disabled, or not allowed from this address
   */
  logIn(principal: Principal, isTls = this.source.isTls): void {
    if (principal.token?.needsTls && !isTls && !isLoopback(this.source.ip))
      throw this.deny('a token from another machine needs TLS, unless its issuer has allowPlain')
    const refusal = this.#loginRefusalOf(principal)
    if (refusal !== undefined) throw this.deny(refusal)
    this.#principal = principal
  }

  /** Whether the client is logged in as the operation requires. Checked before parsing. Logs a refusal. */
  hasRequiredLogin({ permissions }: Operation<never>): boolean {
    if (!this.#control.authority || permissions === 'none') return true
    const user = this.#currentUser()
    if (typeof user === 'string') this.logRefusal(user)
    return typeof user !== 'string'
  }

  /** @throws AccessDenied unless the client has the login and the permissions that an operation declares */
  admit<Request>({ permissions }: Operation<Request>, request: Request): void {
    if (!this.#control.authority || permissions === 'none') return
    this.require(typeof permissions === 'function' ? permissions(request) : [])
  }

  /** @throws AccessDenied unless the client has a valid login and all these permissions */
  require(accesses: readonly Access[]): void {
    const error = this.#accessErrorOf(accesses)
    if (error) throw error
  }

  consumeRefusal({
    group,
    topic,
  }: {
    readonly topic: string
    readonly group: string
  }): AccessDenied | undefined {
    return this.#control.authority && this.#accessErrorOf(consumingAccess(topic, group, CONSUME_ACTIONS))
  }

  copyRights(use: ReadUse): CopyRights | undefined {
    if (!this.#control.authority) return undefined
    const user = this.#currentUser()
    if (typeof user !== 'string' && user.isSuper) return undefined
    const { ip, claimed = ip } = this.source
    const anyOf = use === 'consume' ? CONSUME_ACTIONS : READ_ACTIONS
    return {
      hasDeny:
        typeof user === 'string' || [ip, claimed].some((each) => user.deniesSomeTopic?.(READ_ACTIONS, each)),
      isDenied: (topic) =>
        this.isDenied(topicAccess(topic, READ_ACTIONS)) && !this.mayDo(topicAccess(topic, anyOf), true),
      hasGroup: (group) => this.mayDo(groupAccess(group, anyOf), true),
    }
  }

  /** Whether the client has the permission for one item of a request. Logs a refusal, unless `isQuiet`. */
  mayDo(access: Access, isQuiet = false): boolean {
    if (!this.#control.authority) return true
    const user = this.#currentUser()
    const denial = typeof user === 'string' ? user : this.#denialOf(user, access)
    if (denial === undefined) return true
    if (!isQuiet) this.logRefusal(denial)
    return false
  }

  /** Whether the client skips all permission checks, as a super user does. */
  get mayDoAll(): boolean {
    if (!this.#control.authority) return true
    const user = this.#currentUser()
    return typeof user !== 'string' && (user.isSuper || user.isUnrestricted === true)
  }

  /** Whether a policy denies one of the actions explicitly. */
  isDenied(access: Access): boolean {
    if (!this.#control.authority) return false
    const user = this.#currentUser()
    if (typeof user === 'string') return true
    const { claimed, ip } = this.source
    return (
      user.denies?.(access, ip) === true || (claimed !== undefined && user.denies?.(access, claimed) === true)
    )
  }

  /** Logs a refusal, and returns the error to throw. */
  deny(reason: string): AccessDenied {
    this.logRefusal(reason)
    return new AccessDenied(reason)
  }

  logRefusal(reason: string): void {
    const { protocol, refusals } = this.#control
    const { address: peer, code } = this.source
    refusals.warn({ peer, protocol, ...(code !== undefined && { code }), reason }, 'requests refused')
  }

  /** Whether any quota exists for this direction. Hot paths check this before they allocate a `QuotaUse`. */
  hasQuota(direction: QuotaDirection): boolean {
    return this.#control.quotas?.has(direction) === true
  }

  /** Returns the ms until the quotas of all these topics and groups allow a request; 0 if they do now. */
  quotaWaitMs(direction: QuotaDirection, uses: readonly QuotaUse[]): number {
    const { host, quotas } = this.#control
    if (!quotas?.has(direction)) return 0
    const nowMs = host.clock.monoMs()
    return uses.reduce(
      (ms, use) => Math.max(ms, quotas.waitMs(direction, this.#quotaSubjectOf(use), nowMs)),
      0,
    )
  }

  /** Waits until the quotas allow a request. @returns a function that ends the wait early, without an error */
  awaitQuota({ direction, ended, pauseMs, uses, shown = uses[0] ?? {} }: QuotaWait): () => void {
    const { clock } = this.#control.host
    let timer: Timer | undefined
    const check = (): void => {
      const waitMs = this.quotaWaitMs(direction, uses)
      const nextMs = waitMs === 0 ? undefined : pauseMs(waitMs, clock.monoMs())
      timer = nextMs === undefined ? undefined : clock.after(nextMs, check)
      if (waitMs === 0) ended()
      else if (!timer) ended(new MqError('busy', quotaExceeded(this.#quotaSubjectOf(shown))))
    }
    check()
    return () => {
      if (!timer) return
      timer.cancel()
      timer = undefined
      ended()
    }
  }

  /**
   * Charges a send, if the quotas allow it now. The broker charges consumed messages itself.
   * @throws MqError busy
   */
  admitSend(use: QuotaUse, messages: number, bytes: number): void {
    const waitMs = this.quotaWaitMs('send', [use])
    if (waitMs > 0)
      throw new MqError('busy', `${quotaExceeded(this.#quotaSubjectOf(use))}; retry in ${waitMs} ms`)
    this.chargeSend(use, messages, bytes)
  }

  /** Counts a send against the quotas without a check, because the send has already waited for them. */
  chargeSend(use: QuotaUse, messages: number, bytes: number): void {
    const { host, quotas } = this.#control
    quotas?.charge('send', this.#quotaSubjectOf(use), { messages, bytes, nowMs: host.clock.monoMs() })
  }

  chargeRead(messages: number, bytes: number): void {
    const { host, quotas } = this.#control
    if (quotas?.has('pull'))
      quotas.charge('pull', this.#quotaSubjectOf({}), { messages, bytes, nowMs: host.clock.monoMs() })
  }

  /**
   * Writes an audit log entry. Call this before sending the response.
   * @param kind `messages` merges repeats into one entry. `changes` by a user also go to the process log
   * @param logged the fields that describe the request in the process log
   */
  audit(
    entry: AuditedRequest,
    kind: 'changes' | 'messages',
    logged: object = { subject: entry.subject },
  ): void {
    const { auditLog, host, protocol } = this.#control
    const { address: peer, claimed, ip: address, via = protocol } = this.source
    const { outcome, request, subject } = entry
    const { user } = this
    const details =
      claimed === undefined ? entry.details : `${entry.details} claimedAddress=${claimed}`.trimStart()
    auditLog.add({ user: user ?? '', address, via, request, subject, details, outcome }, kind)
    if (kind === 'changes' && user !== undefined && outcome !== 'refused')
      host.log.info({ user, request, ...logged, peer, address, outcome }, 'audit')
  }

  /** Whether the response must wait for a Raft commit. If not, it need not be copied for `afterCommit`. */
  awaitsCommit({ skipsBarrier }: Operation<never>): boolean {
    return this.#control.barrier !== undefined && !skipsBarrier
  }

  /** Calls `respond` when the response may be sent. Never calls it if leadership is lost before the commit. */
  afterCommit(operation: Operation<never>, respond: () => void): void {
    if (this.awaitsCommit(operation)) this.#control.barrier?.(respond)
    else respond()
  }

  #accessErrorOf(accesses: readonly Access[]): AccessDenied | undefined {
    if (!this.#control.authority) return undefined
    const user = this.#currentUser()
    if (typeof user === 'string') return this.deny(user)
    for (const access of accesses) {
      const denial = this.#denialOf(user, access)
      if (denial !== undefined) return this.deny(denial)
    }
    return undefined
  }

  /** Looks the user up again. Returns the user, or the reason why the login is not valid. */
  #currentUser(): Principal | string {
    const known = this.#principal
    if (!known) return 'the client has not logged in. Give it a user and a password, for example for SASL'
    const { authority } = this.#control
    const current = authority && currentUserOf(authority, known)
    if (!current) return `User:${known.name} was deleted`
    if (current.secret !== known.secret) return `the password of User:${known.name} was changed`
    return this.#loginRefusalOf(current) ?? current
  }

  #loginRefusalOf(user: Principal): string | undefined {
    const { claimed, ip } = this.source
    return user.refusal(ip) ?? (claimed === undefined ? undefined : user.refusal(claimed))
  }

  #denialOf(user: Principal, access: Access): string | undefined {
    const { claimed, ip } = this.source
    const isAllowedHere = user.mayDo(access, ip)
    if (isAllowedHere && (claimed === undefined || user.mayDo(access, claimed))) return undefined
    const { name, type } = access.resource
    const needed = `${access.anyOf.length > 1 ? 'one of ' : ''}${access.anyOf.join(', ')}`
    return `User:${user.name} has no permission to access ${type}:${name} from ${isAllowedHere ? claimed : ip}: it needs ${needed}`
  }

  #quotaSubjectOf({ group, topic }: QuotaUse): QuotaSubject {
    return { client: this.user ?? this.source.ip, group, topic }
  }
}
