import { until } from '../../harness/eventually.ts'
import { History } from '../history.ts'
import type { Lab } from '../lab.ts'
import type { Group } from './group.ts'
import { Loops } from './loops.ts'
import { createTopic } from './nameserver.ts'
import { type Language, OfficialClient } from './official-client.ts'
import { PATIENCE_MS } from './patience.ts'

export const STEADY = { topic: 'steady', queueCount: 4 } as const
const SENDERS = 4
const REST_MS = 40

/** Official producers with default settings: they choose the queues, repeat sends, and read routes every 30 s. */
export class DefaultLoad {
  readonly #clients: readonly OfficialClient[]
  readonly #loops: Loops
  readonly #history = new History('steady')
  readonly #acked: number[] = []
  readonly #failures: string[] = []
  #longestMs = 0

  constructor(lab: Lab, clients: readonly OfficialClient[], restMs = REST_MS) {
    this.#clients = clients
    this.#loops = new Loops(lab.cleanup)
    for (const client of clients) {
      for (let count = 0; count < SENDERS; count++) this.#loops.add(restMs, () => this.#send(client))
    }
  }

  static async start(
    lab: Lab,
    namesrvs: readonly string[],
    groups: readonly Group[],
    languages: readonly Language[],
  ): Promise<DefaultLoad> {
    await createTopic(namesrvs, groups, STEADY)
    const options = { namesrv: namesrvs.join(';'), topic: STEADY.topic, mode: 'default' } as const
    const clients = await Promise.all(
      languages.map((language) => OfficialClient.start(lab, { ...options, language })),
    )
    const load = new DefaultLoad(lab, clients)
    await load.untilAcked()
    return load
  }

  /** Waits for some more acknowledged messages. */
  async untilAcked(more = 100): Promise<void> {
    const count = this.#acked.length + more
    await until(() => this.#acked.length >= count, { what: 'acknowledged messages', withinMs: PATIENCE_MS })
  }

  /**
   * Ends the load.
   * @returns figures
   * @throws Error if a send has failed without `mayFail`, or a consumer lacks a message
   */
  async finish({ mayFail = false } = {}): Promise<string> {
    await this.#loops.stop()
    const { length } = this.#failures
    if (length > 0 && !mayFail)
      throw new Error(`${length} sends have failed: ${this.#failures.slice(0, 4).join('; ')}`)
    for (const client of this.#clients) await client.untilReceived(this.#acked)
    return `${this.#acked.length} messages sent and received, ${length} failed, longest send ${Math.round(this.#longestMs)} ms`
  }

  async #send(client: OfficialClient): Promise<void> {
    const beganMs = performance.now()
    const outcome = await client.send(this.#history.next())
    this.#longestMs = Math.max(this.#longestMs, performance.now() - beganMs)
    if ('failure' in outcome)
      this.#failures.push(`${new Date().toISOString()} ${client.language}: ${outcome.failure}`)
    else this.#acked.push(outcome.sequence)
  }
}
