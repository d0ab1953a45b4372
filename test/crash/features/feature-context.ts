import { randomBelow, randomFraction } from '#ternmq/base/host/simulated/random-range.ts'
import type { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import type { AdminRequest, Client } from '#ternmq/client/index.ts'
import type { RemotingCommand } from '#ternmq/protocol/frame/remoting-command.ts'

/**
 * Shared by the scenarios of the crash test: a client that stays connected across all restarts of
 * the broker, and random numbers.
 */
export class FeatureContext {
  readonly client: Client
  readonly namesrv: string
  readonly #brokerAddress: string
  readonly #random: SeededRandom

  constructor(parts: { client: Client; namesrv: string; brokerAddress: string; random: SeededRandom }) {
    this.client = parts.client
    this.namesrv = parts.namesrv
    this.#brokerAddress = parts.brokerAddress
    this.#random = parts.random
  }

  /**
   * Sends a request to the broker.
   * @throws ClientError for every response except SUCCESS
   */
  request(request: AdminRequest): Promise<RemotingCommand> {
    return this.client.admin.ask(this.#brokerAddress, request)
  }

  /** Random integer from `from` to `to` - 1. */
  pick(from: number, to: number): number {
    return from + randomBelow(this.#random, to - from)
  }

  /** True with this probability (0 to 1). */
  chance(share: number): boolean {
    return randomFraction(this.#random) < share
  }
}
