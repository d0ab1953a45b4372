import type { Timer } from '../../../../base/host.ts'
import type { TransactionState } from '../../model/transaction-state.ts'
import { isLibrdkafka } from '../client-kinds.ts'
import type { KafkaConnection } from '../kafka-connection.ts'
import type { GatewayParts } from '../kafka-parts.ts'

/** A producer counts as stuck if its offsets have not come this long after AddOffsetsToTxn. */
export const OFFSETS_MS_MAX = 2000

/**
 * Works around a librdkafka 2.16 hang. After losing all connections it replaces its broker handles, but still waits for
 * the old handle of the group coordinator, so `send_offsets_to_transaction` hangs after AddOffsetsToTxn. It retries
 * only when a connection opens or closes, so this closes the connection of a producer whose offsets do not come.
 */
export class StuckProducers {
  readonly #parts: GatewayParts
  readonly #watches = new Map<KafkaConnection, { readonly transactionalId: string; readonly timer: Timer }>()
  /** The one connection per transactional id that may be closed. The client needs its other one for lookups. */
  readonly #watched = new Map<string, KafkaConnection>()
  readonly #startedMs: number
  /** Transaction states for which a connection was closed, so that an idle producer is disconnected only once. */
  readonly #disconnectedStates = new WeakSet<TransactionState>()

  constructor(parts: GatewayParts) {
    this.#parts = parts
    this.#startedMs = parts.state.producerTransactions.nowMs
  }

  /** Called when a transactional producer sends FindCoordinator, which it does regularly, whether stuck or not. */
  onFindCoordinator(transactionalId: string, connection: KafkaConnection): void {
    const state = this.#stateOf(transactionalId)
    if (!state || this.#watched.has(transactionalId)) return
    if (this.#parts.state.producerIds.isRetired(state)) {
      // Watch this producer although no AddOffsetsToTxn is stored, because a data loss may have removed that record.
      if (!this.#disconnectedStates.has(state)) this.expectNewId(state, connection)
      return
    }
    const hasSent =
      (state.offsets.length > 0 || state.orders !== undefined) && state.changedMs > this.#startedMs
    if (!hasSent) this.expectOffsets(transactionalId, connection)
  }

  /** Starts to watch for offsets. Called when a consumer group has been added to the id's transaction. */
  expectOffsets(transactionalId: string, connection: KafkaConnection): void {
    const before = this.#stateOf(transactionalId)
    if (!before?.groups.length) return
    this.#watch(
      transactionalId,
      connection,
      ({ beganMs, offsets, status }) =>
        status === 'open' && beganMs === before.beganMs && offsets === before.offsets,
    )
  }

  /** Watches a producer whose offsets will be refused, and which should then ask for a new id. */
  expectNewId({ id, producerId }: TransactionState, connection: KafkaConnection): void {
    this.#watch(id, connection, (state) => state.producerId === producerId)
  }

  forget(connection: KafkaConnection): void {
    const watch = this.#watches.get(connection)
    if (!watch) return
    watch.timer.cancel()
    this.#watches.delete(connection)
    this.#watched.delete(watch.transactionalId)
  }

  #stateOf(transactionalId: string): TransactionState | undefined {
    const state = this.#parts.state.producerTransactions.all.get(transactionalId)
    return state?.branch ? undefined : state
  }

  #watch(
    transactionalId: string,
    connection: KafkaConnection,
    isStuck: (state: TransactionState) => boolean,
  ): void {
    if (!isLibrdkafka(connection) || connection.isClosed) return
    const { broker, log } = this.#parts
    const check = (): void => {
      this.forget(connection)
      const state = this.#stateOf(transactionalId)
      if (!state || !isStuck(state)) return
      this.#disconnectedStates.add(state)
      log.info(
        { transactionalId, peer: connection.address },
        'closed the connection of a librdkafka producer that has not sent its offsets, so that it continues',
      )
      void connection.finish()
    }
    this.forget(connection)
    this.forget(this.#watched.get(transactionalId) ?? connection)
    this.#watched.set(transactionalId, connection)
    this.#watches.set(connection, { transactionalId, timer: broker.host.clock.after(OFFSETS_MS_MAX, check) })
  }
}
