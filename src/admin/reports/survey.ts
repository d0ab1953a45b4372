import { MqError, messageOf } from '../../base/errors.ts'
import type { Clock, Timer } from '../../base/host.ts'
import { ClientError } from '../../client/client-error.ts'
import type { RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import { retryTopicOf } from '../../protocol/model/names.ts'
import { type BrokerAddress, type BrokerChoice, Cluster, type Fields, isSilence } from '../cluster/cluster.ts'
import { isForbidden } from '../doctor/report.ts'
import type { VerbContext } from '../verb.ts'

/** How long a broker may take for its first response. */
const FIRST_RESPONSE_MS = 2000

/** The part of a cluster that a report is about. */
export interface Scope extends BrokerChoice {
  readonly topic?: string | undefined
  readonly group?: string | undefined
}

/** What one broker has reported. */
export interface Part<Report> {
  readonly broker: BrokerAddress
  readonly reports: readonly Report[]
}

/** A cluster during one report. It waits for a silent broker only once, and not long. */
export class Survey extends Cluster {
  readonly clock: Clock
  readonly #warn: (text: string) => void
  readonly #warned = new Set<string>()
  readonly #responding = new Set<string>()
  readonly #silent = new Map<string, ClientError>()
  #brokers: Promise<BrokerAddress[]> | undefined

  constructor({ clock, cluster, notify, warn }: Pick<VerbContext, 'clock' | 'cluster' | 'notify' | 'warn'>) {
    super(cluster.client, notify)
    this.clock = clock
    this.#warn = warn
  }

  override brokers(): Promise<BrokerAddress[]> {
    this.#brokers ??= super.brokers()
    return this.#brokers
  }

  override async broker(
    address: string,
    code: number,
    fields?: Fields,
    body?: Buffer,
  ): Promise<RemotingCommand> {
    const known = this.#silent.get(address)
    if (known) throw known
    const request = super.broker(address, code, fields, body)
    try {
      const isNew = !this.#responding.has(address)
      const response = await (isNew ? this.within(FIRST_RESPONSE_MS, request) : request)
      if (!response)
        throw new ClientError('timeout', `no response from ${address} within ${FIRST_RESPONSE_MS / 1000} s`)
      this.#responding.add(address)
      return response
    } catch (error) {
      if (!isSilence(error)) this.#responding.add(address)
      else if (!this.#responding.has(address)) this.#silent.set(address, error)
      throw error
    }
  }

  /** Returns the result of a request, or undefined if it takes longer. */
  async within<Result>(ms: number, request: Promise<Result>): Promise<Result | undefined> {
    const { promise, timer } = this.#after(ms)
    try {
      return await Promise.race([request, promise])
    } finally {
      timer.cancel()
    }
  }

  #after(ms: number): { promise: Promise<undefined>; timer: Timer } {
    let end: (value: undefined) => void = () => undefined
    const promise = new Promise<undefined>((resolve) => {
      end = resolve
    })
    return { promise, timer: this.clock.after(ms, () => end(undefined)) }
  }

  /** Gives each warning once. */
  warn(text: string): void {
    if (!this.#warned.has(text)) this.#warn(text)
    this.#warned.add(text)
  }

  /**
   * Reads one broker of each name: the master, or a slave if the master does not respond. Warns of those that
   * fail.
   * @throws the first error if all fail
   */
  async collect<Report>(
    scope: Scope,
    read: (broker: BrokerAddress) => Promise<readonly Report[]>,
  ): Promise<Part<Report>[]> {
    const errors: MqError[] = []
    const failed: string[] = []
    const parts = await Promise.all(
      (await this.#replicasIn(scope)).map(async (replicas) => {
        for (const broker of replicas)
          try {
            return [{ broker, reports: await read(broker) }]
          } catch (error) {
            if (!(error instanceof MqError)) throw error
            errors.push(error)
            failed.push(`${broker.brokerName} at ${broker.address} is left out: ${messageOf(error)}`)
            if (!isSilence(error)) break
          }
        return []
      }),
    )
    if (errors[0] && parts.flat().length === 0) throw errors[0]
    for (const text of failed) this.warn(text)
    return parts.flat()
  }

  /** For each name, its brokers in the order in which they are tried. */
  async #replicasIn(scope: Scope): Promise<BrokerAddress[][]> {
    try {
      const [all, readable] = [await this.chosen(scope), await this.readable(scope)]
      return readable.map((first) => [
        first,
        ...all.filter(
          ({ address, brokerName }) => brokerName === first.brokerName && address !== first.address,
        ),
      ])
    } catch (error) {
      // a user with rights to one topic or group may only read its route
      const topic = scope.topic ?? (scope.group === undefined ? undefined : retryTopicOf(scope.group))
      if (!isForbidden(error) || topic === undefined) throw error
      const brokers = await this.readableOf(topic).catch((cause: unknown) => {
        throw scope.topic === undefined ? error : cause
      })
      return brokers
        .filter(({ cluster }) => cluster === (scope.cluster ?? cluster))
        .filter(({ brokerName }) => brokerName === (scope.broker ?? brokerName))
        .map((broker) => [broker])
    }
  }
}

/** Whether a broker does not have a request. Earlier versions of TernMQ deny those that they do not know. */
export function isLacking(error: unknown): boolean {
  if (!(error instanceof ClientError)) return false
  return error.code === 'notSupported' || /has no right to request \d+/.test(error.message)
}

/** Returns the result of a request, or undefined if the broker refuses it. */
export async function unlessRefused<Result>(request: Promise<Result>): Promise<Result | undefined> {
  try {
    return await request
  } catch (error) {
    if (error instanceof ClientError && error.responseCode !== undefined) return undefined
    throw error
  }
}
