import { MqError, messageOf } from '../../base/errors.ts'
import { STEPS_PER_READING, WorkSlices } from '../../base/work-slices.ts'
import { firstFew } from '../../base/written/first-few.ts'
import type { Adoption } from '../../protocol/body/topic-retention.ts'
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

/** A page ends after so many topics or this time, so that its response comes in time. */
const PAGE_TOPICS = 1000
const PAGE_MS = 500

/** The time for counting the messages of one topic. */
const COUNT_MS = 1500

/** Lists and adopts the retention settings that older programs have stored. */
export class RetentionAdoption {
  readonly #broker: Broker
  readonly #slices: WorkSlices

  constructor(broker: Broker) {
    this.#broker = broker
    this.#slices = new WorkSlices(broker.host.clock, 4096)
  }

  /** @param after the last topic of the page before. An empty page is the last one */
  async page(after: string): Promise<Adoption[]> {
    const { host, scope, store, topicRetention } = this.#broker
    const topics = (await this.#topics()).filter((topic) => topic > after).sort()
    const [brokerMs, endMs] = [store.keptMs, host.clock.monoMs() + PAGE_MS]
    const page: Adoption[] = []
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

  /** @throws MqError refused if there is anything to adopt */
  async requireNone(): Promise<void> {
    const topics = await this.#topics()
    if (topics.length > 0)
      throw new MqError(
        'refused',
        `the upgrade changes how long these topics keep their messages: ${firstFew(topics).join(', ')}. ` +
          'To see the changes, run with TernMQ 0.12.0 or newer: ternmq cluster upgrade --dry-run',
      )
  }

  /** Resolves when the level can rise. Else a crash could leave the level with the shorter one of two stored times. */
  async adoptAll(): Promise<void> {
    const { host, topicRetention } = this.#broker
    const { keeper } = this.#broker.retention
    const topics = await this.#topics()
    if (topics.length === 0) return
    for (const topic of topics) {
      await this.#step(STEPS_PER_READING)
      const settings = topicRetention.unadoptedOf(topic)
      if (settings.length === 0) continue
      topicRetention.adopt(topic)
      host.log.info({ topic, settings }, 'the retention of a topic now applies to all protocols')
    }
    if (!(await keeper.whenSettled()))
      throw new MqError('busy', 'the adopted retention settings are not durable yet; repeat the command')
  }

  async #topics(): Promise<string[]> {
    const { topicRetention, topics } = this.#broker
    const found: string[] = []
    for (const { name } of topics.all()) {
      await this.#step()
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
    await this.#step()
    for (const queue of usedQueuesOf(this.#broker, topic)) {
      const view = views.of(queue, 'topic')
      const byTime = hasTime ? await view.offsetAt(store.expiryTime(keptMs)) : view.start
      const bySize = Number.isFinite(rule.retentionBytes)
        ? await sizes.startKeeping(queue, rule.retentionBytes)
        : 0
      count += Math.max(Math.max(byTime, bySize) - views.of(queue, 'all').start, 0)
      await this.#step(STEPS_PER_READING)
    }
    return count
  }

  async #step(weight = 1): Promise<void> {
    if (this.#slices.isDue(weight)) await this.#slices.pause()
    if (this.#broker.scope.isClosed) throw shuttingDown()
  }
}
