import { MqError, messageOf } from '../../../../base/errors.ts'
import type { PlacementCache } from '../../../../cluster/placements.ts'
import { decodeGroupList } from '../../../../protocol/body/topic-list.ts'
import { EMPTY_BODY, type RemotingCommand } from '../../../../protocol/frame/remoting-command.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import { decodeMappedTopic, type QueueMapping } from '../../../../protocol/model/queue-mapping.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import type { RemotingClient } from '../../../../remoting/remoting-client.ts'
import type { OtherBrokers } from '../../model/static-topics/logical-offsets.ts'
import type { SegmentStore } from '../../model/static-topics/segment-store.ts'

/** Timeout for requests to other brokers: the default of RocketMQ's forwardTimeout. */
const FORWARD_TIMEOUT_MS = 3000

type Fields = Readonly<Record<string, string | number | boolean>> & { readonly topic: string }

interface BrokerRequest {
  readonly fields: Fields
  readonly body: Buffer
  /** Response codes that do not count as errors, in addition to SUCCESS. */
  readonly expected: readonly number[]
}

/** Sends requests to the brokers that store other segments of static topics, which may be RocketMQ brokers. */
export class RemoteBrokers implements OtherBrokers {
  readonly #client: Pick<RemotingClient, 'invoke'>
  readonly #placements: PlacementCache

  /** @param client signs the requests with the credentials of this broker */
  constructor(client: Pick<RemotingClient, 'invoke'>, placements: PlacementCache) {
    this.#client = client
    this.#placements = placements
  }

  segmentsAt(brokerName: string): SegmentStore {
    const number = async (code: number, fields: Fields, name = 'offset'): Promise<number> =>
      numberOf(await this.ask(brokerName, code, fields), name)
    return {
      min: (queue) => number(RequestCode.GET_MIN_OFFSET, { ...queue }),
      max: (queue) => number(RequestCode.GET_MAX_OFFSET, { ...queue }),
      firstSince: (queue, timestamp) =>
        number(RequestCode.SEARCH_OFFSET_BY_TIMESTAMP, { ...queue, timestamp }),
      earliestStoredMs: (queue) => number(RequestCode.GET_EARLIEST_MSG_STORETIME, { ...queue }, 'timestamp'),
      committed: (group, queue) => this.#committed(brokerName, group, queue),
      commit: async (consumerGroup, queue, commitOffset) => {
        const fields = { ...queue, consumerGroup, commitOffset }
        const { code } = await this.ask(brokerName, RequestCode.UPDATE_CONSUMER_OFFSET, fields, [
          ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST,
        ])
        if (code === ResponseCode.SUCCESS) return
        throw new MqError(
          'groupNotExist',
          `subscription group ${consumerGroup} does not exist on ${brokerName}, which has a segment of static topic ${queue.topic}`,
        )
      },
      groupsOf: async (topic) =>
        decodeGroupList((await this.ask(brokerName, RequestCode.QUERY_TOPIC_CONSUME_BY_WHO, { topic })).body),
    }
  }

  async mappingAt(brokerName: string, topic: string): Promise<QueueMapping | undefined> {
    const { body } = await this.ask(brokerName, RequestCode.GET_TOPIC_CONFIG, { topic, lo: true })
    return decodeMappedTopic(body).mapping
  }

  /**
   * Sends a message to the broker that leads a logical queue.
   * @throws MqError refused
   */
  async send(id: number, request: BrokerRequest): Promise<RemotingCommand> {
    const { topic } = request.fields
    const leader = (await this.#placements.of(topic))?.leaderOf(id)
    if (leader !== undefined) return this.#invoke(leader, RequestCode.SEND_MESSAGE, request)
    this.#placements.outdate(topic)
    throw new MqError('refused', `no broker has registered queue ${id} of static topic ${topic}`)
  }

  /**
   * Sends a request about a physical queue to the named master, or to a slave while there is no master.
   * @param expected response codes that do not count as errors
   * @throws MqError refused
   */
  async ask(
    brokerName: string,
    code: number,
    fields: Fields,
    expected: readonly number[] = [],
  ): Promise<RemotingCommand> {
    return this.#invoke(brokerName, code, { fields: { lo: false, ...fields }, body: EMPTY_BODY, expected })
  }

  async #invoke(
    brokerName: string,
    code: number,
    { body, expected, fields }: BrokerRequest,
  ): Promise<RemotingCommand> {
    const { topic } = fields
    const entries = Object.entries({ bname: brokerName, ...fields })
    const extFields = Object.fromEntries(entries.map(([name, value]) => [name, String(value)]))
    try {
      const address = (await this.#placements.of(topic))?.addressOf(brokerName)
      if (address === undefined) throw new MqError('notFound', 'it is not registered at the NameServers')
      const response = await this.#client.invoke(address, { code, extFields, body }, FORWARD_TIMEOUT_MS)
      if (response.code === ResponseCode.SUCCESS || expected.includes(response.code)) return response
      const advice =
        response.code === ResponseCode.NO_PERMISSION
          ? '. If requests must be signed, give all brokers the same innerClientAuthenticationCredentials'
          : ''
      throw new MqError('refused', `${response.remark ?? ''} (code ${response.code})${advice}`)
    } catch (error) {
      this.#placements.outdate(topic)
      const text = `a request to ${brokerName}, which has a segment of static topic ${topic}, has failed`
      throw new MqError('refused', `${text}: ${messageOf(error)}`, { cause: error })
    }
  }

  async #committed(brokerName: string, group: string, queue: TopicQueue): Promise<number | undefined> {
    const fields = { ...queue, consumerGroup: group, setZeroIfNotFound: false }
    const response = await this.ask(brokerName, RequestCode.QUERY_CONSUMER_OFFSET, fields, [
      ResponseCode.QUERY_NOT_FOUND,
    ])
    return response.code === ResponseCode.SUCCESS ? numberOf(response, 'offset') : undefined
  }
}

/** @throws MqError badBody if the response has no such integer */
export function numberOf({ extFields }: RemotingCommand, name: string): number {
  const value = Number(extFields[name] ?? Number.NaN)
  if (Number.isSafeInteger(value)) return value
  throw new MqError('badBody', `the response of another broker has no field ${name}`)
}
