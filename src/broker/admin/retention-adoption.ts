import { MqError, messageOf } from '../../base/errors.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../base/work-slices.ts'
import { firstFew } from '../../base/written/first-few.ts'
import type { RetentionChange } from '../../protocol/body/topic-retention.ts'
import type { Broker } from '../broker.ts'
import { usedQueuesOf } from '../retention/retained-queues.ts'
import {
  ADOPTABLE,
  keptMsOf,
  type RetentionRule,
  retentionRuleOf,
  shownRetention,
} from '../retention/retention-rule.ts'
import { shuttingDown } from '../shutting-down.ts'

/** A page ends after this many topics, or after `PAGE_MS`, so that the response is not late. */
const PAGE_TOPICS = 1000
const PAGE_MS = 500

/** Time limit for counting the messages that a topic would lose if its old retention settings took full effect. */
const COUNT_MS = 1500

/** Lists the retention settings stored by older releases, and adopts them: gives them effect for all protocols. */
export class RetentionAdoption {
  readonly #broker: Broker
  readonly #slices: WorkSlices

  constructor(broker: Broker) {
    this.#broker = broker
    this.#slices = new WorkSlices(broker.host.clock, 4096)
  }

  /** @param after the last topic of the previous page. An empty page is the last one */
  async page(after: string): Promise<RetentionChange[]> {
    const { host, scope, store, topicRetention } = this.#broker
    const topics = (await this.#unadoptedTopics()).filter((topic) => topic > after).sort()
    const [brokerMs, endMs] = [store.keptMs, host.clock.monoMs() + PAGE_MS]
    const page: RetentionChange[] = []
    for (const topic of topics.slice(0, PAGE_TOPICS)) {
      const rule = retentionRuleOf(topicRetention.adoptedSettingsOf(topic), ADOPTABLE)
      let deletedCount: number | undefined
      const counting = this.#deletedCount(topic, rule, brokerMs).then(
        (count) => {
          deletedCount = count
        },
        (error) =>
          host.log.warn(
            { topic, error: messageOf(error) },
            'could not count the expired messages of a topic',
          ),
      )
      await scope.sleep(COUNT_MS, counting)
      page.push({
        topic,
        settings: topicRetention.unadoptedOf(topic),
        retention: shownRetention(rule, brokerMs),
        deletedCount,
      })
      if (host.clock.monoMs() >= endMs) break
    }
    return page
  }

  /** @throws MqError refused if any topic has retention settings that are not adopted yet */
  async requireAllAdopted(): Promise<void> {
    const topics = await this.#unadoptedTopics()
    if (topics.length > 0)
      throw new MqError(
        'refused',
        `the upgrade changes how long these topics keep their messages: ${firstFew(topics).join(', ')}. ` +
          'To see the changes, run with TernMQ 0.12.0 or newer: ternmq cluster upgrade --dry-run',
      )
  }

  /** Gives old retention settings full effect, durably. Call it before raising the feature level, for crash safety. */
  async adoptAll(): Promise<void> {
    const { host, topicRetention } = this.#broker
    const { rules } = this.#broker.retention
    const topics = await this.#unadoptedTopics()
    if (topics.length === 0) return
    for (const topic of topics) {
      await this.#pauseIfDue(STEPS_PER_CLOCK_READ)
      const settings = topicRetention.unadoptedOf(topic)
      if (settings.length === 0) continue
      topicRetention.adopt(topic)
      host.log.info({ topic, settings }, 'the retention of a topic now applies to all protocols')
    }
    if (!(await rules.whenSettled()))
      throw new MqError('busy', 'the adopted retention settings are not durable yet; repeat the command')
  }

  async #unadoptedTopics(): Promise<string[]> {
    const { topicRetention, topics } = this.#broker
    const found: string[] = []
    for (const { name } of topics.all()) {
      await this.#pauseIfDue()
      if (topicRetention.unadoptedOf(name).length > 0) found.push(name)
    }
    return found
  }

  async #deletedCount(topic: string, rule: RetentionRule, brokerMs: number): Promise<number> {
    const { store, views } = this.#broker
    const { sizes } = this.#broker.retention
    const keptMs = keptMsOf(rule, brokerMs)
    const hasTime = rule.ownsExpiry && keptMs < store.time.nowMs()
    let count = 0
    await this.#pauseIfDue()
    for (const queue of usedQueuesOf(this.#broker, topic)) {
      const view = views.of(queue, 'topic')
      const byTime = hasTime ? await view.offsetAt(store.expiryTime(keptMs)) : view.start
      const bySize = Number.isFinite(rule.retentionBytes)
        ? await sizes.startOffsetForSize(queue, rule.retentionBytes)
        : 0
      count += Math.max(Math.max(byTime, bySize) - views.of(queue, 'all').start, 0)
      await this.#pauseIfDue(STEPS_PER_CLOCK_READ)
    }
    return count
  }

  async #pauseIfDue(weight = 1): Promise<void> {
    if (this.#slices.isDue(weight)) await this.#slices.pause()
    if (this.#broker.scope.isClosed) throw shuttingDown()
  }
}
