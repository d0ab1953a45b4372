import { MqError, messageOf } from '../../../../base/errors.ts'
import type { Scope } from '../../../../base/scope.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import { shuttingDown } from '../../../../broker/shutting-down.ts'
import { GROUPS } from '../../../../protocol/catalogue/groups.ts'
import { KAFKA_GROUPS } from '../../../../protocol/catalogue/kafka-cluster.ts'
import { planOf, type SlotPlan, withOwner } from '../../../../protocol/catalogue/slot-plan.ts'
import { NOBODY, SLOTS, type SlotMap, slotOf, type Transfer } from '../../../../protocol/catalogue/slots.ts'
import type { LeaderParts } from '../kafka-parts.ts'
import { type CargoPage, PROBE_SOURCE, TAKE_CARGO } from './cargo-call.ts'
import { idsIn, type SlotStore } from './slot-store.ts'

const CALL_MS = 8000
const RETRY_MS_MIN = 50
const RETRY_MS_MAX = 2000
/** Each attempt interrupts the clients of its slots. */
const RESEAL_MS_MAX = 60_000
/** Groups that start together miss each other a few times. */
const QUIET_FAILURES = 6

/**
 * Fetches this group's share of the slots. Nothing else makes the group an owner, and the steps never overlap. So state
 * is dropped only for slots that the group cannot get meanwhile.
 */
export class SlotTarget {
  readonly #parts: LeaderParts
  readonly #scope: Scope
  readonly #store: SlotStore
  readonly #own: number
  /** The only slots that can have state here. Undefined before the first sweep. */
  #filled: Set<number> | undefined
  #isDue = false
  #isRunning = false
  #failures = 0
  #failedMoves = 0
  #isPostponed = false

  constructor(parts: LeaderParts, scope: Scope, store: SlotStore) {
    this.#parts = parts
    this.#scope = scope
    this.#store = store
    this.#own = parts.state.peers.number
  }

  start(): void {
    const { broker, state } = this.#parts
    this.#scope.onClose(state.slots.watch(this.#wake))
    for (const kind of [GROUPS, KAFKA_GROUPS]) this.#scope.onClose(broker.catalogue.watch(kind, this.#wake))
    this.#wake()
  }

  readonly #wake = (): void => {
    this.#isDue = true
    if (this.#isRunning) return
    this.#isRunning = true
    this.#scope.after(0, () => void this.#run())
  }

  async #run(): Promise<void> {
    while (this.#isDue && !this.#scope.isClosed) {
      this.#isDue = false
      try {
        await this.#step()
        this.#failures = 0
      } catch (error) {
        this.#isDue = true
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

  /** Each change of the map causes another step. */
  async #step(): Promise<void> {
    const { broker } = this.#parts
    if (!broker.catalogue.table.log.isWhole)
      throw new MqError('busy', 'the copy of the catalogue is incomplete')
    const plan = planOf(broker.catalogue)
    await this.#store.confirmMap()
    if (!plan.names.has(this.#own)) return
    if (!plan.map.declared.includes(this.#own)) return this.#declare()
    await this.#sweep(plan)
    const works = [
      ...plan.mergesFor(this.#own).map((merge) => () => this.#merge(merge.from)),
      ...(this.#isPostponed ? [] : plan.movesFor(this.#own)).map(
        ({ from }) =>
          () =>
            this.#move(from, plan.names.get(from)),
      ),
    ]
    // a source that is down must not hold up the others
    await works[this.#failures % works.length]?.()
  }

  /** Records the slots of the ids that this group has coordinated before it entered. */
  async #declare(): Promise<void> {
    const slices = new WorkSlices(this.#parts.broker.host.clock)
    const slots = new Set<number>()
    for (const { id } of await this.#store.take(() => true)) {
      slots.add(slotOf(id))
      if (slices.isDue()) await slices.pause()
    }
    const own = slots.size > 0 ? [{ from: this.#own, slots: [...slots] }] : []
    await this.#change(({ map }) =>
      map.declared.includes(this.#own)
        ? undefined
        : { ...map, declared: [...map.declared, this.#own], merges: [...map.merges, ...own] },
    )
  }

  /** Cancels an unfinished move to this group, and then drops the state of the slots of other groups. */
  async #sweep(known: SlotPlan): Promise<void> {
    const isTarget = ({ moves }: SlotMap): boolean => moves.some(({ to }) => to === this.#own)
    // a new leader's copy can be outdated, and the last step of a move can still be on its way to the keeper
    const [plan] =
      this.#filled && !isTarget(known.map)
        ? [known]
        : await this.#change(({ map }) =>
            isTarget(map) ? { ...map, moves: map.moves.filter(({ to }) => to !== this.#own) } : undefined,
          )
    const held = plan.heldBy(this.#own)
    if (this.#filled && [...this.#filled].every((slot) => held.has(slot))) return
    await this.#store.drop((id) => !held.has(slotOf(id)))
    this.#filled = held
  }

  async #move(from: number, source: string | undefined): Promise<void> {
    const { broker, log, state } = this.#parts
    const { revision } = broker.catalogue.position
    await Promise.all([
      this.#store.sync(),
      source && state.peers.call(source, PROBE_SOURCE, { revision }, CALL_MS),
    ])
    const [before, recorded] = await this.#change((plan) => {
      const { map } = plan
      const transfer = plan.movesFor(this.#own).find((each) => each.from === from)
      if (!transfer || map.moves.some(({ to }) => to === this.#own)) return undefined
      const serial = map.serial + 1
      return { ...map, serial, moves: [...map.moves, { ...transfer, to: this.#own, serial }] }
    })
    const move = recorded?.moves.at(-1)
    if (!move) return
    try {
      const held = before.heldBy(this.#own)
      for (const slot of move.slots) this.#filled?.add(slot)
      await this.#store.drop(idsIn(move.slots.filter((slot) => !held.has(slot))))
      await this.#fetch(before, move, move.serial)
      await this.#change(({ map }) => {
        const moves = map.moves.filter(({ serial }) => serial !== move.serial)
        if (moves.length === map.moves.length) throw new MqError('refused', 'the move was cancelled')
        return withOwner({ ...map, moves }, move.slots, this.#own)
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
    this.#isPostponed = true
    this.#scope.after(pauseMs, () => {
      this.#isPostponed = false
      this.#wake()
    })
  }

  /** It drops nothing and replaces nothing, so it can be repeated. Slots do not move before their merges have ended. */
  async #merge(from: number): Promise<void> {
    const [plan] = await this.#change(() => undefined)
    const merge = plan.mergesFor(this.#own).find((each) => each.from === from)
    if (!merge) return
    await this.#fetch(plan, merge, 0)
    const fetched = new Set(merge.slots)
    await this.#change(({ map }) => {
      const open = map.merges.find((each) => each.from === from)?.slots ?? []
      const slots = open.filter((slot) => !fetched.has(slot))
      const merges = [
        ...map.merges.filter((each) => each.from !== from),
        ...(slots.length > 0 ? [{ from, slots }] : []),
      ]
      return withOwner(
        { ...map, merges },
        open.filter((slot) => fetched.has(slot)),
        this.#own,
      )
    })
  }

  async #fetch({ names }: SlotPlan, { from, slots }: Transfer, serial: number): Promise<void> {
    const { broker, state } = this.#parts
    const source = names.get(from) ?? ''
    const order = { to: this.#own, serial, slots, revision: broker.catalogue.position.revision }
    let cursor = from === NOBODY || from === this.#own ? undefined : ''
    while (cursor !== undefined) {
      const { next, rows }: CargoPage = await state.peers.call(
        source,
        TAKE_CARGO,
        { ...order, cursor },
        CALL_MS,
      )
      // the last leader can have ended this merge
      await this.#store.give(
        rows.filter(({ id }) => !state.slots.isServed(id)),
        source,
      )
      cursor = next || undefined
    }
    await this.#store.sync()
  }

  /**
   * @param edit returns undefined to change nothing
   * @returns the keeper's plan before the edit, and the result of the edit
   */
  async #change(edit: (plan: SlotPlan) => SlotMap | undefined): Promise<[SlotPlan, SlotMap | undefined]> {
    const { catalogue } = this.#parts.broker
    return catalogue.change(
      (draft): [SlotPlan, SlotMap | undefined] => {
        const plan = planOf(catalogue, draft)
        if (this.#scope.isClosed || !plan.names.has(this.#own)) throw shuttingDown()
        const map = edit(plan)
        if (map) draft.set(SLOTS, '', map)
        return [plan, map]
      },
      { reach: 'here' },
    )
  }
}
