import { ClientError } from '../../client/client-error.ts'
import { brokerNameOf, topicRouteOf } from '../../client/cluster/topic-route.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import { pause, type VerbContext } from '../verb.ts'

/** How long to wait for an unavailable broker: enough for an election, and for most restarts. */
export const WAIT_SECONDS_MAX = 30

const RETRY_MS = 250

/** A queue, and the broker that has it now. */
export interface QueueLocation {
  readonly queue: MessageQueue
  address: string
}

/** Whether a restart or a leader change can cause this error. */
export function isOutage(error: unknown): error is ClientError {
  return error instanceof ClientError && (error.retriable || error.code === 'notMaster')
}

/** Lets a long command continue after a broker restarts or a leader changes. */
export class Failover {
  /** Whether any step was retried after an outage. */
  hasRetried = false
  readonly #context: VerbContext
  /** Maps the address of a former master to that of its successor. */
  readonly #successors = new Map<string, string>()
  readonly #awaitedBrokers = new Set<string>()

  constructor(context: VerbContext) {
    this.#context = context
  }

  /**
   * Runs a step at the broker of a queue. While the broker is unavailable, it updates `place.address` and
   * repeats the step. A request of a failed step may have had its effect.
   * @returns undefined if the user has interrupted the wait
   * @throws ClientError of the step
   */
  async run<Result>(place: QueueLocation, step: () => Promise<Result>): Promise<Result | undefined> {
    const { clock, signal } = this.#context
    let endMs: number | undefined
    place.address = this.#successors.get(place.address) ?? place.address
    for (;;)
      try {
        if (endMs !== undefined) await this.#refreshAddress(place)
        return await step()
      } catch (error) {
        if (!isTransientError(error, endMs !== undefined)) throw error
        endMs ??= clock.monoMs() + WAIT_SECONDS_MAX * 1000
        if (clock.monoMs() >= endMs) throw outageTimeoutError(place, error)
        await this.#wait(place, error)
        if (signal.aborted) return undefined
      }
  }

  #wait({ queue: { brokerName } }: QueueLocation, { message }: ClientError): Promise<void> {
    this.hasRetried = true
    if (!this.#awaitedBrokers.has(brokerName))
      this.#context.notify(`Waiting up to ${WAIT_SECONDS_MAX} s for ${brokerName}: ${message}`)
    this.#awaitedBrokers.add(brokerName)
    return pause(this.#context, RETRY_MS)
  }

  async #refreshAddress(place: QueueLocation): Promise<void> {
    const { address, queue } = place
    const data = await this.#context.cluster.client.admin.route(queue.topic)
    const name = brokerNameOf(topicRouteOf(queue.topic, data), queue)
    const master = data.brokerDatas.find(({ brokerName }) => brokerName === name)?.brokerAddrs.get(0)
    if (master === undefined || master === address) return
    this.#successors.set(address, master).delete(master)
    place.address = master
  }
}

/** Whether an error may be temporary. During an outage, that includes a missing route of the restarting broker. */
function isTransientError(error: unknown, isAway: boolean): error is ClientError {
  const isRouteMissing = error instanceof ClientError && error.code === 'topicNotExist'
  return isOutage(error) || (isAway && isRouteMissing)
}

function outageTimeoutError({ queue }: QueueLocation, cause: ClientError): ClientError {
  const text = `${queue.brokerName} was not available for ${WAIT_SECONDS_MAX} s: ${cause.message}`
  return new ClientError(isOutage(cause) ? cause.code : 'connectionLost', text)
}
