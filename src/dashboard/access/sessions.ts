import { createHash } from 'node:crypto'
import { messageOf } from '../../base/errors.ts'
import type { Clock, Logger, Random, Timer } from '../../base/host.ts'
import type { Credentials } from '../../protocol/frame/signature.ts'
import { HttpError } from '../http-error.ts'

const SESSIONS_MAX = 1024

/** Beyond this number, a new login ends the user's least recently used session. */
const SESSIONS_PER_USER_MAX = 32

/** How often sessions are checked for expiry and for changed users, even without requests. */
export const CHECK_MS = 5000

/** The session of a user who is logged in to the dashboard. */
export interface Session {
  /** The hash of the session token. */
  readonly id: string
  /** Replaced when the session's token is renewed. */
  credentials: Credentials
  renewal: Renewal | undefined
  /** The IP address from which the session was last used. */
  address: string
  /** Monotonic time of the last activity. */
  activeMs: number
}

/** How a session gets its next token. */
export interface Renewal {
  /** The time of the wall clock at which to renew. */
  readonly dueMs: number
  run(address: string): Promise<{ readonly credentials: Credentials; readonly renewal: Renewal | undefined }>
}

interface SessionParts {
  readonly clock: Clock
  readonly random: Random
  readonly log: Logger
  readonly idleMs: number
  /** Whether the user still exists, is enabled and has this secret. */
  readonly isValid: (credentials: Credentials, address: string) => boolean
  /** Whether the session has a modifying API call in progress, and so does not count as idle. */
  readonly isWorking: (session: Session) => boolean
  readonly onEnded: (session: Session) => void
}

/** The dashboard's login sessions, with their users' secrets. They are kept in memory only. */
export class Sessions {
  readonly #parts: SessionParts
  /** The sessions by id, ordered from least to most recently used. */
  readonly #byId = new Map<string, Session>()
  #timer: Timer | undefined

  constructor(parts: SessionParts) {
    this.#parts = parts
  }

  /**
   * Opens a session.
   * @returns the token for the cookie
   * @throws HttpError busy
   */
  open(credentials: Credentials, address: string, renewal?: Renewal): string {
    const user = credentials.accessKey
    const own = [...this.#byId.values()].filter((each) => each.credentials.accessKey === user)
    const isFull = this.#byId.size >= SESSIONS_MAX
    if (own[0] && (isFull || own.length >= SESSIONS_PER_USER_MAX)) this.end(own[0], 'too many sessions')
    else if (isFull) throw new HttpError('busy', 'Too many users are logged in. Try again later.')
    const token = this.#parts.random.bytes(32).toString('base64url')
    const id = idOf(token)
    this.#byId.set(id, { id, credentials, renewal, address, activeMs: this.#nowMs() })
    this.#parts.log.info({ user, address }, 'logged in')
    this.#scheduleCheck()
    return token
  }

  /**
   * Returns a token's session, if it may be used from this address.
   * @param isActivity whether a person caused the request, rather than an automatic refresh
   */
  find(token: string, address: string, isActivity: boolean): Session | undefined {
    const session = this.#byId.get(idOf(token))
    if (!session) return undefined
    session.address = address
    if (!this.#revalidate(session)) return undefined
    if (isActivity) {
      session.activeMs = this.#nowMs()
      this.#byId.delete(session.id)
      this.#byId.set(session.id, session)
    }
    return session
  }

  end(session: Session, reason: string): void {
    if (!this.#byId.delete(session.id)) return
    this.#parts.log.info(
      { user: session.credentials.accessKey, address: session.address, reason },
      'logged out',
    )
    this.#parts.onEnded(session)
  }

  close(): void {
    this.#timer?.cancel()
    this.#byId.clear()
  }

  /** Ends the session if it is idle or its user has changed. Returns whether the session is still open. */
  #revalidate(session: Session): boolean {
    const { idleMs, isValid, isWorking } = this.#parts
    if (isWorking(session)) session.activeMs = this.#nowMs()
    if (this.#nowMs() - session.activeMs >= idleMs) this.end(session, 'idle')
    else if (!isValid(session.credentials, session.address)) this.end(session, 'the user has changed')
    else if (session.renewal && this.#parts.clock.nowMs() >= session.renewal.dueMs)
      void this.#renew(session, session.renewal)
    return this.#byId.has(session.id)
  }

  async #renew(session: Session, renewal: Renewal): Promise<void> {
    session.renewal = undefined
    try {
      const next = await renewal.run(session.address)
      if (next.credentials.accessKey !== session.credentials.accessKey)
        throw new Error('it names another user')
      Object.assign(session, next)
    } catch (error) {
      this.end(session, `its token could not be renewed: ${messageOf(error)}`)
    }
  }

  /** Monotonic time that includes system sleep, so that a session also expires while a laptop sleeps. */
  #nowMs(): number {
    const { clock } = this.#parts
    return clock.monoMs() + (clock.sleptMs?.() ?? 0)
  }

  #scheduleCheck(): void {
    this.#timer ??= this.#parts.clock.after(CHECK_MS, () => {
      this.#timer = undefined
      for (const session of this.#byId.values()) this.#revalidate(session)
      if (this.#byId.size > 0) this.#scheduleCheck()
    })
  }
}

/** Hashes a token, so that the timing of a lookup reveals nothing about valid tokens. */
function idOf(token: string): string {
  return createHash('sha256').update(token).digest('base64url')
}
