import { createHash } from 'node:crypto'
import type { Clock, Logger, Random, Timer } from '../../base/host.ts'
import type { Credentials } from '../../protocol/frame/signature.ts'
import { Refusal } from '../refusal.ts'

const SESSIONS_MAX = 1024

/** A further login ends the session of this user that was unused for the longest time. */
const SESSIONS_PER_USER_MAX = 32

/** How often sessions without requests are checked. */
export const CHECK_MS = 5000

/** A login of the page. */
export interface Session {
  /** The hash of its token. */
  readonly id: string
  readonly credentials: Credentials
  /** From where it was last used. */
  address: string
  /** Monotonic time of the last activity. */
  activeMs: number
}

interface SessionParts {
  readonly clock: Clock
  readonly random: Random
  readonly log: Logger
  readonly idleMs: number
  /** Whether the user still exists, is enabled and has this secret. */
  readonly isValid: (credentials: Credentials, address: string) => boolean
  /** Whether a change of the session is running. It is not idle then. */
  readonly isWorking: (session: Session) => boolean
  readonly onEnded: (session: Session) => void
}

/** The secrets of the users who are logged in. They are in memory only. */
export class Sessions {
  readonly #parts: SessionParts
  /** The one that was used last is last. */
  readonly #byId = new Map<string, Session>()
  #timer: Timer | undefined

  constructor(parts: SessionParts) {
    this.#parts = parts
  }

  /**
   * @returns the token for the cookie
   * @throws Refusal busy
   */
  open(credentials: Credentials, address: string): string {
    const user = credentials.accessKey
    const own = [...this.#byId.values()].filter((each) => each.credentials.accessKey === user)
    const isFull = this.#byId.size >= SESSIONS_MAX
    if (own[0] && (isFull || own.length >= SESSIONS_PER_USER_MAX)) this.end(own[0], 'too many sessions')
    else if (isFull) throw new Refusal('busy', 'Too many users are logged in. Try again later.')
    const token = this.#parts.random.bytes(32).toString('base64url')
    const id = idOf(token)
    this.#byId.set(id, { id, credentials, address, activeMs: this.#nowMs() })
    this.#parts.log.info({ user, address }, 'logged in')
    this.#watch()
    return token
  }

  /**
   * The session of a token, if it may be used from this address.
   * @param isActivity whether a person has caused the request
   */
  find(token: string, address: string, isActivity: boolean): Session | undefined {
    const session = this.#byId.get(idOf(token))
    if (!session) return undefined
    session.address = address
    if (!this.#keep(session)) return undefined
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

  /** Ends the session if it is over. */
  #keep(session: Session): boolean {
    const { idleMs, isValid, isWorking } = this.#parts
    if (isWorking(session)) session.activeMs = this.#nowMs()
    if (this.#nowMs() - session.activeMs >= idleMs) this.end(session, 'idle')
    else if (!isValid(session.credentials, session.address)) this.end(session, 'the user has changed')
    return this.#byId.has(session.id)
  }

  /** The time during which a laptop sleeps is idle time too. */
  #nowMs(): number {
    const { clock } = this.#parts
    return clock.monoMs() + (clock.sleptMs?.() ?? 0)
  }

  #watch(): void {
    this.#timer ??= this.#parts.clock.after(CHECK_MS, () => {
      this.#timer = undefined
      for (const session of this.#byId.values()) this.#keep(session)
      if (this.#byId.size > 0) this.#watch()
    })
  }
}

/** A lookup by the hash reveals nothing about a token through its time. */
function idOf(token: string): string {
  return createHash('sha256').update(token).digest('base64url')
}
