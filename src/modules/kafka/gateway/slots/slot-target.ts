import { MqError, messageOf } from '../../../../base/errors.ts'
import type { Scope } from '../../../../base/scope.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import { shuttingDown } from '../../../../broker/shutting-down.ts'
import { GROUPS } from '../../../../protocol/catalogue/groups.ts'
import { KAFKA_GROUPS } from '../../../../protocol/catalogue/kafka-cluster.ts'
import { planOf, type SlotPlan, withOwner } from '../../../../protocol/catalogue/slot-plan.ts'
import {
  NO_OWNER,
  SLOTS,
  type SlotMap,
  type SlotTransfer,
  slotOf,
} from '../../../../protocol/catalogue/slots.ts'
import type { LeaderParts } from '../kafka-parts.ts'
import { PROBE_SOURCE, READ_SLOT_STATE, type SlotStatePage } from './slot-state-call.ts'
import { idsIn, type SlotStore } from './slot-store.ts'

const CALL_TIMEOUT_MS = 8000
const RETRY_MS_MIN = 50
const RETRY_MS_MAX = 2000
/** Longest pause before a failed slot move is retried. Each attempt interrupts the slots' clients. */
const RESEAL_MS_MAX = 60_000
/** Failed slot moves before a warning is logged. A few are normal when broker groups start at the same time. */
const QUIET_FAILURES = 6

/**
 * The receiving side of slot moves: fetches this broker group's portion of the slots. Only this class acquires slots,
 * one step at a time, so it cannot acquire a slot while it drops that slot's state.
 */
export class SlotTarget {
  readonly #parts: LeaderParts
  readonly #scope: Scope
  readonly #store: SlotStore
  readonly #ownGroupNumber: number
  /** The slots that may have state at this broker group. Undefined before the first cleanup. */
  #slotsWithState: Set<number> | undefined
  #isStepDue = false
  #isRunning = false
  #failures = 0
  #failedMoves = 0
  #areMovesPostponed = false

  constructor(parts: LeaderParts, scope: Scope, store: SlotStore) {
    this.#parts = parts
    this.#scope = scope
    this.#store = store
    this.#ownGroupNumber = parts.state.peers.number
  }

  start(): void {
    const { broker, state } = this.#parts
    this.#scope.onClose(state.slots.watch(this.#wake))
    for (const kind of [GROUPS, KAFKA_GROUPS]) this.#scope.onClose(broker.catalogue.watch(kind, this.#wake))
    this.#wake()
  }

  readonly #wake = (): void => {
    this.#isStepDue = true
    if (this.#isRunning) return
    this.#isRunning = true
    this.#scope.after(0, () => void this.#run())
  }

  async #run(): Promise<void> {
    while (this.#isStepDue && !this.#scope.isClosed) {
      this.#isStepDue = false
      try {
        await this.#step()
        this.#failures = 0
      } catch (error) {
        this.#isStepDue = true
        await this.#pauseAfter(error)
      }
    }
    this.#isRunning = false
  }

  #pauseAfter(error: unknown): Promise<void> {
    const { broker, log } = this.#parts
    if (++this.#failures === QUIET_FAILURES && !this.#scope.isClosed)
      log.warn({ error: messageOf(error) }, 'could not balance the coordinator slots; retrying')
    const pauseMs = Math.min(RETRY_MS_MIN * 2 ** this.#failures, RETRY_MS_MAX) / 2
    return this.#scope.sleep(pauseMs + (broker.host.random.u32() % pauseMs))
  }

  /** Performs one step of slot balancing. Each change of the slot map triggers another. */
  async #step(): Promise<void> {
    const { broker } = this.#parts
    if (!broker.catalogue.table.log.isConsistent)
      throw new MqError('busy', 'the copy of the catalogue is incomplete')
    const plan = planOf(broker.catalogue)
    await this.#store.confirmMap()
    if (!plan.names.has(this.#ownGroupNumber)) return
    if (!plan.map.declared.includes(this.#ownGroupNumber)) return this.#declareExistingSlots()
    await this.#dropForeignSlots(plan)
    const works = [
      ...plan.mergesFor(this.#ownGroupNumber).map((merge) => () => this.#merge(merge.from)),
      ...(this.#areMovesPostponed ? [] : plan.movesFor(this.#ownGroupNumber)).map(
        ({ from }) =>
          () =>
            this.#move(from, plan.names.get(from)),
      ),
    ]
    // Pick another source after each failure, so that one that is down does not block the others.
    await works[this.#failures % works.length]?.()
  }

  /** Records in the catalogue which slots have state from before this broker group joined the cluster. */
  async #declareExistingSlots(): Promise<void> {
    const slices = new WorkSlices(this.#parts.broker.host.clock)
    const slots = new Set<number>()
    for (const { id } of await this.#store.exportRows(() => true)) {
      slots.add(slotOf(id))
      if (slices.isDue()) await slices.pause()
    }
    const own = slots.size > 0 ? [{ from: this.#ownGroupNumber, slots: [...slots] }] : []
    await this.#changeSlotMap(({ map }) =>
      map.declared.includes(this.#ownGroupNumber)
        ? undefined
        : { ...map, declared: [...map.declared, this.#ownGroupNumber], merges: [...map.merges, ...own] },
    )
  }

  /** Cancels an unfinished move to this broker group, and then drops the state of slots that it does not own. */
  async #dropForeignSlots(known: SlotPlan): Promise<void> {
    const isTarget = ({ moves }: SlotMap): boolean => moves.some(({ to }) => to === this.#ownGroupNumber)
    // Read the slot plan at the catalogue keeper, because the local copy can be stale or lack a move's last step.
    const [plan] =
      this.#slotsWithState && !isTarget(known.map)
        ? [known]
        : await this.#changeSlotMap(({ map }) =>
            isTarget(map)
              ? { ...map, moves: map.moves.filter(({ to }) => to !== this.#ownGroupNumber) }
              : undefined,
          )
    const held = plan.heldBy(this.#ownGroupNumber)
    if (this.#slotsWithState && [...this.#slotsWithState].every((slot) => held.has(slot))) return
    await this.#store.drop((id) => !held.has(slotOf(id)))
    this.#slotsWithState = held
  }

  async #move(from: number, source: string | undefined): Promise<void> {
    const { broker, log, state } = this.#parts
    const { revision } = broker.catalogue.position
    await Promise.all([
      this.#store.sync(),
      source && state.peers.call(source, PROBE_SOURCE, { revision }, CALL_TIMEOUT_MS),
    ])
    const [before, recorded] = await this.#changeSlotMap((plan) => {
      const { map } = plan
      const transfer = plan.movesFor(this.#ownGroupNumber).find((each) => each.from === from)
      if (!transfer || map.moves.some(({ to }) => to === this.#ownGroupNumber)) return undefined
      const serial = map.serial + 1
      return { ...map, serial, moves: [...map.moves, { ...transfer, to: this.#ownGroupNumber, serial }] }
    })
    const move = recorded?.moves.at(-1)
    if (!move) return
    try {
      const held = before.heldBy(this.#ownGroupNumber)
      for (const slot of move.slots) this.#slotsWithState?.add(slot)
      await this.#store.drop(idsIn(move.slots.filter((slot) => !held.has(slot))))
      await this.#fetchSlotState(before, move, move.serial)
      await this.#changeSlotMap(({ map }) => {
        const moves = map.moves.filter(({ serial }) => serial !== move.serial)
        if (moves.length === map.moves.length) throw new MqError('refused', 'the move was cancelled')
        return withOwner({ ...map, moves }, move.slots, this.#ownGroupNumber)
      })
      this.#failedMoves = 0
      log.info({ from: source, slots: move.slots.length }, 'took over coordinator slots')
    } catch (error) {
      this.#postponeMoves(source, error)
      throw error
    }
  }

  #postponeMoves(from: string | undefined, error: unknown): void {
    if (this.#scope.isClosed) return
    const { log } = this.#parts
    const pauseMs = Math.min(RETRY_MS_MIN * 4 ** ++this.#failedMoves, RESEAL_MS_MAX)
    log.warn({ from, pauseMs, error: messageOf(error) }, 'a move of coordinator slots has failed; retrying')
    this.#areMovesPostponed = true
    this.#scope.after(pauseMs, () => {
      this.#areMovesPostponed = false
      this.#wake()
    })
  }

  /** Imports the coordinator state that another broker group had before it joined the cluster. Safe to repeat. */
  async #merge(from: number): Promise<void> {
    const [plan] = await this.#changeSlotMap(() => undefined)
    const merge = plan.mergesFor(this.#ownGroupNumber).find((each) => each.from === from)
    if (!merge) return
    await this.#fetchSlotState(plan, merge, 0)
    const fetched = new Set(merge.slots)
    await this.#changeSlotMap(({ map }) => {
      const open = map.merges.find((each) => each.from === from)?.slots ?? []
      const slots = open.filter((slot) => !fetched.has(slot))
      const merges = [
        ...map.merges.filter((each) => each.from !== from),
        ...(slots.length > 0 ? [{ from, slots }] : []),
      ]
      return withOwner(
        { ...map, merges },
        open.filter((slot) => fetched.has(slot)),
        this.#ownGroupNumber,
      )
    })
  }

  async #fetchSlotState({ names }: SlotPlan, { from, slots }: SlotTransfer, serial: number): Promise<void> {
    const { broker, state } = this.#parts
    const source = names.get(from) ?? ''
    const order = { to: this.#ownGroupNumber, serial, slots, revision: broker.catalogue.position.revision }
    let cursor = from === NO_OWNER || from === this.#ownGroupNumber ? undefined : ''
    while (cursor !== undefined) {
      const { next, rows }: SlotStatePage = await state.peers.call(
        source,
        READ_SLOT_STATE,
        { ...order, cursor },
        CALL_TIMEOUT_MS,
      )
      // Skip ids that are already served, because the previous leader may have finished this merge.
      await this.#store.importRows(
        rows.filter(({ id }) => !state.slots.isServed(id)),
        source,
      )
      cursor = next || undefined
    }
    await this.#store.sync()
  }

  /**
   * Edits the slot map. @param edit returns undefined to change nothing
   * @returns the catalogue keeper's plan before the edit, and the result of the edit
   */
  async #changeSlotMap(
    edit: (plan: SlotPlan) => SlotMap | undefined,
  ): Promise<[SlotPlan, SlotMap | undefined]> {
    const { catalogue } = this.#parts.broker
    return catalogue.change(
      (draft): [SlotPlan, SlotMap | undefined] => {
        const plan = planOf(catalogue, draft)
        if (this.#scope.isClosed || !plan.names.has(this.#ownGroupNumber)) throw shuttingDown()
        const map = edit(plan)
        if (map) draft.set(SLOTS, '', map)
        return [plan, map]
      },
      { reach: 'here' },
    )
  }
}
