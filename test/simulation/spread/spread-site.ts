import assert from 'node:assert/strict'
import type { FaultyDisk } from '#ternmq/base/host/simulated/faulty-disk.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import { ErrorCode } from '#ternmq/modules/kafka/gateway/codec/error-code.ts'
// a server loads it on demand, which would take real time
import '#ternmq/modules/kafka/gateway/gateway-code.ts'
import { topicOf } from '#ternmq/modules/kafka/gateway/kafka-topic.ts'
import { CreateTopics } from '#ternmq/modules/kafka/gateway/topics/create-topics.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { JoinedGroups, leadingOf } from '../catalogue/joined-groups.ts'
import { KAFKA_PORT, worstCodeOf } from '../kafka/kafka-link.ts'
import type { World } from '../machine/machine.ts'
import { SimulationClock } from '../machine/simulation-clock.ts'
import { silent } from '../schedules.ts'
import type { Layout } from './layouts.ts'

/** Each partition of a topic is at another group. */
export const PARTITION_COUNTS = { in: 2, out: 3, copy: 2 } as const

export const START_MS = 1_795_000_000_000

const SETUP_MS_MAX = 60_000

const FLAGS = {
  kafkaListenPort: String(KAFKA_PORT),
  kafkaInitialRebalanceDelayMs: '0',
  // each level costs time at a start
  messageDelayLevel: '1s',
}

/** By address. */
export type Disks = ReadonlyMap<string, FaultyDisk>

const prepared = new Map<Layout, Disks>()

export function startSite(world: World, { isSyncFlush, shapes }: Layout, disks?: Disks): JoinedGroups {
  const site = new JoinedGroups(world, { isSyncFlush, flags: FLAGS, disks })
  const flags = {
    single: {},
    pair: { brokerRole: 'SYNC_MASTER', inSyncReplicas: '2' },
    raft: { raftAckFrom: isSyncFlush ? 'DISK' : 'PAGE_CACHE' },
  }
  for (const [index, shape] of shapes.entries()) site.add(`g${index}`, shape, flags[shape])
  return site
}

/** The disks of a stopped cluster with empty topics. They depend on no seed, so all runs of a thread copy the same ones. */
export async function preparedDisks(layout: Layout): Promise<Disks> {
  const disks = prepared.get(layout) ?? (await prepare(layout))
  prepared.set(layout, disks)
  return disks
}

async function prepare(layout: Layout): Promise<Disks> {
  const [clock, random] = [new SimulationClock(START_MS - SETUP_MS_MAX), new SeededRandom(layout.name)]
  const network = new SimulatedNetwork(clock, random.fork('network'))
  const site = startSite({ clock, random, network, log: silent }, layout)
  const settle = async (): Promise<void> => {
    for (let calm = 0; calm < 4; calm = site.isSettled ? calm + 1 : 0) {
      assert(clock.monoMs() < SETUP_MS_MAX, `the groups have not joined:\n${site.state}`)
      await clock.advance(500)
    }
  }
  await settle()
  const topics = Object.entries(PARTITION_COUNTS).map(([name, partitionCount]) => ({ name, partitionCount }))
  const host = leadingOf(site.keeper ?? assert.fail())?.address ?? ''
  const creation = network
    .net('10.0.1.1')
    .connect({ host, port: KAFKA_PORT }, 1000)
    .then((connection) => new TestKafkaClient(connection).ask(CreateTopics, { topics, timeoutMs: 10_000 }))
  assert.equal(worstCodeOf((await clock.advanceUntilSettled(creation, 20_000)).topics), ErrorCode.NONE)
  network.kill('10.0.1.1')
  await settle()
  for (const { name, partitionCount } of topics)
    assert.equal(
      topicOf(site.brokers[0] ?? assert.fail(), name)?.groups.length,
      partitionCount,
      `the groups of ${name}`,
    )
  await site.close()
  return new Map(site.machines.map(({ address, disk }) => [address, disk]))
}
