import { MqError } from '../../../base/errors.ts'
import { forEachInSteps, type Steps } from '../../../base/steps.ts'
import type { Timed } from '../../../base/timing-wheel.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import type { Definitions } from '../../../broker/queues/model/queue-owner.ts'
import { RETRY_MS } from './delivery/delivery-parts.ts'
import type { Intake } from './intake.ts'
import { type BaseParts, KINDS } from './state/parts.ts'
import { parseWill, willText } from './state/will-text.ts'
import type { ConnectRequest } from './types/client.ts'
import type { SessionPermit } from './types/permit.ts'

/** See `Intake.charge`. */
const COPIES_PER_WILL = 128

const WILL_BYTES = 160

type Row = [clientId: string] | [clientId: string, text: string, delayMs: number, lostMs: number]

class StoredWill implements Timed {
  readonly clientId: string
  readonly text: string
  delayMs: number
  /** Engine time at which the connection was lost; 0 if no broker has seen that. */
  lostMs = 0
  /** Undefined if an earlier leader had the connection. */
  permit: SessionPermit | undefined
  dueTick = 0
  readonly #onDue: (will: StoredWill) => void

  constructor(clientId: string, text: string, delayMs: number, onDue: (will: StoredWill) => void) {
    this.clientId = clientId
    this.text = text
    this.delayMs = delayMs
    this.#onDue = onDue
  }

  due(): void {
    this.#onDue(this)
  }
}

/** Keeps each will from its connect until it is published or discarded. */
export class Wills implements Definitions {
  readonly kind = KINDS.will
  memoryBytes = 0
  readonly #parts: BaseParts
  readonly #intake: Intake
  readonly #all = new Map<string, StoredWill>()
  /** These wait only for their turn, or for the store. */
  readonly #due = new Set<StoredWill>()
  #isPublishing = false

  constructor(parts: BaseParts, intake: Intake) {
    this.#parts = parts
    this.#intake = intake
    parts.engine.addDefinitions(this)
  }

  has(clientId: string): boolean {
    return this.#all.has(clientId)
  }

  add(request: ConnectRequest): void {
    const { clientId, expirySeconds, permit, will } = request
    if (!will) return
    // Mosquitto accepts such a client too. A broker without the MQTT port could not check a stored will
    if (!permit.mayPublish(will.message.key)) {
      this.#intake.refuse('denied', request)
      this.#parts.log.warn({ clientId }, 'a client may not publish its will; dropping the will')
      return
    }
    const delayMs = 1000 * Math.min(will.delaySeconds, expirySeconds)
    const stored = new StoredWill(clientId, willText(will, request), delayMs, this.#onDue)
    stored.permit = permit
    this.#put(stored)
    this.#parts.engine.define(this.kind, textOf(stored))
  }

  discard(clientId: string): void {
    const will = this.#take(clientId)
    if (!will) return
    this.#due.delete(will)
    this.#parts.wheel.cancel(will)
    this.#parts.engine.define(this.kind, JSON.stringify([clientId]))
  }

  /** Begins the delay. @param expirySeconds the time until the session ends */
  lost(clientId: string, expirySeconds: number): void {
    const { engine, wheel } = this.#parts
    const will = this.#all.get(clientId)
    if (!will) return
    will.lostMs = engine.nowMs
    will.delayMs = Math.min(will.delayMs, 1000 * expirySeconds)
    if (will.delayMs === 0) will.due()
    else {
      engine.define(this.kind, textOf(will))
      wheel.set(will, will.delayMs)
    }
  }

  /**
   * Ends the will of an earlier connection, so that it cannot follow the messages of a new one.
   * @throws MqError busy
   */
  returned(clientId: string, endsSession: boolean): void {
    const will = this.#all.get(clientId)
    const isDue = will && will.lostMs > 0 && (endsSession || this.#due.has(will))
    const error = isDue ? this.#publish(will) : undefined
    if (error?.kind === 'busy') throw error
    // without its clients, a full disk could not drain
    if (error) this.#giveUp(clientId, error)
    this.discard(clientId)
  }

  /** Gives a client time to return, as the broker has ended its connection. */
  suspend(clientId: string): void {
    const { engine, setup, wheel } = this.#parts
    const will = this.#all.get(clientId)
    if (!will) return
    const leftMs = will.delayMs - (will.lostMs > 0 ? Math.max(engine.nowMs - will.lostMs, 0) : 0)
    wheel.set(will, Math.max(leftMs, setup.limits.willGraceMs))
  }

  /** Suspends the wills of an earlier leader's clients. */
  arming(): Steps {
    return forEachInSteps(this.#all.values(), ({ clientId, permit }) => {
      if (!permit) this.suspend(clientId)
    })
  }

  apply(text: string): void {
    const row: Row = JSON.parse(text)
    this.#take(row[0])
    if (row.length !== 1)
      this.#put(Object.assign(new StoredWill(row[0], row[1], row[2], this.#onDue), { lostMs: row[3] }))
  }

  clear(): void {
    for (const will of this.#all.values()) this.#parts.wheel.cancel(will)
    this.memoryBytes = 0
    this.#all.clear()
    this.#due.clear()
  }

  *restate(): Generator<string> {
    for (const will of this.#all.values()) yield textOf(will)
  }

  #put(will: StoredWill): void {
    this.#all.set(will.clientId, will)
    this.memoryBytes += WILL_BYTES + will.text.length
  }

  #take(clientId: string): StoredWill | undefined {
    const will = this.#all.get(clientId)
    this.#all.delete(clientId)
    if (will) this.memoryBytes -= WILL_BYTES + will.text.length
    return will
  }

  readonly #onDue = (will: StoredWill): void => {
    this.#due.add(will)
    if (!this.#isPublishing) void this.#publishDue()
  }

  async #publishDue(): Promise<void> {
    const { clock, engine, scope } = this.#parts
    const slices = new WorkSlices(clock)
    this.#isPublishing = true
    for (const will of this.#due) {
      while (this.#due.has(will) && engine.isServing && !scope.isClosed) {
        if (this.#intake.isBusy || slices.isDue()) await slices.pause()
        else if (this.#publish(will)) await scope.sleep(RETRY_MS)
      }
    }
    this.#isPublishing = false
  }

  /** @returns an error that may pass */
  #publish({ clientId, permit, text }: StoredWill): MqError | undefined {
    const { setup, totals } = this.#parts
    const { identity, message } = parseWill(text, clientId)
    this.#intake.charge(COPIES_PER_WILL)
    try {
      const sender = { ...identity, permit: permit?.isValid ? permit : setup.permitOf(identity) }
      const result = this.#intake.publish(message, message.note, sender)
      if (result === 'accepted' || result === 'noSubscribers') totals.wills++
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      if (error.kind === 'busy' || error.kind === 'notWritable') return error
      this.#giveUp(clientId, error)
    }
    this.discard(clientId)
    return undefined
  }

  #giveUp(clientId: string, { message }: MqError): void {
    this.#parts.totals.refused.notStored++
    this.#parts.log.warn({ clientId, error: message }, 'could not publish a will; dropping it')
  }
}

function textOf({ clientId, delayMs, lostMs, text }: StoredWill): string {
  const row: Row = [clientId, text, delayMs, lostMs]
  return JSON.stringify(row)
}
