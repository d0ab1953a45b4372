import { ClientError } from '../../client/client-error.ts'
import type { RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import {
  CHANGED_GROUPS,
  type ChangeScope,
  JOINED_GROUPS,
  SCOPE,
  SHARED_QUEUES,
} from '../../protocol/model/change-scope.ts'
import {
  type BrokerAddress,
  type BrokerChoice,
  Cluster,
  type Fields,
  type Hints,
  isMaster,
} from './cluster.ts'
import type { RequestId } from './servers.ts'
import { codeOf } from './servers.ts'

const SCOPED_CODES: readonly number[] = [
  RequestCode.GET_TOPIC_CONFIG,
  RequestCode.GET_ALL_TOPIC_CONFIG,
  RequestCode.UPDATE_AND_CREATE_TOPIC,
  RequestCode.UPDATE_AND_CREATE_TOPIC_LIST,
  RequestCode.DELETE_TOPIC_IN_BROKER,
  RequestCode.DELETE_SUBSCRIPTIONGROUP,
]

/**
 * For one command about topics or consumer groups. Unless the user has chosen a broker, each broker of a catalogue shows
 * and changes those of all its groups. It warns of changed groups that are down.
 */
export class ScopedCluster extends Cluster {
  readonly #hints: Hints
  readonly #scope: ChangeScope
  /** Names and addresses. */
  readonly #reached = new Set<string>()
  readonly #changed = new Set<string>()

  constructor(
    context: Hints & { readonly cluster: Cluster },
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
    const scoped = SCOPED_CODES.includes(codeOf(code)) ? { ...fields, [SCOPE]: this.#scope } : fields
    const response = await super.broker(address, code, scoped, body)
    const { [CHANGED_GROUPS]: changed, [JOINED_GROUPS]: joined } = response.extFields
    if (joined) for (const name of [address, ...joined.split(';')]) this.#reached.add(name)
    if (changed) await this.#noteChanged(changed.split(';').filter((name) => !this.#changed.has(name)))
    return response
  }

  /** Whether a change of this command is in the catalogue of this master. */
  hasReached({ address, brokerName }: BrokerAddress): boolean {
    return this.#reached.has(brokerName) || this.#reached.has(address)
  }

  /** Replaces the masters of each catalogue with the groups that it has changed. */
  changed(masters: readonly BrokerAddress[]): { readonly brokerName: string }[] {
    const outside = masters.filter((master) => !this.hasReached(master))
    return [...[...this.#changed].sort().map((brokerName) => ({ brokerName })), ...outside]
  }

  async #noteChanged(names: readonly string[]): Promise<void> {
    for (const name of names) this.#changed.add(name)
    // a broker that was chosen by its address needs no NameServer
    if (names.length === 0 || this.#scope === 'broker') return
    const running = (await this.brokers()).filter(isMaster)
    for (const name of names)
      if (!running.some(({ brokerName }) => brokerName === name))
        this.#hints.warn(`${name} is down. It gets the change from the catalogue when it returns.`)
  }
}

/** The write queues of a topic in a broker's catalogue, as `broker-a:4`. Undefined if it is in none. */
export async function sharedQueuesAt(
  cluster: Cluster,
  address: string,
  topic: string,
): Promise<string[] | undefined> {
  try {
    const { extFields } = await cluster.broker(address, RequestCode.GET_TOPIC_CONFIG, {
      topic,
      [SCOPE]: 'cluster',
    })
    return extFields[SHARED_QUEUES]?.split(';')
  } catch (error) {
    // RocketMQ 4 does not have the request
    if (error instanceof ClientError && error.responseCode !== undefined) return undefined
    throw error
  }
}
