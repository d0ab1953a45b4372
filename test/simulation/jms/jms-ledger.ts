import assert from 'node:assert/strict'
import { type Color, type Place, ROUTES, type Route, SOURCES, type Source } from './destinations.ts'

interface Draft {
  /** The name of the connection, which has one producer. */
  readonly producer: string
  readonly route: Route
  readonly color: Color
  readonly bytes: number
  readonly delayMs: number
  /** By the clocks of the clients. It is known only after the faults, which can set the clock of a broker. */
  readonly dueMs?: number
  /** The message that the same transaction acknowledges. */
  readonly input?: { readonly place: Place; readonly text: string }
}

export interface Sent extends Draft {
  /** The index in the ledger. It is the body. */
  readonly text: string
  readonly sequence: number
}

/** A single send, or a transaction. */
export interface Unit {
  readonly sends: Sent[]
  outcome: 'absent' | 'unknown' | 'stored'
}

/** What the JMS clients have sent and seen (I63 to I67). */
export class JmsLedger {
  readonly #sent: Sent[] = []
  readonly #units: Unit[] = []
  /** By producer. */
  readonly #sequences = new Map<string, number>()
  #nameCount = 0

  newName(): string {
    return `client-${++this.#nameCount}`
  }

  begin(outcome: Unit['outcome']): Unit {
    const unit = { sends: [], outcome }
    this.#units.push(unit)
    return unit
  }

  add(unit: Unit, draft: Draft): Sent {
    const sequence = (this.#sequences.get(draft.producer) ?? 0) + 1
    const sent = { ...draft, sequence, text: String(this.#sent.length) }
    this.#sequences.set(draft.producer, sequence)
    this.#sent.push(sent)
    unit.sends.push(sent)
    return sent
  }

  /** Called after faults that may take confirmed messages. */
  excuse(): void {
    for (const unit of this.#units) if (unit.outcome === 'stored') unit.outcome = 'unknown'
  }

  /** Returns the check for the deliveries to one consumer. */
  reading(place: Place, { color }: Source): (text: string, isRedelivered: boolean, nowMs: number) => void {
    const checkOrder = orderIn(place)
    return (text, isRedelivered, nowMs) => {
      const sent = this.#sentAs(text)
      const { dueMs = 0 } = sent
      assert(sent.color === (color ?? sent.color), `I66: the selector for ${color} has accepted ${text}`)
      assert(nowMs >= dueMs, `I6: ${text} has arrived ${dueMs - nowMs} ms early`)
      if (!isRedelivered) checkOrder(sent)
    }
  }

  /**
   * Called when the consumed places are empty. What they had follows from the forwarded messages.
   * @param backlogs the content of all other places
   */
  check(backlogs: ReadonlyMap<Place, readonly string[]>): void {
    const found = new Set<string>()
    const note = (place: Place, sent: Sent): void => {
      const name = `${sent.text} in ${place}`
      assert(placesOf(sent).includes(place), `I66: ${name} does not belong there`)
      assert(!found.has(name), `I64: ${name} was stored or consumed twice`)
      found.add(name)
    }
    for (const [place, texts] of backlogs) {
      const all = texts.map((text) => this.#sentAs(text))
      for (const sent of all) {
        note(place, sent)
        if (sent.input) note(sent.input.place, this.#sentAs(sent.input.text))
      }
      all.forEach(orderIn(place))
    }
    for (const { outcome, sends } of this.#units) {
      const names = sends.flatMap((sent) => placesOf(sent).map((place) => `${sent.text} in ${place}`))
      const [stored, missing] = [true, false].map((is) => names.find((name) => found.has(name) === is))
      assert(!(stored && outcome === 'absent'), `I65: ${stored} was not committed`)
      assert(!(missing && outcome === 'stored'), `I63: ${missing} was confirmed, and is lost`)
      assert(!(stored && missing), `I65: ${stored} is stored without ${missing}`)
    }
  }

  #sentAs(text: string): Sent {
    return this.#sent[Number(text)] ?? assert.fail(`I3: ${text} was never sent`)
  }
}

function placesOf({ color, route }: Sent): Place[] {
  return ROUTES[route].places.filter((place) => place !== 'red' || color === SOURCES.red.color)
}

/** Returns a check that the messages of each producer ascend, except for delayed ones. */
function orderIn(place: Place): (sent: Sent) => void {
  const lasts = new Map<string, number>()
  return ({ delayMs, producer, text }) => {
    if (delayMs > 0) return
    const last = lasts.get(producer) ?? -1
    assert(Number(text) >= last, `I67: ${place} has ${text} after ${last}`)
    lasts.set(producer, Number(text))
  }
}
