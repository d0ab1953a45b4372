import { MqError } from '../../base/errors.ts'
import type { Broker } from '../../broker/broker.ts'
import type { DrainGate, Topic } from '../../broker/tables/metadata/topic-table.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { DOCTOR_TOPIC } from '../../protocol/model/change-scope.ts'
import { groupOfTopic } from '../../protocol/model/names.ts'

/** Takes a draining group out of the producers' routes. Sends by old routes are accepted until it is drained. */
export class GroupClosure implements DrainGate {
  readonly #broker: Broker
  readonly #sinceMs: number
  readonly #sentMs = new Map<string, number>()

  constructor(broker: Broker) {
    this.#broker = broker
    this.#sinceMs = broker.host.clock.monoMs()
  }

  /**
   * Whether sends to a topic are closed. Retry, dead-letter and doctor topics stay open for consumers and operators.
   */
  closes({ name }: Topic): boolean {
    return groupOfTopic(name) === undefined && name !== DOCTOR_TOPIC
  }

  admit(topic: Topic): void {
    const { catalogue, host } = this.#broker
    if (!this.closes(topic)) return
    if ((catalogue.get(GROUPS, catalogue.group)?.state ?? 'drained') === 'drained')
      throw new MqError(
        'noPermission',
        `${catalogue.group} is drained: send to another broker of topic ${topic.name}`,
      )
    if (!topic.isSystem) this.#sentMs.set(topic.name, host.clock.monoMs())
  }

  /** @returns the topics with sends in the last `quietMs`; undefined if the group has not been closed that long */
  sentWithin(quietMs: number): string[] | undefined {
    const fromMs = this.#broker.host.clock.monoMs() - quietMs
    if (this.#sinceMs > fromMs) return undefined
    return [...this.#sentMs].flatMap(([topic, sentMs]) => (sentMs > fromMs ? topic : []))
  }
}
