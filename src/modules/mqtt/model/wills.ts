import { MqError } from '../../../base/errors.ts'
import { forEachInSteps, type Steps } from '../../../base/steps.ts'
import type { Timed } from '../../../base/timing-wheel.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import type { JournaledState } from '../../../broker/queues/model/queue-owner.ts'
import { RETRY_MS } from './delivery/delivery-parts.ts'
import type { PublishPipeline } from './publish-pipeline.ts'
import { type BaseParts, JOURNAL_KINDS } from './state/parts.ts'
import { parseWill, willText } from './state/will-text.ts'
import type { ConnectRequest } from './types/client.ts'
import type { SessionPermit } from './types/permit.ts'

/** What publishing a will costs in the turn's budget, counted in message copies. */
const COPIES_PER_WILL = 128

const WILL_BYTES = 160

type WillRow = [clientId: string] | [clientId: string, text: string, delayMs: number, lostMs: number]

class StoredWill implements Timed {
  readonly clientId: string
  readonly text: string
  delayMs: number
  /** When the connection was lost (`QueueEngine.nowMs`); 0 if no broker has noticed a disconnect. */
  lostMs = 0
  /** The client's permit. Undefined if the client was connected to an earlier leader. */
  permit: SessionPermit | undefined
  dueTick = 0
  readonly #onDue: (will: StoredWill) => void

  constructor(clientId: string, text: string, delayMs: number, onDue: (will: StoredWill) => void) {
    this.clientId = clientId
    this.text = text
    this.delayMs = delayMs
    this.#onDue = onDue
  }

  onDeadline(): void {
    this.#onDue(this)
  }
}

/** Keeps each MQTT will message from CONNECT until it is published or discarded. */
export class Wills implements JournaledState {
  readonly kind = JOURNAL_KINDS.will
  memoryBytes = 0
  readonly #parts: BaseParts
  readonly #pipeline: PublishPipeline
  readonly #willsByClientId = new Map<string, StoredWill>()
  /** The wills that are due, and only wait for processing time or for the store. */
  readonly #dueWills = new Set<StoredWill>()
  #isPublishing = false

  constructor(parts: BaseParts, pipeline: PublishPipeline) {
    this.#parts = parts
    this.#pipeline = pipeline
    parts.engine.addDefinitions(this)
  }

  has(clientId: string): boolean {
    return this.#willsByClientId.has(clientId)
  }

  add(request: ConnectRequest): void {
    const { clientId, expirySeconds, permit, will } = request
    if (!will) return
    // Drop a forbidden will but accept the client, as Mosquitto does. A later leader may be unable to check it.
    if (!permit.mayPublish(will.message.key)) {
      this.#pipeline.refuse('denied', request)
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
    const will = this.#remove(clientId)
    if (!will) return
    this.#dueWills.delete(will)
    this.#parts.wheel.cancel(will)
    this.#parts.engine.define(this.kind, JSON.stringify([clientId]))
  }

  /** Starts the will delay after a lost connection. @param expirySeconds the time until the session ends */
  onConnectionLost(clientId: string, expirySeconds: number): void {
    const { engine, wheel } = this.#parts
    const will = this.#willsByClientId.get(clientId)
    if (!will) return
    will.lostMs = engine.nowMs
    will.delayMs = Math.min(will.delayMs, 1000 * expirySeconds)
    if (will.delayMs === 0) will.onDeadline()
    else {
      engine.define(this.kind, textOf(will))
      wheel.set(will, will.delayMs)
    }
  }

  /**
   * Publishes or discards a reconnecting client's old will, so that it cannot follow the new connection's messages.
   * @throws MqError busy
   */
  onReconnect(clientId: string, endsSession: boolean): void {
    const will = this.#willsByClientId.get(clientId)
    const isDue = will && will.lostMs > 0 && (endsSession || this.#dueWills.has(will))
    const error = isDue ? this.#publish(will) : undefined
    if (error?.kind === 'busy') throw error
    // Drop the will rather than refuse the client, because a full disk only drains if clients can connect.
    if (error) this.#reportUnpublished(clientId, error)
    this.discard(clientId)
  }

  /** Postpones a will by the grace period, because the broker itself has ended the connection. */
  suspend(clientId: string): void {
    const { engine, setup, wheel } = this.#parts
    const will = this.#willsByClientId.get(clientId)
    if (!will) return
    const leftMs = will.delayMs - (will.lostMs > 0 ? Math.max(engine.nowMs - will.lostMs, 0) : 0)
    wheel.set(will, Math.max(leftMs, setup.limits.willGraceMs))
  }

  /** Starts the grace period for the wills of an earlier leader's clients, in steps. */
  suspendingInherited(): Steps {
    return forEachInSteps(this.#willsByClientId.values(), ({ clientId, permit }) => {
      if (!permit) this.suspend(clientId)
    })
  }

  apply(text: string): void {
    const row: WillRow = JSON.parse(text)
    this.#remove(row[0])
    if (row.length !== 1)
      this.#put(Object.assign(new StoredWill(row[0], row[1], row[2], this.#onDue), { lostMs: row[3] }))
  }

  clear(): void {
    for (const will of this.#willsByClientId.values()) this.#parts.wheel.cancel(will)
    this.memoryBytes = 0
    this.#willsByClientId.clear()
    this.#dueWills.clear()
  }

  *checkpointItems(): Generator<string> {
    for (const will of this.#willsByClientId.values()) yield textOf(will)
  }

  #put(will: StoredWill): void {
    this.#willsByClientId.set(will.clientId, will)
    this.memoryBytes += WILL_BYTES + will.text.length
  }

  #remove(clientId: string): StoredWill | undefined {
    const will = this.#willsByClientId.get(clientId)
    this.#willsByClientId.delete(clientId)
    if (will) this.memoryBytes -= WILL_BYTES + will.text.length
    return will
  }

  readonly #onDue = (will: StoredWill): void => {
    this.#dueWills.add(will)
    if (!this.#isPublishing) void this.#publishDue()
  }

  async #publishDue(): Promise<void> {
    const { clock, engine, scope } = this.#parts
    const slices = new WorkSlices(clock)
    this.#isPublishing = true
    for (const will of this.#dueWills) {
      while (this.#dueWills.has(will) && engine.isServing && !scope.isClosed) {
        if (this.#pipeline.isBusy || slices.isDue()) await slices.pause()
        else if (this.#publish(will)) await scope.sleep(RETRY_MS)
      }
    }
    this.#isPublishing = false
  }

  /** Publishes and discards a will. @returns a temporary error, after which the will is kept */
  #publish({ clientId, permit, text }: StoredWill): MqError | undefined {
    const { setup, totals } = this.#parts
    const { identity, message } = parseWill(text, clientId)
    this.#pipeline.charge(COPIES_PER_WILL)
    try {
      const sender = { ...identity, permit: permit?.isValid ? permit : setup.permitOf(identity) }
      const result = this.#pipeline.publish(message, message.note, sender)
      if (result === 'accepted' || result === 'noSubscribers') totals.wills++
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      if (error.kind === 'busy' || error.kind === 'notWritable') return error
      this.#reportUnpublished(clientId, error)
    }
    this.discard(clientId)
    return undefined
  }

  #reportUnpublished(clientId: string, { message }: MqError): void {
    this.#parts.totals.refused.notStored++
    this.#parts.log.warn({ clientId, error: message }, 'could not publish a will; dropping it')
  }
}

function textOf({ clientId, delayMs, lostMs, text }: StoredWill): string {
  const row: WillRow = [clientId, text, delayMs, lostMs]
  return JSON.stringify(row)
}
