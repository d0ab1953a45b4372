import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import { Turn } from '#ternmq/base/turn.ts'
import { decodeLockedQueues, encodeLockBatch } from '#ternmq/protocol/body/lock-batch.ts'
import type { RemotingCommand } from '#ternmq/protocol/frame/remoting-command.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { RemotingClient } from '#ternmq/remoting/remoting-client.ts'
import { RequestDispatcher } from '#ternmq/remoting/request-dispatcher.ts'
import type { RaftMember } from '../harness/raft-member.ts'
import { FaultLog } from '../harness/test-system.ts'

/** Sends single requests to members. Unlike the SDK, it repeats nothing and sends nothing by itself. */
export class RaftTool {
  readonly #client: RemotingClient

  constructor(t: TestContext) {
    const [clock, log] = [new RealClock(), new FaultLog()]
    const dispatcher = new RequestDispatcher(log)
    this.#client = new RemotingClient({
      clock,
      log,
      dispatcher,
      net: new RealNet(log),
      turn: new Turn(clock),
    })
    t.after(() => this.close())
  }

  close(): Promise<void> {
    return this.#client.close()
  }

  /** Fails the test unless the request succeeds. */
  async ask(
    { address }: RaftMember,
    code: number,
    extFields: Readonly<Record<string, string>> = {},
    body: Buffer = Buffer.alloc(0),
  ): Promise<RemotingCommand> {
    const response = await this.#client.invoke(address, { code, extFields, body }, 20_000)
    assert.equal(response.code, 0, response.remark)
    return response
  }

  /** Its port of the connection to a member. */
  async portAt({ address }: RaftMember): Promise<number> {
    return (await this.#client.connection(address)).local.port
  }

  /** Sends to queue 0 of `orders`. @returns the queue offset */
  async send(member: RaftMember, body: string): Promise<number> {
    const fields = {
      ...{ producerGroup: 'shop', topic: 'orders', defaultTopic: 'TBW102', defaultTopicQueueNums: '1' },
      ...{ queueId: '0', sysFlag: '0', bornTimestamp: '1', flag: '0' },
    }
    const { extFields } = await this.ask(member, RequestCode.SEND_MESSAGE, fields, Buffer.from(body))
    return Number(extFields.queueOffset)
  }

  /** Commits an offset of queue 0 of `orders`. Creates the group if it is new. */
  async commit(member: RaftMember, consumerGroup: string, offset: number): Promise<void> {
    const config = Buffer.from(JSON.stringify({ groupName: consumerGroup }))
    if (!member.broker?.groups.get(consumerGroup))
      await this.ask(member, RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, config)
    const fields = { consumerGroup, topic: 'orders', queueId: '0', commitOffset: String(offset) }
    await this.ask(member, RequestCode.UPDATE_CONSUMER_OFFSET, fields)
  }

  /** Like `commit`, but without a response, as Java's consumers do it. */
  async commitOneway({ address }: RaftMember, consumerGroup: string, offset: number): Promise<void> {
    const extFields = { consumerGroup, topic: 'orders', queueId: '0', commitOffset: String(offset) }
    const connection = await this.#client.connection(address)
    connection.sendOneway({ code: RequestCode.UPDATE_CONSUMER_OFFSET, extFields })
  }

  /** @returns whether the client holds this queue of `orders` now */
  async lock(
    member: RaftMember,
    clientId: string,
    queueId: number,
    code: number = RequestCode.LOCK_BATCH_MQ,
  ): Promise<boolean> {
    const queues = [{ topic: 'orders', brokerName: 'group', queueId }]
    const batch = encodeLockBatch({ consumerGroup: 'g', clientId, onlyThisBroker: false, queues })
    const { body } = await this.ask(member, code, {}, batch)
    return body.length > 0 && decodeLockedQueues(body).length === 1
  }

  /** Joins the consumer group `g` and the producer group `shop`. */
  async heartbeat(
    member: RaftMember,
    clientID: string,
    topics: readonly string[] = ['orders'],
  ): Promise<void> {
    const consumer = {
      ...{ groupName: 'g', consumeType: 'CONSUME_PASSIVELY', messageModel: 'CLUSTERING' },
      ...{ consumeFromWhere: 'CONSUME_FROM_FIRST_OFFSET', unitMode: false },
      subscriptionDataSet: topics.map((topic) => ({
        topic,
        subString: '*',
        subVersion: 1,
        expressionType: 'TAG',
      })),
    }
    const data = { clientID, consumerDataSet: [consumer], producerDataSet: [{ groupName: 'shop' }] }
    await this.ask(member, RequestCode.HEART_BEAT, {}, Buffer.from(JSON.stringify(data)))
  }

  /** The ids of the consumers of `g`, sorted. */
  async consumers({ address }: RaftMember): Promise<string[]> {
    const request = { code: RequestCode.GET_CONSUMER_LIST_BY_GROUP, extFields: { consumerGroup: 'g' } }
    const { body, code } = await this.#client.invoke(address, request, 20_000)
    return code === 0 ? JSON.parse(body.toString()).consumerIdList.sort() : []
  }
}
