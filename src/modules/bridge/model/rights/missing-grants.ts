import type { Clock } from '../../../../base/host.ts'
import type { MissingGrant } from '../../../../protocol/body/crossings.ts'
import type { TopicRight } from '../../../amqp/model/types/clients.ts'

/** The most missing grants that are reported. Clients choose the names, so there must be a limit. */
const ENTRIES_MAX = 100

/** A missing grant is no longer reported after this time without an effect. */
const QUIET_MS = 3_600_000

interface Entry extends MissingGrant {
  count: number
  lastMs: number
  /** The latest client that lacked the permission. */
  client: TopicRight
}

/** Counts the messages that have not crossed to or from a topic, for `cluster problems`. */
export class MissingGrants {
  readonly #clock: Clock
  readonly #entries = new Map<string, Entry>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  count(client: TopicRight, topic: string, action: MissingGrant['action']): void {
    const { topicUser: user } = client
    const key = `${action} ${topic} ${user}`
    if (this.#entries.size >= ENTRIES_MAX && !this.#entries.has(key)) return
    const entry = this.#entries.get(key) ?? { user, topic, action, count: 0, lastMs: 0, client }
    entry.count++
    entry.lastMs = this.#clock.monoMs()
    entry.client = client
    this.#entries.set(key, entry)
  }

  /** Lists the grants that are still missing. */
  list(hasTopic: (name: string) => boolean): MissingGrant[] {
    const nowMs = this.#clock.monoMs()
    for (const [key, { action, client, lastMs, topic }] of this.#entries)
      if (
        nowMs - lastMs > QUIET_MS ||
        !hasTopic(topic) ||
        client.topicPermission(topic, action) !== 'missing'
      )
        this.#entries.delete(key)
    return [...this.#entries.values()].map(({ action, count, topic, user }) => ({
      action,
      count,
      topic,
      user,
    }))
  }
}
