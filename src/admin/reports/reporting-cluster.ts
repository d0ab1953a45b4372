import { MqError } from '../../base/errors.ts'
import type { Clock, Timer } from '../../base/host.ts'
import { ClientError } from '../../client/client-error.ts'
import type { RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { retryTopicOf, SystemTopic } from '../../protocol/model/names.ts'
import {
  type BrokerAddress,
  type BrokerChoice,
  Cluster,
  type Fields,
  isForbidden,
  isUnreachableError,
} from '../cluster/cluster.ts'
import type { RequestId } from '../cluster/servers.ts'
import { isUnsupportedRequest } from '../cluster/unsupported-request.ts'
import type { VerbContext } from '../verb.ts'

/** How long a broker may take for its first response. */
const FIRST_RESPONSE_MS = 2000

/** After one broker has timed out, how much longer to wait for the other replicas of its group. */
const OTHER_RESPONSE_MS = 500

/** The part of a cluster that a report is about. */
export interface ReportScope extends BrokerChoice {
  readonly topic?: string | undefined
  readonly group?: string | undefined
}

/** The reports from one broker. */
export interface BrokerReports<Report> {
  readonly broker: BrokerAddress
  readonly reports: readonly Report[]
}

/** Cluster access for one report, with short timeouts. It waits for an unresponsive broker only once. */
export class ReportingCluster extends Cluster {
  readonly clock: Clock
  readonly #warn: (text: string) => void
  readonly #printedWarnings = new Set<string>()
  readonly #respondingBrokers = new Set<string>()
  readonly #unresponsiveBrokers = new Map<string, ClientError>()
  #brokers: Promise<BrokerAddress[]> | undefined

  constructor({ clock, cluster, notify, warn }: Pick<VerbContext, 'clock' | 'cluster' | 'notify' | 'warn'>) {
    super(cluster.client, { notify, warn })
    this.clock = clock
    this.#warn = warn
  }

  override brokers(): Promise<BrokerAddress[]> {
    this.#brokers ??= super.brokers()
    return this.#brokers
  }

  override async broker(
    address: string,
    code: RequestId,
    fields?: Fields,
    body?: Buffer,
  ): Promise<RemotingCommand> {
    const known = this.#unresponsiveBrokers.get(address)
    if (known) throw known
    const request = super.broker(address, code, fields, body)
    try {
      const isNew = !this.#respondingBrokers.has(address)
      const response = await (isNew ? this.#awaitFirstResponse(address, request) : request)
      if (!response)
        throw new ClientError('timeout', `no response from ${address} within ${FIRST_RESPONSE_MS / 1000} s`)
      this.#respondingBrokers.add(address)
      return response
    } catch (error) {
      if (!isUnreachableError(error)) this.#respondingBrokers.add(address)
      else if (!this.#respondingBrokers.has(address)) this.#unresponsiveBrokers.set(address, error)
      throw error
    }
  }

  /**
   * Awaits a broker's first response; undefined if it is unresponsive. A broker may be slow for this request only
   * (RocketMQ's runtime info), so after half the timeout a probe is sent that needs no work and no permission.
   */
  async #awaitFirstResponse(
    address: string,
    request: Promise<RemotingCommand>,
  ): Promise<RemotingCommand | undefined> {
    const early = await this.withTimeout(FIRST_RESPONSE_MS / 2, request)
    if (early) return early
    const probe = super.broker(address, RequestCode.UNREGISTER_CLIENT, { clientID: this.client.clientId })
    const first = await this.withTimeout(FIRST_RESPONSE_MS / 2, Promise.race([request, probe]))
    return first && request
  }

  /** Returns the result of a request, or undefined if it takes longer than `ms`. */
  async withTimeout<Result>(ms: number, request: Promise<Result>): Promise<Result | undefined> {
    let timer: Timer | undefined
    const timeout = new Promise<undefined>((resolve) => {
      timer = this.clock.after(ms, () => resolve(undefined))
    })
    try {
      return await Promise.race([request, timeout])
    } finally {
      timer?.cancel()
    }
  }

  /** Prints a warning, unless the same text was printed before. */
  warn(text: string): void {
    if (!this.#printedWarnings.has(text)) this.#warn(text)
    this.#printedWarnings.add(text)
  }

  /**
   * Queries one broker per group: the master, or a slave if the master does not respond. Warns of those that fail.
   * @throws the first error if all fail
   */
  async collect<Report>(
    scope: ReportScope,
    read: (broker: BrokerAddress) => Promise<readonly Report[]>,
  ): Promise<BrokerReports<Report>[]> {
    const failures: { broker: BrokerAddress; error: MqError }[] = []
    const attempt = async (
      broker: BrokerAddress,
      others: readonly BrokerAddress[],
    ): Promise<BrokerReports<Report>[]> => {
      try {
        return [{ broker, reports: await read(broker) }]
      } catch (error) {
        if (!(error instanceof MqError)) throw error
        failures.push({ broker, error })
        const other = isUnreachableError(error) ? await this.#firstResponding(others) : undefined
        return other ? attempt(other, []) : []
      }
    }
    const replicas = await this.#replicasIn(scope)
    const parts = (await Promise.all(replicas.map(({ first, others }) => attempt(first, others)))).flat()
    if (failures[0] && parts.length === 0) throw failures[0].error
    for (const { broker, error } of failures)
      this.warn(`${broker.brokerName} at ${broker.address} is left out: ${error.message}`)
    return parts
  }

  /**
   * Finds the first replica that answers a probe. Raft members forward it, so they answer only if they have a leader.
   */
  async #firstResponding(brokers: readonly BrokerAddress[]): Promise<BrokerAddress | undefined> {
    const probes = brokers.map(async (broker) => {
      const fields = { topic: SystemTopic.AUTO_CREATE, queueId: 0 }
      await unlessRefused(this.broker(broker.address, RequestCode.GET_MAX_OFFSET, fields))
      return broker
    })
    const [result] = await Promise.allSettled([this.withTimeout(OTHER_RESPONSE_MS, Promise.any(probes))])
    return result.status === 'fulfilled' ? result.value : undefined
  }

  async #replicasIn(scope: ReportScope): Promise<{ first: BrokerAddress; others: BrokerAddress[] }[]> {
    try {
      const [all, readable] = [await this.selectedBrokers(scope), await this.readableBrokers(scope)]
      return readable.map((first) => ({
        first,
        others: all.filter(
          ({ address, brokerName }) => brokerName === first.brokerName && address !== first.address,
        ),
      }))
    } catch (error) {
      if (!isForbidden(error)) throw error
      return (await this.#brokersFromRoutes(scope, error))
        .filter(({ cluster }) => cluster === (scope.cluster ?? cluster))
        .filter(({ brokerName }) => brokerName === (scope.broker ?? brokerName))
        .map((first) => ({ first, others: [] }))
    }
  }

  /** Finds brokers through topic routes, for a user who may not list the cluster's brokers. */
  async #brokersFromRoutes({ group, topic }: ReportScope, refusal: ClientError): Promise<BrokerAddress[]> {
    if (topic !== undefined) return this.readableBrokersOf(topic)
    if (group === undefined) throw refusal
    for (const name of [retryTopicOf(group), SystemTopic.AUTO_CREATE])
      try {
        return await this.readableBrokersOf(name)
      } catch (error) {
        if (!(error instanceof ClientError) || error.code !== 'topicNotExist') throw error
      }
    const text = `${refusal.message}. Add --topic, so that its route shows the brokers of group ${group}`
    throw new ClientError('noPermission', text, { cause: refusal })
  }
}

export { isUnsupportedRequest }

/** Returns the result of a request, or undefined if the broker refuses it. */
export async function unlessRefused<Result>(request: Promise<Result>): Promise<Result | undefined> {
  try {
    return await request
  } catch (error) {
    if (error instanceof ClientError && error.responseCode !== undefined) return undefined
    throw error
  }
}
