import type { Timer } from '../../../../base/host.ts'
import type { TransactionState } from '../../model/transaction-state.ts'
import { isLibrdkafka } from '../client-kinds.ts'
import type { KafkaConnection } from '../kafka-connection.ts'
import type { GatewayParts } from '../kafka-parts.ts'

/** A client sends its offsets at once after AddOffsetsToTxn. */
export const OFFSETS_MS_MAX = 2000

/**
 * librdkafka 2.16 replaces its handles of brokers when it has lost its connections to all. It still waits for the old
 * handle of a group's coordinator, so `send_offsets_to_transaction` hangs after AddOffsetsToTxn. It looks again only when
 * a connection opens or closes. So this closes that of a producer whose offsets do not come.
 */
export class StuckProducers {
  readonly #parts: GatewayParts
  readonly #watches = new Map<KafkaConnection, { readonly transactionalId: string; readonly timer: Timer }>()
  /** One for each id. The client needs its other connection to look for the coordinator, and looks only once per second. */
  readonly #watched = new Map<string, KafkaConnection>()
  readonly #startedMs: number
  /** States in which a producer has lost its connection. One that is only idle must not lose each new one. */
  readonly #woken = new WeakSet<TransactionState>()

  constructor(parts: GatewayParts) {
    this.#parts = parts
    this.#startedMs = parts.state.producerTransactions.nowMs
  }

  /** Called when the producer of an id looks for this broker. It does so regularly, also when its offsets have come. */
  noteSearch(transactionalId: string, connection: KafkaConnection): void {
    const state = this.#stateOf(transactionalId)
    if (!state || this.#watched.has(transactionalId)) return
    if (this.#parts.state.producerIds.isRetired(state)) {
      // the loss may have taken its AddOffsetsToTxn
      if (!this.#woken.has(state)) this.expectNewId(state, connection)
      return
    }
    const hasSent =
      (state.offsets.length > 0 || state.orders !== undefined) && state.changedMs > this.#startedMs
    if (!hasSent) this.expectOffsets(transactionalId, connection)
  }

  /** Called when a group has been added to the transaction of an id. */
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

  /** Called instead for a producer whose offsets will be refused, and that then asks for a new id. */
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
      this.#woken.add(state)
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
