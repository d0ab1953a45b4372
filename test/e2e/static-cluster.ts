import type { TestContext } from 'node:test'
import type { Client } from '#ternmq/client/index.ts'
import type { RemotingCommand } from '#ternmq/protocol/frame/remoting-command.ts'
import type { MessageQueue } from '#ternmq/protocol/model/message-queue.ts'
import { routedQueues } from '#ternmq/protocol/model/queue-mapping.ts'
import { until } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'

export const topic = 'orders'

/** The logical queue with this id. */
export function queueOf(queueId: number): MessageQueue {
  return { topic, brokerName: '__syslo__global__', queueId }
}

/** Two brokers, and a static topic whose queues begin on broker-a. */
export class StaticCluster {
  readonly system: TestSystem
  readonly cli: TestCli
  readonly client: Client

  private constructor(system: TestSystem, client: Client) {
    this.system = system
    this.cli = new TestCli(system)
    this.client = client
  }

  static async start(
    t: TestContext,
    queueCount: number,
    settings: Readonly<Record<string, string>> = {},
    credentials?: { accessKey: string; secretKey: string },
  ): Promise<StaticCluster> {
    const system = await TestSystem.start(t, { settings })
    await system.addBroker('broker-b')
    const cluster = new StaticCluster(system, await system.client(credentials))
    cluster.cli.credentials = credentials
    await cluster.cli.json('topic', 'static', topic, '--queues', String(queueCount), '--brokers', 'broker-a')
    await cluster.#untilOn('broker-a')
    return cluster
  }

  /** Moves all queues to a broker. */
  async moveTo(brokerName: string): Promise<void> {
    await this.cli.json('topic', 'remap', topic, '--brokers', brokerName)
    await this.#untilOn(brokerName)
  }

  /** @returns the logical offsets */
  async send(queueId: number, ...bodies: string[]): Promise<number[]> {
    const producer = this.client.producer()
    const offsets: number[] = []
    for (const body of bodies)
      offsets.push((await producer.send({ topic, body }, { queue: queueOf(queueId) })).queueOffset)
    return offsets
  }

  /** Sends a request about the topic to a broker. */
  async ask(
    brokerName: string,
    code: number,
    fields: Readonly<Record<string, string>>,
    body?: Buffer,
  ): Promise<RemotingCommand> {
    const { brokerAddrTable } = await this.client.admin.clusterInfo()
    const address = brokerAddrTable.get(brokerName)?.brokerAddrs.get(0) ?? ''
    return this.client.admin.ask(address, { code, extFields: { topic, ...fields }, ...(body && { body }) })
  }

  /** Uses a client of its own, so that `client` keeps its outdated route. */
  async #untilOn(brokerName: string): Promise<void> {
    const { admin } = await this.system.client(this.cli.credentials)
    await until(async () => {
      const route = await admin.route(topic).catch(() => undefined)
      const queues = routedQueues(topic, route?.topicQueueMappingByBroker)
      const isComplete = route?.brokerDatas.length === 2 && queues.length > 0
      return isComplete && queues.every(({ leader }) => leader === brokerName)
    })
  }
}
