import { isDeepStrictEqual } from 'node:util'
import type { Timer } from '../../../base/host.ts'
import { StepRunner, type Steps } from '../../../base/steps.ts'
import { subscriptionGroupConfig } from '../../../protocol/model/subscription-group-config.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import type { StoredKafkaGroup } from '../state/kafka-groups.ts'

/** Kafka's offsets.retention.check.interval.ms. */
export const UNUSED_CHECK_MS = 600_000

/**
 * Deletes the groups that Kafka members have created and left without an offset, as Kafka does. Console
 * consumers make one at each start.
 */
export class UnusedGroups {
  readonly #parts: GatewayParts
  readonly #isLive: (name: string) => boolean
  readonly #runner: StepRunner
  #timer: Timer | undefined

  constructor(parts: GatewayParts, isLive: (name: string) => boolean) {
    this.#parts = parts
    this.#isLive = isLive
    this.#runner = new StepRunner(parts.broker.host.clock)
  }

  /** Called when a group may be unused. */
  watch(): void {
    const { broker } = this.#parts
    this.#timer ??= broker.host.clock.after(UNUSED_CHECK_MS, () => {
      this.#timer = undefined
      this.#runner.begin(this.#deleting(), this.#failed)
    })
  }

  stop(): void {
    this.#timer?.cancel()
    this.#runner.stop()
  }

  *#deleting(): Steps {
    const { deletions } = this.#parts.broker
    const { kafkaGroups, producerTransactions } = this.#parts.state
    for (const [name, stored] of kafkaGroups.table.all) {
      // an open transaction may give the group its first offset
      if (producerTransactions.pendingOffsets.hasGroup(name)) this.watch()
      else if (this.#isUnused(name, stored)) deletions.deleteGroup(name, true)?.catch(this.#failed)
      yield
    }
  }

  /** A group that an admin has changed stays. */
  #isUnused(name: string, { isAutoCreated, members }: StoredKafkaGroup): boolean {
    const { clients, groups, offsets } = this.#parts.broker
    const config = groups.get(name)
    if (!config || !isAutoCreated || members !== '' || this.#isLive(name)) return false
    return (
      !clients.consumerGroup(name) &&
      offsets.topicsOf(name).length === 0 &&
      groups.forbiddenOf([config]).size === 0 &&
      isDeepStrictEqual(config, subscriptionGroupConfig(name))
    )
  }

  readonly #failed = (error: unknown): void =>
    this.#parts.log.error({ err: error }, 'could not delete the unused groups of Kafka clients')
}
