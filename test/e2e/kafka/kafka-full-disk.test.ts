import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import type { MemoryDisk } from '#ternmq/base/host/simulated/memory-disk.ts'
import { endpointOf } from '#ternmq/base/written/address.ts'
import { ErrorCode } from '#ternmq/modules/kafka/gateway/codec/error-code.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { TestProducer } from '#ternmq/modules/kafka/test-kit/test-transactions.ts'
import { topicConfig } from '#ternmq/protocol/model/topic-config.ts'
import type { System } from '#ternmq/server/system/system.ts'
import { writeSparse } from '#ternmq/store/test-kit/test-archive.ts'
import { type GroupBroker, groupOf } from '../../harness/broker-group.ts'
import { until } from '../../harness/eventually.ts'
import { RaftGroup } from '../../harness/raft-group.ts'
import { FaultLog, TestSystem } from '../../harness/test-system.ts'

const KAFKA = { kafkaListenPort: '0' }
const WAIT_MS_MAX = 30_000
const { COORDINATOR_NOT_AVAILABLE, NONE } = ErrorCode

interface Machine {
  readonly disk: MemoryDisk
  readonly system: System | undefined
}

async function openTransaction(t: TestContext, { system }: Machine): Promise<TestProducer> {
  system?.broker?.topics.put(topicConfig('out', {}))
  const at = endpointOf(system?.listeners?.port('kafka').address ?? '')
  const client = new TestKafkaClient(await new RealNet(new FaultLog()).connect(at, WAIT_MS_MAX))
  t.after(() => client.close())
  const producer = new TestProducer(
    async (api, request, codeOf) => codeOf(await client.ask(api, request)),
    'tx',
  )
  await until(async () => (await producer.init()) === NONE, { withinMs: WAIT_MS_MAX })
  assert.deepEqual([await producer.add('out', [0]), await producer.send('out', 0, ['a'])], [NONE, NONE])
  return producer
}

/** Lets another program use the disks but for these bytes, until their brokers refuse sends. */
async function squeeze(machines: readonly Machine[], leftBytes: number): Promise<void> {
  for (const { disk } of machines) {
    disk.capacityBytes = undefined
    writeSparse(disk, `/other-${leftBytes}`, Buffer.alloc(30_000_000, 1))
    const { freeBytes, totalBytes } = disk.space('/')
    // a store frees its reserve when the disk is full
    const reserveBytes = leftBytes < 1024 ** 2 ? (disk.statSync('/store/ternmq/reserve')?.sizeBytes ?? 0) : 0
    disk.capacityBytes = totalBytes - freeBytes - reserveBytes + leftBytes
  }
  await until(() => machines.every(({ system }) => system?.broker?.refusal), { withinMs: WAIT_MS_MAX })
}

/** Waits until consumers of this broker get the record and its marker. */
function untilCommitted({ system }: Machine): Promise<void> {
  return until(
    () => {
      const queue = system?.broker?.store.queues.existing('out', 0)
      return queue !== undefined && system?.broker?.producers.stableEnd(queue) === 2
    },
    { withinMs: WAIT_MS_MAX },
  )
}

describe('a Kafka transaction', () => {
  it('ends in a Raft group whose disks are full, unless a majority has no space at all [sweep]', async (t) => {
    const group = await RaftGroup.start(t, 3, KAFKA)
    const leader = await group.settled()
    const producer = await openTransaction(t, leader)
    await squeeze(group.followers, 100_000)
    await until(() => /no majority/.test(leader.broker?.refusal ?? ''), { withinMs: WAIT_MS_MAX })
    assert.equal(await producer.end(true), COORDINATOR_NOT_AVAILABLE)
    await squeeze(group.members, 2_000_000)
    await until(async () => (await producer.end(true)) === NONE, { withinMs: WAIT_MS_MAX })
    for (const member of group.members) await untilCommitted(member)
    assert.equal(await producer.add('out', [0]), COORDINATOR_NOT_AVAILABLE)
    for (const member of group.members) {
      member.disk.capacityBytes = undefined
      member.errors.length = 0
    }
  })

  it('ends at a full master, and at its full slave when that has space again', async (t) => {
    const test = await TestSystem.start(t)
    await test.stopBroker()
    const [master, slave] = (await groupOf(t, test, 2)) as [GroupBroker, GroupBroker]
    for (const each of [master, slave]) await each.start(KAFKA)
    const producer = await openTransaction(t, master)
    await squeeze([master, slave], 2_000_000)
    assert.equal(await producer.end(true), NONE)
    await untilCommitted(master)
    slave.disk.capacityBytes = undefined
    await untilCommitted(slave)
  })
})
