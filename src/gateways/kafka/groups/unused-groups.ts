import { createHash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import type { Timer } from '../../../base/host.ts'
import { StepRunner, type Steps } from '../../../base/steps.ts'
import { dlqTopicOf } from '../../../protocol/model/names.ts'
import { subscriptionGroupConfig } from '../../../protocol/model/subscription-group-config.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import type { StoredKafkaGroup } from '../state/kafka-groups.ts'
import { countLeftMessages } from './left-messages.ts'

/** Kafka's offsets.retention.check.interval.ms. */
export const UNUSED_CHECK_MS = 600_000

/** A broker's downtime counts as idle time, so consumers get this long to return. */
const GRACE_MS = 3_600_000

/**
 * Deletes unused groups, as Kafka does: after `kafkaGroupRetentionMs`, or at the next check if their members have
 * created and left them without an offset. Console consumers make such a group at each start.
 */
export class UnusedGroups {
  readonly #parts: GatewayParts
  readonly #isLive: (name: string) => boolean
  readonly #runner: StepRunner
  readonly #startedMs: number
  /** Groups with a join or commit since the last check. */
  #used = new Set<string>()
  #timer: Timer | undefined

  constructor(parts: GatewayParts, isLive: (name: string) => boolean) {
    this.#parts = parts
    this.#isLive = isLive
    this.#startedMs = parts.broker.host.clock.monoMs()
    this.#runner = new StepRunner(parts.broker.host.clock)
  }

  /** Called for a join, and for a commit without a member. */
  used(name: string): void {
    this.#used.add(name)
    this.#parts.state.kafkaGroups.endIdle(name)
    this.watch()
  }

  /** Called when a group may be unused. */
  watch(): void {
    const { broker } = this.#parts
    this.#timer ??= broker.host.clock.after(UNUSED_CHECK_MS, () => {
      this.#timer = undefined
      this.#runner.begin(this.#deleting(), this.#failed)
      if (this.#parts.state.kafkaGroups.table.all.size > 0) this.watch()
    })
  }

  stop(): void {
    this.#timer?.cancel()
    this.#runner.stop()
  }

  *#deleting(): Steps {
    const used = this.#used
    this.#used = new Set()
    for (const [name, stored] of this.#parts.state.kafkaGroups.table.all) {
      try {
        this.#check(name, stored, used.has(name))
      } catch (error) {
        // one unreadable queue must not keep all later groups
        this.#failed(error)
      }
      yield
    }
  }

  #check(name: string, stored: StoredKafkaGroup, wasUsed: boolean): void {
    const { broker, settings, state } = this.#parts
    const isUnused = this.#isUnused(name, stored)
    const mayExpire =
      settings.kafkaGroupRetentionMs >= 0 && (stored.expires || settings.kafkaExpireExistingGroups)
    if (isUnused && stored.isAutoCreated && broker.offsets.topicsOf(name).length === 0) this.#delete(name)
    else if (isUnused && mayExpire && !wasUsed) this.#expireIfDue(name, stored)
    else state.kafkaGroups.endIdle(name)
  }

  #expireIfDue(name: string, stored: StoredKafkaGroup): void {
    const { broker, settings, state } = this.#parts
    const { clock, log } = broker.host
    const nowMs = clock.nowMs()
    // reading the clock may have noticed a step, which moves the stored times
    if (state.kafkaGroups.table.get(name) !== stored) return
    const idleDigest = this.#digestOf(name)
    if (stored.idleSinceMs === undefined || stored.idleDigest !== idleDigest) {
      state.kafkaGroups.table.set(name, { ...stored, idleSinceMs: Math.floor(nowMs), idleDigest })
      return
    }
    const idleMs = nowMs - stored.idleSinceMs
    if (idleMs < settings.kafkaGroupRetentionMs || clock.monoMs() - this.#startedMs < GRACE_MS) return
    if (this.#hasMessages(name)) return
    this.#delete(name)
    log.info({ group: name, idleMs }, 'deleted an unused Kafka group and its offsets (kafkaGroupRetentionMs)')
  }

  /** A group that an admin has changed stays. */
  #isUnused(name: string, { members }: StoredKafkaGroup): boolean {
    const { clients, definitions, groups } = this.#parts.broker
    const config = groups.get(name)
    if (!config || members !== '' || this.#isLive(name)) return false
    return (
      !clients.consumerGroup(name) &&
      !definitions.shared?.groups.has(name) &&
      !this.#parts.state.producerTransactions.pendingOffsets.hasGroup(name) &&
      groups.forbiddenOf([config]).size === 0 &&
      isDeepStrictEqual(config, subscriptionGroupConfig(name))
    )
  }

  /** Detects progress that this gateway has not seen: by other protocols, by a reset, or during a rollback. */
  #digestOf(name: string): string {
    const { offsets } = this.#parts.broker
    const hash = createHash('sha256')
    for (const topic of offsets.topicsOf(name).sort())
      for (const [id, offset] of offsets.find(name, topic)?.offsets.entries() ?? [])
        if (offset >= 0) hash.update(`${topic} ${id} ${offset}\n`)
    return hash.digest().toString('base64', 0, 12)
  }

  /** Whether it has retries, popped messages or dead letters. */
  #hasMessages(name: string): boolean {
    const { broker } = this.#parts
    const dead = broker.topics.get(dlqTopicOf(name))
    for (let queueId = 0; dead && queueId < dead.readQueueNums; queueId++)
      if (broker.views.at({ topic: dead.name, queueId })?.lag()) return true
    return countLeftMessages(broker, name) > 0
  }

  #delete(name: string): void {
    this.#parts.broker.deletions.deleteGroup(name, true, { keepsRetries: true })?.catch(this.#failed)
  }

  readonly #failed = (error: unknown): void =>
    this.#parts.log.error({ err: error }, 'could not delete the unused groups of Kafka clients')
}
