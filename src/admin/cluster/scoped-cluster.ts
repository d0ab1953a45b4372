import { ClientError } from '../../client/client-error.ts'
import type { RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import {
  ALL_GROUPS_FIELD,
  CHANGED_GROUPS_FIELD,
  type ChangeScope,
  QUEUE_COUNTS_FIELD,
  SCOPE_FIELD,
} from '../../protocol/model/change-scope.ts'
import {
  type BrokerAddress,
  type BrokerChoice,
  Cluster,
  type Fields,
  isMaster,
  type NoticeSink,
} from './cluster.ts'
import { codeOf, type RequestId } from './servers.ts'

const SCOPED_CODES: readonly number[] = [
  RequestCode.GET_TOPIC_CONFIG,
  RequestCode.GET_ALL_TOPIC_CONFIG,
  RequestCode.UPDATE_AND_CREATE_TOPIC,
  RequestCode.UPDATE_AND_CREATE_TOPIC_LIST,
  RequestCode.DELETE_TOPIC_IN_BROKER,
  RequestCode.DELETE_SUBSCRIPTIONGROUP,
]

/**
 * Cluster access for a topic or consumer group command. Unless the user selected a broker, a request applies to all
 * broker groups that share a catalogue. Warns of changed broker groups that are down.
 */
export class ScopedCluster extends Cluster {
  readonly #hints: NoticeSink
  readonly #scope: ChangeScope
  /** Names and addresses of the brokers whose catalogue already has this command's change. */
  readonly #reachedBrokers = new Set<string>()
  readonly #changedGroupNames = new Set<string>()

  constructor(
    context: NoticeSink & { readonly cluster: Cluster },
    choice: BrokerChoice & { readonly spread?: boolean },
  ) {
    super(context.cluster.client, context)
    this.#hints = context
    const whole = choice.spread ? 'spread' : 'cluster'
    this.#scope = choice.broker === undefined ? whole : 'broker'
  }

  override async broker(
    address: string,
    code: RequestId,
    fields: Fields = {},
    body?: Buffer,
  ): Promise<RemotingCommand> {
    const scoped = SCOPED_CODES.includes(codeOf(code)) ? { ...fields, [SCOPE_FIELD]: this.#scope } : fields
    const response = await super.broker(address, code, scoped, body)
    const { [CHANGED_GROUPS_FIELD]: changed, [ALL_GROUPS_FIELD]: joined } = response.extFields
    if (joined) for (const name of [address, ...joined.split(';')]) this.#reachedBrokers.add(name)
    if (changed)
      await this.#recordChangedGroups(changed.split(';').filter((name) => !this.#changedGroupNames.has(name)))
    return response
  }

  /** Whether this command's change has already reached this master through a shared catalogue. */
  hasReached({ address, brokerName }: BrokerAddress): boolean {
    return this.#reachedBrokers.has(brokerName) || this.#reachedBrokers.has(address)
  }

  /** Lists the broker groups that the command has changed, through a catalogue or directly at their master. */
  changedGroups(masters: readonly BrokerAddress[]): { readonly brokerName: string }[] {
    const outside = masters.filter((master) => !this.hasReached(master))
    return [...[...this.#changedGroupNames].sort().map((brokerName) => ({ brokerName })), ...outside]
  }

  async #recordChangedGroups(names: readonly string[]): Promise<void> {
    for (const name of names) this.#changedGroupNames.add(name)
    // A broker that was selected by address needs no NameServer lookup.
    if (names.length === 0 || this.#scope === 'broker') return
    const running = (await this.brokers()).filter(isMaster)
    for (const name of names)
      if (!running.some(({ brokerName }) => brokerName === name))
        this.#hints.warn(`${name} is down. It gets the change from the catalogue when it returns.`)
  }
}

/** Lists a topic's write queue counts from a broker's catalogue, as `broker-a:4`. Undefined if no catalogue has it. */
export async function sharedQueuesAt(
  cluster: Cluster,
  address: string,
  topic: string,
): Promise<string[] | undefined> {
  try {
    const { extFields } = await cluster.broker(address, RequestCode.GET_TOPIC_CONFIG, {
      topic,
      [SCOPE_FIELD]: 'cluster',
    })
    return extFields[QUEUE_COUNTS_FIELD]?.split(';')
  } catch (error) {
    // RocketMQ 4 does not support this request.
    if (error instanceof ClientError && error.responseCode !== undefined) return undefined
    throw error
  }
}
