import { MqError, messageOf } from '../../../../base/errors.ts'
import type { Timer } from '../../../../base/host.ts'
import type { Scope } from '../../../../base/scope.ts'
import { NO_OWNER, SLOTS } from '../../../../protocol/catalogue/slots.ts'
import type { LeaderParts } from '../kafka-parts.ts'
import {
  PROBE_SOURCE,
  READ_SLOT_STATE,
  type SlotStatePage,
  type SlotStateRequest,
} from './slot-state-call.ts'
import { idsIn, type Row, type SlotStore } from './slot-store.ts'

/** A slot move is cancelled if its target requests no page for this long. */
const SILENCE_MS = 10_000
const RETRY_MS = 1000
const CATCH_UP_MS = 2000

/** A page ends after the row that reaches this text length, or `PAGE_ROWS` rows. */
const PAGE_TEXT_LENGTH = 256 * 1024
const PAGE_ROWS = 500

/** The sending side of a slot move. It serves the slots' state, and cancels the move if the target stops. */
export class SlotSource {
  readonly #parts: LeaderParts
  readonly #scope: Scope
  readonly #store: SlotStore
  /** The paged read in progress for each target broker group. */
  readonly #pagedReads = new Map<number, { readonly cursor: string; readonly rows: Generator<Row, void> }>()
  /** The timer that cancels each move, by the move's serial number. */
  readonly #deadlines = new Map<number, Timer>()

  constructor(parts: LeaderParts, scope: Scope, store: SlotStore) {
    this.#parts = parts
    this.#scope = scope
    this.#store = store
  }

  start(): void {
    const { peers, slots } = this.#parts.state
    this.#scope.onClose(
      peers.serve(PROBE_SOURCE, async ({ revision }) => {
        await this.#catchUp(revision)
        await this.#store.sync()
        return {}
      }),
    )
    this.#scope.onClose(peers.serve(READ_SLOT_STATE, (order) => this.#readStatePage(order)))
    this.#scope.onClose(slots.watch(() => this.#watchMoves()))
    this.#watchMoves()
  }

  async #readStatePage(order: SlotStateRequest): Promise<SlotStatePage> {
    await this.#catchUp(order.revision)
    this.#checkSealed(order)
    const source =
      order.cursor === '' ? await this.#store.exportRows(idsIn(order.slots)) : this.#rowsAtCursor(order)
    this.#checkSealed(order)
    if (this.#deadlines.has(order.serial)) this.#cancelAfter(order.serial, SILENCE_MS)
    const rows: Row[] = []
    for (let length = 0; length < PAGE_TEXT_LENGTH && rows.length < PAGE_ROWS; ) {
      const { done, value } = source.next()
      if (done) return { rows, next: '' }
      rows.push(value)
      length += value.id.length + value.text.length
    }
    const cursor = this.#parts.broker.host.random.bytes(8).toString('hex')
    this.#pagedReads.set(order.to, { cursor, rows: source })
    return { rows, next: cursor }
  }

  #rowsAtCursor({ cursor, to }: SlotStateRequest): Generator<Row, void> {
    const reading = this.#pagedReads.get(to)
    if (reading?.cursor !== cursor) throw new MqError('busy', 'the source has restarted since the last page')
    this.#pagedReads.delete(to)
    return reading.rows
  }

  async #catchUp(revision: number): Promise<void> {
    const { catalogue } = this.#parts.broker
    const isCurrent = (): boolean =>
      catalogue.table.log.isConsistent && catalogue.position.revision >= revision
    if (!(await catalogue.until(isCurrent, CATCH_UP_MS)))
      throw new MqError('busy', `${catalogue.group} is behind the catalogue`)
  }

  #checkSealed(order: SlotStateRequest): void {
    const { peers, slots } = this.#parts.state
    const { merges, moves } = slots.map
    const transfers = order.serial === 0 ? merges : moves.filter(({ serial }) => serial === order.serial)
    const sealed = new Set(transfers.find(({ from }) => from === peers.number)?.slots)
    if (!order.slots.every((slot) => sealed.has(slot))) throw new MqError('refused', 'the move was cancelled')
  }

  #watchMoves(): void {
    const { peers, slots } = this.#parts.state
    const serials = slots.map.moves.flatMap(({ from, serial }) =>
      from === peers.number || from === NO_OWNER ? serial : [],
    )
    for (const [serial, timer] of this.#deadlines) {
      if (serials.includes(serial)) continue
      timer.cancel()
      this.#deadlines.delete(serial)
    }
    for (const serial of serials) if (!this.#deadlines.has(serial)) this.#cancelAfter(serial, SILENCE_MS)
  }

  #cancelAfter(serial: number, delayMs: number): void {
    this.#deadlines.get(serial)?.cancel()
    this.#deadlines.set(
      serial,
      this.#scope.after(delayMs, () => void this.#cancel(serial)),
    )
  }

  /** Cancels a move through the catalogue. A local cancel is unsafe: the target may own the slots already. */
  async #cancel(serial: number): Promise<void> {
    const { broker, log } = this.#parts
    try {
      await broker.catalogue.change(
        (draft) => {
          const map = draft.get(SLOTS, '')
          const moves = map?.moves.filter((move) => move.serial !== serial) ?? []
          if (map && moves.length < map.moves.length) draft.set(SLOTS, '', { ...map, moves })
        },
        { reach: 'here' },
      )
    } catch (error) {
      if (this.#scope.isClosed || !this.#deadlines.has(serial)) return
      log.warn(
        { error: messageOf(error) },
        'could not cancel a move of coordinator slots; their Kafka groups and transactions wait',
      )
      this.#cancelAfter(serial, RETRY_MS)
    }
  }
}
