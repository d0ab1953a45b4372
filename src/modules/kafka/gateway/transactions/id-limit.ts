import { forEachInSteps, StepRunner, type Steps } from '../../../../base/steps.ts'
import { ID_BYTES } from '../../model/producer-transactions.ts'
import type { TransactionState } from '../../model/transaction-state.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { KafkaConnection } from '../kafka-connection.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { Refusal } from '../refusal.ts'

/** The fraction of `kafkaTransactionalIdsMax` that one eviction run frees. */
const FREED_FRACTION = 0.01

/**
 * Enforces `kafkaTransactionalIdsMax` by deleting the oldest finished ids. Some programs take a new id for each
 * transaction. They must not evict an idle producer, so the latest id of each open connection stays.
 */
export class TransactionalIdLimit {
  readonly #parts: GatewayParts
  readonly #runner: StepRunner
  readonly #latestIdByConnection = new Map<KafkaConnection, string>()
  /** The number of new transactional ids that are being written to the log. */
  #addingCount = 0
  /** Recently committed ids that the last eviction could not delete yet. They do not count against the limit. */
  #postponedCount = 0
  /** The eviction in progress. Concurrent requests share it. */
  #eviction: Promise<boolean> | undefined

  constructor(parts: GatewayParts) {
    this.#parts = parts
    this.#runner = new StepRunner(parts.broker.host.clock)
  }

  /** Protects a connection's latest id from eviction. @param connection must be open */
  markUsed(id: string, connection: KafkaConnection): void {
    this.#latestIdByConnection.set(connection, id)
  }

  connectionClosed(connection: KafkaConnection): void {
    this.#latestIdByConnection.delete(connection)
  }

  /**
   * Calls `add` when there is room for a new id.
   * @throws Refusal POLICY_VIOLATION, MqError shuttingDown
   */
  async withRoom(add: () => Promise<TransactionState>): Promise<TransactionState> {
    while (this.#isFull) {
      this.#eviction ??= this.#runner.run(this.#evictOldest()).finally(() => {
        this.#eviction = undefined
      })
      if (!(await this.#eviction) && this.#isFull)
        throw new Refusal(
          ErrorCode.POLICY_VIOLATION,
          `all ${this.#countMax} transactional ids are in use. Raise kafkaTransactionalIdsMax or memoryBytesMax`,
        )
    }
    this.#addingCount++
    try {
      return await add()
    } finally {
      this.#addingCount--
    }
  }

  stop(): void {
    this.#runner.stop()
  }

  get #isFull(): boolean {
    return this.#idCountOverLimit >= this.#postponedCount
  }

  get #idCountOverLimit(): number {
    return this.#parts.state.producerTransactions.all.size + this.#addingCount - this.#countMax
  }

  get #countMax(): number {
    const { broker, settings } = this.#parts
    return Math.min(settings.kafkaTransactionalIdsMax, Math.floor(broker.memory.cacheBytesMax / ID_BYTES))
  }

  /** Deletes the oldest finished ids. @returns whether another run may find more */
  *#evictOldest(): Steps<boolean> {
    const { log } = this.#parts
    const { producerTransactions: transactions } = this.#parts.state
    const wantedCount = this.#idCountOverLimit + Math.ceil(this.#countMax * FREED_FRACTION)
    const spared = new Set(this.#latestIdByConnection.values())
    let oldest: TransactionState[] = []
    const trim = (): void => {
      oldest = oldest.sort((a, b) => a.changedMs - b.changedMs).slice(0, wantedCount)
    }
    yield* forEachInSteps(transactions.all.values(), (state) => {
      if (spared.has(state.id) || !transactions.isFinished(state)) return
      if (oldest.push(state) >= 2 * wantedCount) trim()
    })
    trim()
    let count = 0
    let postponedCount = 0
    yield* forEachInSteps(oldest, (state) => {
      if (transactions.forget(state)) count++
      else if (transactions.isRecentCommit(state)) postponedCount++
    })
    this.#postponedCount = postponedCount
    if (count > 0)
      log.info({ ids: count }, 'deleted the oldest unused transactional ids (kafkaTransactionalIdsMax)')
    return count > 0 || postponedCount === wantedCount
  }
}
