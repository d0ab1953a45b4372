import { clearList } from '../../../../base/clear-list.ts'
import type { Session } from '../state/session.ts'
import { identifierOf, mergeDeliveryFlags } from '../types/options.ts'

/** The most copies of a message for one session. Otherwise its subscriptions could multiply each message. */
const COPIES_MAX = 16

/** The planned copies of one message, as parallel arrays. */
export class MessageCopies {
  readonly sessions: Session[] = []
  readonly notes: number[] = []
  /** For each copy, the number of earlier copies for the same session. */
  readonly ranks: number[] = []

  add(session: Session, note: number): void {
    this.ranks.push(this.#has(session) ? (this.ranks[session.slot] as number) + 1 : 0)
    this.notes.push(note)
    session.slot = this.sessions.push(session) - 1
  }

  isFull(session: Session): boolean {
    return this.#has(session) && this.ranks[session.slot] === COPIES_MAX - 1
  }

  /** Adds a copy, or merges it into the session's last one: for equal subscription ids, if forced, or when full. */
  merge(session: Session, note: number, isAlways: boolean): void {
    const last = this.#has(session) ? this.notes[session.slot] : undefined
    if (last !== undefined && (isAlways || this.isFull(session) || identifierOf(last) === identifierOf(note)))
      this.notes[session.slot] = mergeDeliveryFlags(last, note)
    else this.add(session, note)
  }

  clear(): void {
    clearList(this.sessions)
    clearList(this.notes)
    clearList(this.ranks)
  }

  #has(session: Session): boolean {
    return session.slot < this.sessions.length && this.sessions[session.slot] === session
  }
}
