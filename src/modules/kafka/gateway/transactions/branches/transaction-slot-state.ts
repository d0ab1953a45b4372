import { MqError } from '../../../../../base/errors.ts'
import { writeFastJson } from '../../../../../protocol/json/fastjson-writer.ts'
import { JsonFields } from '../../../../../protocol/json/json-fields.ts'
import type { ProducerTransactions } from '../../../model/producer-transactions.ts'
import type { IdFilter, SlotState, SlotStateRow } from '../../../model/slot-state.ts'
import {
  LOST_STAMP,
  NO_TERM,
  stampOf,
  TRANSACTION_TABLE,
  type TransactionState,
} from '../../../model/transaction-state.ts'
import type { LeaderParts } from '../../kafka-parts.ts'
import { branchFailureOf, isIntact, isSlotMovingHere } from './branches.ts'
import { whenDurable } from './durable.ts'
import { participantsOf, statusOf } from './participants.ts'

/** How many transactional ids are processed together, so that their records share one write. */
const BATCH_COUNT = 500

/**
 * Moves transactional ids to another coordinator. Queues and offsets stay where they are: the source's part becomes a
 * branch, and the target's branch becomes the coordinator's own part. So open transactions continue.
 */
export class TransactionSlotState implements SlotState {
  readonly name = 'transactions'
  readonly #parts: LeaderParts
  readonly #transactions: ProducerTransactions

  constructor(parts: LeaderParts) {
    this.#parts = parts
    this.#transactions = parts.state.producerTransactions
  }

  async prepare(moves: IdFilter): Promise<void> {
    await this.#transactions.whenIdle(moves)
    // Finish running commits before the move, or their local part would become a branch that could time out.
    const committing = [...this.#transactions.all.values()].filter(
      ({ id, isCommitting }) => isCommitting && moves(id),
    )
    await this.#forEachInBatches(committing, ({ id }) => participantsOf(this.#parts).complete(id))
    await whenDurable(this.#parts.broker)
  }

  *exportRows(moves: IdFilter): Iterable<SlotStateRow> {
    for (const state of this.#transactions.all.values())
      if (!state.branch && moves(state.id))
        yield { id: state.id, text: writeFastJson(TRANSACTION_TABLE.write(this.#exportedState(state))) }
  }

  importRows(rows: readonly SlotStateRow[]): Promise<void> {
    const transactions = this.#transactions
    return this.#forEachInBatches(rows, async ({ id, text }) => {
      const row = TRANSACTION_TABLE.read(JsonFields.ofFile(Buffer.from(text), 'a transactional id'))
      // Loop, because the import may first have to end an earlier branch of the id, and write its markers.
      for (let isDone = false; !isDone; )
        isDone = await transactions.exclusive(id, (known) => this.#importTransaction(row, known))
    })
  }

  /** Turns the state of moved-away ids into branches. Each change is logged, or a crash could restore the old state. */
  async drop(moves: IdFilter): Promise<void> {
    const transactions = this.#transactions
    await transactions.whenIdle(moves)
    const states = [...transactions.all.values()].filter(({ branch, id }) => !branch && moves(id))
    await this.#forEachInBatches(states, ({ id }) =>
      transactions.exclusive(id, async (state) => {
        if (!state || state.branch) return
        const status = state.status === 'open' ? 'open' : 'aborted'
        const dropped = {
          heir: undefined,
          groups: [],
          participants: [],
          commits: undefined,
          unfenced: undefined,
          orders: undefined,
        }
        await transactions.change({
          ...state,
          ...dropped,
          isCommitting: undefined,
          status,
          branch: { term: NO_TERM, isPrepared: false },
        })
      }),
    )
  }

  /** A state as it is sent to the next coordinator. `beganMs` becomes relative, because clocks can differ. */
  #exportedState(state: TransactionState): TransactionState {
    const { peers, producerIds } = this.#parts.state
    const { beganMs, offsets, participants, queues, sequence = 0 } = state
    const own = { owner: peers.own, stamp: stampOf(state), sequence, queues }
    return {
      ...state,
      stamp: producerIds.isRetired(state) ? LOST_STAMP : undefined,
      wasOld: producerIds.predatesRetirement(state) || undefined,
      participants: queues.length + offsets.length > 0 ? [...participants, own] : participants,
      queues: [],
      offsets: [],
      promise: undefined,
      sequence: undefined,
      beganMs: beganMs - this.#transactions.nowMs,
    }
  }

  /** Imports one id. @returns false if it has only ended an earlier branch, and must be called again */
  async #importTransaction(row: TransactionState, known: TransactionState | undefined): Promise<boolean> {
    const { peers, slots } = this.#parts.state
    if (!isSlotMovingHere(this.#parts, row.id) && slots.ownerOf(row.id) !== peers.own)
      throw new MqError('refused', 'the move was cancelled')
    if (known && !known.branch) return true
    const open = known?.status === 'open' ? known : undefined
    const status = open && statusOf(row, { owner: peers.own, stamp: stampOf(open) })
    const hasEnded = open && status !== 'open'
    if (hasEnded) await this.#transactions.end(open, status === 'committed')
    else await this.#mergeWithBranch(row, known)
    return !hasEnded
  }

  /** Merges an imported state with the local branch. It keeps stamp and sequence, in case the move is cancelled. */
  async #mergeWithBranch(row: TransactionState, known: TransactionState | undefined): Promise<void> {
    const { peers, producerIds } = this.#parts.state
    const own = row.participants.find(({ owner }) => owner === peers.own)
    const branch = known?.status === 'open' ? known : undefined
    const isBroken = own && !(branch && isIntact(this.#parts, branch, own))
    const cause = isBroken ? branchFailureOf(this.#parts, known, own.stamp) : undefined
    const isLost = row.stamp === LOST_STAMP || cause === 'lost'
    const { minCopies = 1, offsets, promise, queues, sequence } = branch ?? row
    const state = {
      ...row,
      ...{ minCopies, offsets, promise, queues, sequence },
      stamp: isLost ? LOST_STAMP : (own?.stamp ?? producerIds.nextStamp()),
      participants: row.participants.filter((each) => each !== own),
      commits: row.commits?.filter(({ owner }) => owner !== peers.own),
      unfenced: row.unfenced?.filter(({ owner }) => owner !== peers.own),
      beganMs: row.beganMs + this.#transactions.nowMs,
    }
    if (cause === 'aborted') await participantsOf(this.#parts).abort(state, cause)
    else await this.#transactions.change(state)
  }

  /** Runs work in batches. It fails only after a whole batch has ended, so no work overlaps the move's next step. */
  async #forEachInBatches<Item>(items: readonly Item[], work: (item: Item) => Promise<void>): Promise<void> {
    for (let at = 0; at < items.length; at += BATCH_COUNT)
      for (const result of await Promise.allSettled(items.slice(at, at + BATCH_COUNT).map(work)))
        if (result.status === 'rejected') throw result.reason
    if (items.length > 0) await whenDurable(this.#parts.broker)
  }
}
