import { empty } from '../../../../base/empty.ts'
import type { Session } from '../state/session.ts'
import { identifierOf, merged } from '../types/options.ts'

/** For one session. A client could otherwise multiply each message by the number of its subscriptions. */
const COPIES_MAX = 16

/** The copies of one message, as columns. */
export class Copies {
  readonly sessions: Session[] = []
  readonly notes: number[] = []
  /** The number of earlier copies for the same session. */
  readonly ranks: number[] = []

  add(session: Session, note: number): void {
    this.ranks.push(this.#has(session) ? (this.ranks[session.slot] as number) + 1 : 0)
    this.notes.push(note)
    session.slot = this.sessions.push(session) - 1
  }

  isFull(session: Session): boolean {
    return this.#has(session) && this.ranks[session.slot] === COPIES_MAX - 1
  }

  /** Uses the last copy of the session if that has the same subscription identifier, if `isAlways`, or if `isFull`. */
  merge(session: Session, note: number, isAlways: boolean): void {
    const last = this.#has(session) ? this.notes[session.slot] : undefined
    if (last !== undefined && (isAlways || this.isFull(session) || identifierOf(last) === identifierOf(note)))
      this.notes[session.slot] = merged(last, note)
    else this.add(session, note)
  }

  clear(): void {
    empty(this.sessions)
    empty(this.notes)
    empty(this.ranks)
  }

  #has(session: Session): boolean {
    return session.slot < this.sessions.length && this.sessions[session.slot] === session
  }
}
