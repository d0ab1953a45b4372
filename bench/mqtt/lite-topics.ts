// A million lite topics with one message and one offset each, on one TernMQ.
import assert from 'node:assert/strict'
import { type Client, connect } from '#ternmq/client/index.ts'
import { StartPolicy } from '#ternmq/modules/rocketmq/model/lite/lite-subscription.ts'
import { LITE_TOPIC_PROPERTY } from '#ternmq/protocol/model/lite-names.ts'
import { BrokerProcess } from '../../test/harness/broker-process.ts'
import { eventually } from '../../test/harness/eventually.ts'
import { declareLite, LiteClient } from '../../test/harness/lite-client.ts'
import { TestCli } from '../../test/harness/test-cli.ts'
import { testFolder } from '../../test/harness/test-end.ts'
import { memoryMiB } from '../measure/process-stats.ts'
import { type Bench, rssMiB, withServers } from '../parts/bench.ts'
import { serverAt } from './servers.ts'

const BATCH_COUNT = 500

/** This part is popped and acknowledged. The others get their offsets from subscriptions, which is faster. */
const POPPED_PART = 1 / 50

export function measureLiteTopics({ note, scaled, storeParent }: Bench): Promise<void> {
  return withServers(async (t) => {
    const [name, count] = ['million lite topics', scaled(1_000_000)]
    const broker = await BrokerProcess.start(t, { dir: testFolder(t, storeParent) })
    const server = serverAt(broker, 0)
    const client = await connect({ namesrv: broker.namesrv })
    t.after(() => client.close())
    const lite = new LiteClient(client, broker.address)
    const isComplete = async (): Promise<boolean> =>
      JSON.parse(String((await lite.ask('GET_PARENT_TOPIC_INFO', {})).body)).liteTopicCount === count
    const secondsOf = async (work: () => Promise<unknown>): Promise<number> => {
      const beganMs = performance.now()
      await work()
      await eventually(isComplete, { what: 'all lite topics' })
      return (performance.now() - beganMs) / 1000
    }
    await declareLite(new TestCli(broker))
    note('ternmq', `${name}: created per s`, count / (await secondsOf(() => fill(client, count))))
    const popped = count * POPPED_PART
    note('ternmq', `${name}: consumed per s`, popped / (await secondsOf(() => consume(lite, popped))))
    for (let from = popped; from < count; from += BATCH_COUNT) await visit(lite, from, StartPolicy.MAX)
    note('ternmq', `${name}: peak RSS, MiB`, memoryMiB(server.pids(), 'VmHWM'), 'at most 1,024')
    await broker.kill()
    note('ternmq', `${name}: kill -9 until they are served, s`, await secondsOf(() => broker.start()))
    note('ternmq', `${name}: RSS after the restart, MiB`, rssMiB(server), 'at most 1,024')
    assert.equal(JSON.parse(String((await lite.ask('GET_BROKER_LITE_INFO', {})).body)).offsetTableSize, count)
  })
}

async function fill(client: Client, count: number): Promise<void> {
  const producer = client.producer()
  for (let from = 0; from < count; from += BATCH_COUNT)
    await producer.sendBatch(
      Array.from({ length: BATCH_COUNT }, (_, at) => ({
        topic: 'chats',
        body: 'hello',
        properties: { [LITE_TOPIC_PROPERTY]: nameOf(from + at) },
      })),
    )
}

async function consume(lite: LiteClient, count: number): Promise<void> {
  for (let from = 0; from < count; from += BATCH_COUNT) {
    await visit(lite, from, StartPolicy.MIN)
    for (let left = BATCH_COUNT; left > 0; ) left -= (await lite.consume()).length
  }
}

/** Replaces the subscriptions with one batch of lite topics. */
async function visit(lite: LiteClient, from: number, value: number): Promise<void> {
  const liteTopicSet = Array.from({ length: BATCH_COUNT }, (_, at) => nameOf(from + at))
  await lite.change(
    { action: 'COMPLETE_REMOVE' },
    { action: 'PARTIAL_ADD', liteTopicSet, offsetOption: { type: 'POLICY', value } },
  )
}

function nameOf(index: number): string {
  return `conversation-${index}`
}
