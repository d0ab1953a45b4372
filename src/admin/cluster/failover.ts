import { ClientError } from '../../client/client-error.ts'
import { brokerNameOf, topicRouteOf } from '../../client/cluster/topic-route.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import { pause, type VerbContext } from '../verb.ts'

/** Enough for an election, and for most restarts. */
export const WAIT_SECONDS_MAX = 30

const RETRY_MS = 250

/** A queue, and the broker that has it now. */
export interface QueuePlace {
  readonly queue: MessageQueue
  address: string
}

/** Whether a restart or a leader change can cause this error. */
export function isOutage(error: unknown): error is ClientError {
  return error instanceof ClientError && (error.retriable || error.code === 'notMaster')
}

/** Lets a long command continue after a broker restarts or a leader changes. */
export class Failover {
  /** Whether a step was repeated. */
  hasRepeated = false
  readonly #context: VerbContext
  /** Addresses of new masters, by those of the former ones. */
  readonly #successors = new Map<string, string>()
  readonly #awaited = new Set<string>()

  constructor(context: VerbContext) {
    this.#context = context
  }

  /**
   * Runs a step at the broker of a queue. While the broker is unavailable, it updates `place.address` and
   * repeats the step. A request of a failed step may have had its effect.
   * @returns undefined if the user has interrupted the wait
   * @throws ClientError of the step
   */
  async run<Result>(place: QueuePlace, step: () => Promise<Result>): Promise<Result | undefined> {
    const { clock, signal } = this.#context
    let endMs: number | undefined
    place.address = this.#successors.get(place.address) ?? place.address
    for (;;)
      try {
        if (endMs !== undefined) await this.#locate(place)
        return await step()
      } catch (error) {
        if (!mayPass(error, endMs !== undefined)) throw error
        endMs ??= clock.monoMs() + WAIT_SECONDS_MAX * 1000
        if (clock.monoMs() >= endMs) throw notBack(place, error)
        await this.#wait(place, error)
        if (signal.aborted) return undefined
      }
  }

  #wait({ queue: { brokerName } }: QueuePlace, { message }: ClientError): Promise<void> {
    this.hasRepeated = true
    if (!this.#awaited.has(brokerName))
      this.#context.notify(`Waiting up to ${WAIT_SECONDS_MAX} s for ${brokerName}: ${message}`)
    this.#awaited.add(brokerName)
    return pause(this.#context, RETRY_MS)
  }

  async #locate(place: QueuePlace): Promise<void> {
    const { address, queue } = place
    const data = await this.#context.cluster.client.admin.route(queue.topic)
    const name = brokerNameOf(topicRouteOf(queue.topic, data), queue)
    const master = data.brokerDatas.find(({ brokerName }) => brokerName === name)?.brokerAddrs.get(0)
    if (master === undefined || master === address) return
    this.#successors.set(address, master).delete(master)
    place.address = master
  }
}

/** NameServers have no routes of a broker that restarts. */
function mayPass(error: unknown, isAway: boolean): error is ClientError {
  const isRouteMissing = error instanceof ClientError && error.code === 'topicNotExist'
  return isOutage(error) || (isAway && isRouteMissing)
}

function notBack({ queue }: QueuePlace, cause: ClientError): ClientError {
  const text = `${queue.brokerName} was not available for ${WAIT_SECONDS_MAX} s: ${cause.message}`
  return new ClientError(isOutage(cause) ? cause.code : 'connectionLost', text)
}
