import { messageOf } from '../../base/errors.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../base/work-slices.ts'
import type { Broker } from '../../broker/broker.ts'
import type { Client } from '../../broker/topics/clients/consumer-group.ts'
import {
  type ConsumerRunningInfo,
  type ConsumeStatus,
  decodeConsumerRunningInfo,
} from '../../protocol/body/consumer-running-info.ts'

/** The pause between two rounds of polling the consumers. */
export const ROUND_PAUSE_MS = 30_000
/** Consumer statistics older than this are not reported. */
const AGE_MS_MAX = 300_000
const TIMEOUT_MS = 3000
export const CONCURRENT_REQUESTS_MAX = 16
/** The size limit of a consumer's response, which is decoded in one turn. Enough for about 1,000 queues. */
const RESPONSE_BYTES_MAX = 512 * 1024

interface Member {
  readonly group: string
  readonly client: Client
}

/** What a consumer has reported about itself. */
export interface MemberStatus extends Member {
  readonly byTopic: ReadonlyMap<string, ConsumeStatus>
}

type Answer = Pick<MemberStatus, 'byTopic'> & { readonly monoMs: number }

/**
 * Caches the statistics that consumers count themselves. A scrape never waits for a client: it gets the last responses,
 * and starts a new poll if they are old.
 */
export class ConsumerStatuses {
  static readonly #byBroker = new WeakMap<Broker, ConsumerStatuses>()
  readonly #broker: Broker
  #answers = new Map<string, Answer>()
  /** When the next polling round is due. Infinite while a round is running. */
  #nextRoundMs = Number.NEGATIVE_INFINITY

  static of(broker: Broker): ConsumerStatuses {
    const statuses = ConsumerStatuses.#byBroker.get(broker) ?? new ConsumerStatuses(broker)
    ConsumerStatuses.#byBroker.set(broker, statuses)
    return statuses
  }

  private constructor(broker: Broker) {
    this.#broker = broker
  }

  /** Yields each connected consumer. `byTopic` is empty if the consumer has not responded. */
  *read(): Generator<MemberStatus> {
    const monoMs = this.#broker.host.clock.monoMs()
    if (monoMs >= this.#nextRoundMs) void this.#pollAll()
    for (const member of this.#members()) {
      const answer = this.#answers.get(keyOf(member))
      yield { ...member, byTopic: answer && monoMs - answer.monoMs < AGE_MS_MAX ? answer.byTopic : new Map() }
    }
  }

  *#members(): Generator<Member> {
    for (const { clients, name } of this.#broker.clients.consumerGroups)
      for (const client of clients) yield { group: name, client }
  }

  /** Polls all consumers for their statistics. Never rejects. */
  async #pollAll(): Promise<void> {
    const { clock } = this.#broker.host
    this.#nextRoundMs = Number.POSITIVE_INFINITY
    const [members, slices] = [this.#members(), new WorkSlices(clock)]
    const answers = new Map<string, Answer>()
    const askNext = async (): Promise<void> => {
      for (const member of members) {
        const answer = await this.#pollConsumer(member, slices)
        if (!answer) continue
        answers.set(keyOf(member), answer)
        this.#answers.set(keyOf(member), answer)
      }
    }
    await Promise.all(Array.from({ length: CONCURRENT_REQUESTS_MAX }, askNext))
    this.#answers = answers
    this.#nextRoundMs = clock.monoMs() + ROUND_PAUSE_MS
  }

  async #pollConsumer({ client, group }: Member, slices: WorkSlices): Promise<Answer | undefined> {
    const { host, settings } = this.#broker
    const { channel, clientId } = client
    try {
      const body = await channel.runningInfo?.(group, clientId, TIMEOUT_MS)
      if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
      if (!body || body.length > RESPONSE_BYTES_MAX) return undefined
      const byTopic = statusesFor(settings.brokerName, decodeConsumerRunningInfo(body))
      return { byTopic, monoMs: host.clock.monoMs() }
    } catch (error) {
      host.log.debug({ group, clientId, error: messageOf(error) }, 'could not get the metrics of a consumer')
      return undefined
    }
  }
}

function keyOf({ client, group }: Member): string {
  return `${client.connectionId} ${group}`
}

/**
 * Returns a consumer's statistics only at the first of its brokers by name. All brokers get the same values, and sums
 * must count them once.
 */
function statusesFor(brokerName: string, info: ConsumerRunningInfo): ReadonlyMap<string, ConsumeStatus> {
  const names = [...info.mqTable.keys(), ...info.mqPopTable.keys()].map((queue) => queue.brokerName)
  const isFirst = names.includes(brokerName) && names.every((name) => name >= brokerName)
  return isFirst ? info.statusTable : new Map()
}
