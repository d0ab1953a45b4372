import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { Cluster } from '#ternmq/admin/cluster/cluster.ts'
import { readersIfTopicExists } from '#ternmq/admin/groups/queue-reader.ts'
import type { Client } from '#ternmq/client/index.ts'
import type { SkippedItem } from '#ternmq/modules/rocketmq/admin/import/import-report.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import type { MessageExt } from '#ternmq/protocol/message/message-codec.ts'
import type { MessageQueue } from '#ternmq/protocol/model/message-queue.ts'
import { until } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem, type TestSystemOptions } from '../harness/test-system.ts'

/** What `ternmq import --json` prints at its end. */
export interface Imported
  extends Record<'topics' | 'groups' | 'users' | 'permissions' | 'messages' | 'delays' | 'offsets', number> {
  readonly state: string
  readonly brokers: Readonly<Record<string, string>>
  readonly notTaken: readonly SkippedItem[]
  readonly exitCode: number
  readonly error: string
}

/** One cluster of an import, with a client and a command line. */
export class Side {
  readonly system: TestSystem
  readonly client: Client
  readonly cli: TestCli

  constructor(system: TestSystem, client: Client) {
    this.system = system
    this.client = client
    this.cli = new TestCli(system)
  }

  static async start(t: TestContext, options: TestSystemOptions = {}): Promise<Side> {
    const system = await TestSystem.start(t, options)
    return new Side(system, await system.client())
  }

  /** Imports from another cluster. */
  async import(source: Side, flags: readonly string[] = [], cli = this.cli): Promise<Imported> {
    const { out, error, exitCode } = await cli.run('import', source.system.namesrv, ...flags, '--json')
    assert.notEqual(out, '', error)
    return {
      ...JSON.parse(out.startsWith('{\n') ? out : (out.trimEnd().split('\n').at(-1) ?? '')),
      exitCode,
      error,
    }
  }

  /** Sends messages to a queue. Default: the first one of `orders`. */
  async send(bodies: readonly string[], place: Partial<MessageQueue> = {}): Promise<void> {
    const queue = { topic: 'orders', brokerName: 'broker-a', queueId: 0, ...place }
    const producer = this.client.producer()
    for (const body of bodies) await producer.send({ topic: queue.topic, body }, { queue })
  }

  async commit(
    consumerGroup: string,
    commitOffset: number,
    place: Partial<MessageQueue> = {},
  ): Promise<void> {
    const { brokerName, ...queue } = { topic: 'orders', brokerName: 'broker-a', queueId: 0, ...place }
    const cluster = new Cluster(this.client)
    const { address } = await cluster.firstMaster({ broker: brokerName })
    await cluster.broker(address, RequestCode.UPDATE_CONSUMER_OFFSET, {
      ...queue,
      consumerGroup,
      commitOffset,
    })
  }

  /** The messages of each queue, in the order in which clients sort the queues. */
  async messages(topic = 'orders'): Promise<MessageExt[][]> {
    const cluster = new Cluster(this.client)
    await until(async () => (await readersIfTopicExists(cluster, topic, { from: 'begin' })).length > 0)
    const queues: MessageExt[][] = []
    for (const reader of await readersIfTopicExists(cluster, topic, { from: 'begin' })) {
      const all: MessageExt[] = []
      for (let some = await reader.next(); some.length > 0; some = await reader.next()) all.push(...some)
      queues.push(all)
    }
    return queues
  }

  async texts(topic = 'orders'): Promise<string[][]> {
    return (await this.messages(topic)).map((queue) => queue.map(({ body }) => body.toString()))
  }

  /** The offsets of a group on the first broker. */
  offsets(group: string, topic = 'orders'): readonly number[] | undefined {
    return this.system.broker?.offsets.find(group, topic)?.offsets
  }
}

/** A source with the topic `orders` and the group `billing`, and an empty target. */
export async function startPair(
  t: TestContext,
  options: {
    readonly source?: TestSystemOptions
    readonly target?: TestSystemOptions
    readonly queueCount?: number
  } = {},
): Promise<{ readonly source: Side; readonly target: Side }> {
  const [source, target] = [await Side.start(t, options.source), await Side.start(t, options.target)]
  await source.client.admin.createTopic({ topic: 'orders', queueCount: options.queueCount ?? 1 })
  await source.cli.json('group', 'create', 'billing', '--retry-max', '5')
  return { source, target }
}

/** `m0`, `m1` and so on. */
export function numbered(count: number, from = 0): string[] {
  return Array.from({ length: count }, (_, index) => `m${from + index}`)
}

/** What was not taken, as `what name: reason`. */
export function notTakenText({ notTaken }: Imported): string {
  return notTaken.map(({ what, name, reason }) => `${what} ${name}: ${reason}`).join('\n')
}
