import { createHash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import type { Timer } from '../../../../base/host.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../../../base/work-slices.ts'
import { dlqTopicOf } from '../../../../protocol/model/names.ts'
import { subscriptionGroupConfig } from '../../../../protocol/model/subscription-group-config.ts'
import type { StoredKafkaGroup } from '../../model/kafka-groups.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { array, bool, string, struct, type ValueOf } from '../codec/schema.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { Refusal } from '../refusal.ts'
import type { OwnerLinks } from './owner-links.ts'
import { defineOwnerRequest } from './owner-requests.ts'
import { countRocketMqOnlyMessages } from './rocketmq-only-messages.ts'

/** Kafka's offsets.retention.check.interval.ms. */
export const UNUSED_CHECK_MS = 600_000

/** No group expires this soon after a start: downtime counts as idle time, and consumers need time to return. */
const GRACE_MS = 3_600_000

/** A consumer group's usage at one broker group. `digest` hashes its offsets, and is empty without any. */
const usage = struct({ isUsed: bool, digest: string, mayExpire: bool })

type Usage = ValueOf<typeof usage>

/** Asks a broker group whether a consumer group is in use. The argument requests the costly `mayExpire` field. */
const GET_USAGE = defineOwnerRequest({ name: 'get usage', ask: bool, answer: usage, isSoft: true })

/** Deletes a group if it is still unused and its offsets match one of the digests. Responds whether it did. */
const EXPIRE_GROUP = defineOwnerRequest({ name: 'expire group', ask: array(string), answer: bool })

/**
 * Deletes unused consumer groups, as Kafka does: after `kafkaGroupRetentionMs`, or at the next check if members created
 * the group and left without an offset (console consumers do so at each start). The coordinator decides, and only while
 * all broker groups respond.
 */
export class UnusedGroups {
  readonly #parts: GatewayParts
  readonly #isLive: (name: string) => boolean
  readonly #owners: OwnerLinks
  readonly #startedMs: number
  /** Groups with a join or commit since the last check. */
  #recentlyUsedGroups = new Set<string>()
  #timer: Timer | undefined
  #isStopped = false

  constructor(parts: GatewayParts, owners: OwnerLinks, isLive: (name: string) => boolean) {
    this.#parts = parts
    this.#isLive = isLive
    this.#startedMs = parts.broker.host.clock.monoMs()
    this.#owners = owners
    owners.serve(GET_USAGE, (name, isDue) => this.#usageOf(name, isDue))
    owners.serve(EXPIRE_GROUP, (name, digests) => this.#deleteLocally(name, digests))
  }

  /** Marks a group as used. Called for a join, and for a commit without a member. */
  markUsed(name: string): void {
    this.#recentlyUsedGroups.add(name)
    this.#parts.state.kafkaGroups.endIdle(name)
    this.scheduleCheck()
  }

  /** Schedules the next check. Called when a group may have become unused. */
  scheduleCheck(): void {
    const { broker } = this.#parts
    this.#timer ??= broker.host.clock.after(UNUSED_CHECK_MS, () => {
      this.#timer = undefined
      this.#checkAll().catch(this.#failed)
      if (this.#parts.state.kafkaGroups.table.all.size > 0) this.scheduleCheck()
    })
  }

  stop(): void {
    this.#timer?.cancel()
    this.#isStopped = true
  }

  async #checkAll(): Promise<void> {
    const { broker, state } = this.#parts
    const [used, slices] = [this.#recentlyUsedGroups, new WorkSlices(broker.host.clock)]
    this.#recentlyUsedGroups = new Set()
    for (const name of state.kafkaGroups.table.all.keys()) {
      if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
      if (this.#isStopped) return
      try {
        if (state.slots.isServed(name)) await this.#check(name, used.has(name))
      } catch (error) {
        // End this check silently, because `OwnerLink` has already logged which broker group is down.
        if (error instanceof Refusal && error.code === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS) return
        // Continue, so that one unreadable queue does not block the expiry of all later groups.
        this.#failed(error)
      }
    }
  }

  async #check(name: string, wasUsed: boolean): Promise<void> {
    const { broker, settings, state } = this.#parts
    // Read the clock first: that may detect a clock jump, which shifts the stored times.
    const nowMs = Math.floor(broker.host.clock.nowMs())
    const stored = state.kafkaGroups.table.get(name)
    if (!stored) return
    // As in Kafka, the offsets of a share group never expire.
    const retentionMs = stored.type === 'share' ? -1 : settings.kafkaGroupRetentionMs
    const ages = !wasUsed && retentionMs >= 0 && (stored.expires || settings.kafkaExpireExistingGroups)
    if (stored.members !== '' || !(ages || stored.isAutoCreated)) return state.kafkaGroups.endIdle(name)
    const idleMs = nowMs - (stored.idleSinceMs ?? nowMs)
    const isDue = ages && idleMs >= retentionMs
    const others = await this.#owners.askOthers(GET_USAGE, name, isDue)
    if (this.#isUnchanged(name, stored))
      await this.#updateIdleOrDelete(name, stored, [this.#usageOf(name, isDue), ...others], { ages, idleMs })
  }

  async #updateIdleOrDelete(
    name: string,
    stored: StoredKafkaGroup,
    all: readonly Usage[],
    { ages, idleMs }: { ages: boolean; idleMs: number },
  ): Promise<void> {
    const { kafkaGroups } = this.#parts.state
    const { clock, log } = this.#parts.broker.host
    // Sort the digests, so that the joined digest stays the same when another broker group coordinates.
    const digests = all.map(({ digest }) => digest).sort()
    const idleDigest = digests.join('')
    if (all.some(({ isUsed }) => isUsed)) kafkaGroups.endIdle(name)
    else if (stored.isAutoCreated && idleDigest === '') await this.#delete(name, stored, digests)
    else if (!ages) kafkaGroups.endIdle(name)
    else if (stored.idleSinceMs === undefined || stored.idleDigest !== idleDigest)
      kafkaGroups.table.set(name, { ...stored, idleSinceMs: Math.floor(clock.nowMs()), idleDigest })
    else if (all.every(({ mayExpire }) => mayExpire) && (await this.#delete(name, stored, digests)))
      log.info(
        { group: name, idleMs },
        'deleted an unused Kafka group and its offsets (kafkaGroupRetentionMs)',
      )
  }

  /** Whether a group is still unchanged and unused after an `await`. */
  #isUnchanged(name: string, stored: StoredKafkaGroup): boolean {
    const { kafkaGroups, slots } = this.#parts.state
    return (
      !this.#isStopped &&
      slots.isServed(name) &&
      kafkaGroups.table.get(name) === stored &&
      !this.#recentlyUsedGroups.has(name)
    )
  }

  #usageOf(name: string, isDue: boolean): Usage {
    if (this.#isUsed(name)) return { isUsed: true, digest: '', mayExpire: false }
    const isPastGrace = this.#parts.broker.host.clock.monoMs() - this.#startedMs >= GRACE_MS
    return {
      isUsed: false,
      digest: this.#digestOf(name),
      mayExpire: isDue && isPastGrace && !this.#hasMessages(name),
    }
  }

  /** Whether a group is in use at this broker. A group whose settings an admin has changed counts as used. */
  #isUsed(name: string): boolean {
    const { claims, clients, definitions, groups } = this.#parts.broker
    if (this.#isLive(name) || clients.consumerGroup(name) || claims.owningProtocolOf(name)) return true
    if (definitions.shared?.groups.has(name)) return true
    if (this.#parts.state.producerTransactions.pendingOffsets.hasGroup(name)) return true
    const config = groups.get(name)
    if (!config) return false
    return groups.forbiddenOf([config]).size > 0 || !isDeepStrictEqual(config, subscriptionGroupConfig(name))
  }

  /** Hashes a group's offsets, to detect progress made by other protocols, by a reset, or during a rollback. */
  #digestOf(name: string): string {
    const { offsets } = this.#parts.broker
    const topics = offsets.topicsOf(name).sort()
    if (topics.length === 0) return ''
    const hash = createHash('sha256')
    for (const topic of topics)
      for (const [id, offset] of offsets.find(name, topic)?.offsets.entries() ?? [])
        if (offset >= 0) hash.update(`${topic} ${id} ${offset}\n`)
    return hash.digest().toString('base64', 0, 12)
  }

  /** Whether a group has retries, popped messages or dead letters. */
  #hasMessages(name: string): boolean {
    const { broker } = this.#parts
    const dead = broker.topics.get(dlqTopicOf(name))
    for (let queueId = 0; dead && queueId < dead.readQueueNums; queueId++)
      if (broker.views.at({ topic: dead.name, queueId })?.lag()) return true
    return countRocketMqOnlyMessages(broker, name) > 0
  }

  /** Deletes a group everywhere, at the coordinator last, so that a later check finds what a failure left over. */
  async #delete(name: string, stored: StoredKafkaGroup, digests: readonly string[]): Promise<boolean> {
    const deleted = await this.#owners.askOthers(EXPIRE_GROUP, name, digests)
    return !deleted.includes(false) && this.#isUnchanged(name, stored) && this.#deleteLocally(name, digests)
  }

  #deleteLocally(name: string, digests: readonly string[]): boolean {
    if (this.#isUsed(name) || !digests.includes(this.#digestOf(name))) return false
    this.#parts.broker.deletions.deleteGroup(name, true, { keepsRetries: true })?.catch(this.#failed)
    return true
  }

  readonly #failed = (error: unknown): void =>
    this.#parts.log.error({ err: error }, 'could not delete the unused groups of Kafka clients')
}
