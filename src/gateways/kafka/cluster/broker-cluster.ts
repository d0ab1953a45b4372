import { MqError } from '../../../base/errors.ts'
import type { Clock } from '../../../base/host.ts'
import type { KafkaCluster } from '../kafka-parts.ts'
import type { RocketmqGateway } from '../../rocketmq/rocketmq-gateway.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../protocol/frame/response-code.ts'
import type { ForwardedKafkaCall } from '../../../protocol/model/forwarded-kafka-call.ts'
import { type KafkaNode, NO_KAFKA_NODES } from '../../../protocol/model/kafka-nodes.ts'
import { waitUntil } from '../../../base/wait-until.ts'
import type { NodeList, NodeSource } from './node-source.ts'
import type { SpreadTopics } from './spread-topics.ts'

/** A response reads the nodes for each of its topics. */
const LIST_MS_MAX = 10

/** How long a client waits for a leader, and how often a slave asks for its master meanwhile. */
const LEADER_MS_MAX = 1500
const ASK_MS = 100

/** How long a client of a master that has just started waits for the list of its slaves. */
const COMPLETE_MS_MAX = 1000

/** The cluster that one gateway shows. Its role never changes: a broker in another role gets a new gateway. */
export class BrokerCluster implements KafkaCluster {
  readonly isLeader: boolean
  readonly #clock: Clock
  readonly #source: NodeSource
  readonly #topics: SpreadTopics
  readonly #rocketmq: Pick<RocketmqGateway, 'invoke'>
  #askedMs = Number.NEGATIVE_INFINITY
  #list: NodeList = NO_KAFKA_NODES
  #listedMs = Number.NEGATIVE_INFINITY

  constructor(
    clock: Clock,
    source: NodeSource,
    topics: SpreadTopics,
    rocketmq: Pick<RocketmqGateway, 'invoke'>,
  ) {
    this.#rocketmq = rocketmq
    this.isLeader = source.isLeader
    this.#clock = clock
    this.#source = source
    this.#topics = topics
  }

  get nodes(): readonly KafkaNode[] {
    return this.#present.nodes
  }

  get downIds(): readonly number[] {
    return this.#present.downIds ?? []
  }

  get ownId(): number {
    return this.#present.ownId
  }

  get leaderId(): number {
    return this.#present.leaderId
  }

  isElsewhere(topic: string): boolean {
    return this.#topics.isElsewhere(topic)
  }

  /** Also waits for the brokers: a client keeps their list for minutes, and needs it to find a promoted slave. */
  async lookUp(topics: Iterable<string>): Promise<void> {
    const source = this.#source
    if (source.isIncomplete) await waitUntil(this.#clock, () => !source.isIncomplete, COMPLETE_MS_MAX)
    return this.#topics.lookUp(topics)
  }

  /** Waits for a leader, because librdkafka's admin client does not ask again after a response without one. */
  async forward({ address, frame, timeoutMs, user }: ForwardedKafkaCall): Promise<Buffer | undefined> {
    if (this.leaderId < 0) await waitUntil(this.#clock, () => this.#findsLeader(), LEADER_MS_MAX)
    if (this.leaderId < 0) return undefined
    const to = this.#source.leaderAddress
    if (to === '') throw new MqError('notMaster', 'the address of the leader is not known')
    const extFields = { address, user, timeoutMs: String(timeoutMs) }
    const request = { code: RequestCode.TERN_FORWARD_KAFKA_CALL, extFields, body: frame }
    const { body, code, remark } = await this.#rocketmq.invoke(to, request, timeoutMs)
    if (code === ResponseCode.SUCCESS) return body
    const advice =
      code === ResponseCode.NO_PERMISSION ? '. Give both the same innerClientAuthenticationCredentials' : ''
    throw new MqError('refused', `the broker at ${to} refuses this one: ${remark ?? code}${advice}`)
  }

  #findsLeader(): boolean {
    const nowMs = this.#clock.monoMs()
    if (nowMs - this.#askedMs >= ASK_MS) {
      this.#askedMs = nowMs
      this.#source.tick()
    }
    return this.leaderId >= 0
  }

  get #present(): NodeList {
    const nowMs = this.#clock.monoMs()
    if (this.#source.isIncomplete) return this.#source.list()
    if (nowMs - this.#listedMs >= LIST_MS_MAX) [this.#list, this.#listedMs] = [this.#source.list(), nowMs]
    return this.#list
  }
}
