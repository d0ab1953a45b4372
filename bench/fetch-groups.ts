// Does a Kafka fetch cost at most 1.2 times as much with 1,000 groups on its topic as with none? Each case has a broker
// process and 1,000 consumers of one partition. The brokers take turns; in a round, each consumer fetches once, and gets
// no record. Estimate: finding the group is one lookup in a map, of about 100 µs for the request.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import { SILENT_LOG } from '#ternmq/base/silent-log.ts'
import { Fetch } from '#ternmq/modules/kafka/gateway/fetch/fetch-api.ts'
import {
  CONSUMER_PROTOCOL_TYPE,
  encodeAssignment,
  encodeSubscription,
} from '#ternmq/modules/kafka/gateway/groups/consumer-protocol.ts'
import { JoinGroup, SyncGroup } from '#ternmq/modules/kafka/gateway/groups/member-calls.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { fetchOf, partitionsOf } from '#ternmq/modules/kafka/test-kit/test-fetches.ts'
import { BrokerProcess } from '../test/harness/broker-process.ts'
import { TestCli } from '../test/harness/test-cli.ts'
import { Ending } from '../test/harness/test-end.ts'
import { reportLimits } from './measure/limits.ts'

const TOPIC = 'events'
const CONSUMERS = 1000
const WARM_ROUNDS = 20
const RATIO_MAX = 1.2
/** The last version that names topics. */
const FETCH_VERSION = 12
/** The last version that joins in one request. */
const JOIN_VERSION = 3

interface Case {
  readonly name: string
  readonly pid: number
  readonly consumers: readonly TestKafkaClient[]
  cpuNs: number
}

const { values: options } = parseArgs({
  options: { rounds: { type: 'string', default: '20' }, 'pause-ms': { type: 'string', default: '2100' } },
})
const rounds = Number(options.rounds)
const ending = new Ending()
try {
  const alone = await start('no groups', false, () => 'rdkafka')
  const grouped = [
    await start('one client id', true, () => 'rdkafka'),
    await start('own client ids', true, (index) => `consumer-${index}`),
  ]
  const cases = [alone, ...grouped]
  for (let round = 0; round < WARM_ROUNDS; round++) for (const each of cases) await fetchAll(each)
  for (let round = 0; round < rounds; round++) {
    await sleep(Number(options['pause-ms']))
    cases.push(...cases.splice(0, 1))
    for (const each of cases) each.cpuNs += await fetchAll(each)
  }
  const costOf = ({ cpuNs }: Case): string => `${(cpuNs / 1000 / rounds / CONSUMERS).toFixed(1)} us`
  await reportLimits(
    'fetch-groups',
    grouped.map((each) => ({
      name: each.name,
      text: `${costOf(each)} per fetch, ${costOf(alone)} without groups: ${(each.cpuNs / alone.cpuNs).toFixed(2)} times (limit: ${RATIO_MAX})`,
      isPassed: each.cpuNs <= alone.cpuNs * RATIO_MAX,
    })),
  )
} finally {
  await ending.run()
}

async function start(name: string, hasGroups: boolean, clientIdOf: (index: number) => string): Promise<Case> {
  const broker = await BrokerProcess.start(ending, {
    protocols: ['kafka'],
    settings: { kafkaInitialRebalanceDelayMs: 0 },
  })
  await new TestCli(broker).json('topic', 'create', TOPIC)
  const net = new RealNet(SILENT_LOG)
  const consumers: TestKafkaClient[] = []
  for (let index = 0; index < CONSUMERS; index++) {
    const consumer = new TestKafkaClient(
      await net.connect({ host: broker.host, port: broker.ports.kafka }, 30_000),
    )
    ending.after(() => consumer.close())
    consumer.clientId = clientIdOf(index)
    consumers.push(consumer)
  }
  if (hasGroups) await Promise.all(consumers.map((consumer, index) => join(consumer, `group-${index}`)))
  return { name, pid: broker.process.pid ?? assert.fail(), consumers, cpuNs: 0 }
}

async function join(consumer: TestKafkaClient, groupId: string): Promise<void> {
  const protocols = [{ name: 'range', metadata: encodeSubscription([TOPIC]) }]
  const request = {
    groupId,
    sessionTimeoutMs: 1_800_000,
    rebalanceTimeoutMs: 60_000,
    protocolType: CONSUMER_PROTOCOL_TYPE,
    protocols,
  }
  const { generation, memberId } = await consumer.ask(JoinGroup, request, JOIN_VERSION)
  const assignments = [{ memberId, assignment: encodeAssignment([{ topic: TOPIC, partitions: [0] }]) }]
  assert.equal((await consumer.ask(SyncGroup, { groupId, generation, memberId, assignments })).errorCode, 0)
}

/** @returns the CPU time of the broker, in nanoseconds */
async function fetchAll({ consumers, pid }: Case): Promise<number> {
  const beforeNs = cpuNsOf(pid)
  const responses = await Promise.all(
    consumers.map((each) => each.ask(Fetch, fetchOf(TOPIC, [0]), FETCH_VERSION)),
  )
  const usedNs = cpuNsOf(pid) - beforeNs
  for (const response of responses) assert.equal(partitionsOf(response)[0]?.errorCode, 0)
  return usedNs
}

/** A round takes only a few of the ticks that `cpuS` counts. */
function cpuNsOf(pid: number): number {
  return readdirSync(`/proc/${pid}/task`).reduce(
    (sum, id) => sum + Number.parseInt(readFileSync(`/proc/${pid}/task/${id}/schedstat`, 'utf8'), 10),
    0,
  )
}
