import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { RELEASE, type Release } from '#ternmq/base/release.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import {
  lastOfKeys,
  putRecord,
  queueOf,
  readRecords,
  type TestRecord,
} from '#ternmq/broker/test-kit/test-retention.ts'
import { kafkaState } from '#ternmq/modules/kafka/model/kafka-state.ts'
import { NOTHING_OPEN } from '#ternmq/modules/kafka/model/transaction-state.ts'
import { topicConfig } from '#ternmq/protocol/model/topic-config.ts'
import type { System } from '#ternmq/server/system/system.ts'
import { deleteBelow } from '#ternmq/store/files/delete-below.ts'
import { type GroupBroker, groupOf } from '../harness/broker-group.ts'
import { until } from '../harness/eventually.ts'
import { RaftGroup } from '../harness/raft-group.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'

const FILE_BYTES = 65_536
const WAIT_MS_MAX = 30_000
const EXPIRING = { mappedFileSizeCommitLog: String(FILE_BYTES), fileReservedTime: '0' }

/** A level that carries records, and one that sorts them. */
const RELEASES: readonly Release[] = [{ ...RELEASE, level: 4 }, RELEASE]

async function startedGroup(t: TestContext, release: Release): Promise<RaftGroup> {
  const group = await RaftGroup.create(t, 3, EXPIRING)
  for (const member of group.members) member.release = release
  await group.startAll()
  return group
}

function brokerOf({ system }: { readonly system: System | undefined }): Broker {
  return system?.broker ?? assert.fail('the broker does not run')
}

function createTopics({ policies, topics }: Broker): void {
  for (const name of ['state', 'filler']) topics.put(topicConfig(name, {}))
  policies.set('state', new Map([['cleanup.policy', 'compact']]))
}

/** Sends records, and then enough to let their files expire. */
function send(broker: Broker, count: number, keys: number): TestRecord[] {
  const queue = queueOf(broker, 'state')
  const sent = Array.from({ length: count }, (_, i) =>
    putRecord(broker, queue, { key: `k${i % keys}`, value: `v${queue.nextOffset}` }),
  )
  for (let i = 0; i < 6; i++)
    putRecord(broker, queueOf(broker, 'filler'), { key: undefined, value: 'x'.repeat(40_000) })
  return sent
}

async function expire(broker: Broker, end: number): Promise<void> {
  await until(
    async () => {
      await broker.store.deleteExpired()
      return queueOf(broker, 'state').logStart === end
    },
    { withinMs: WAIT_MS_MAX },
  )
}

function read(broker: Broker): Promise<TestRecord[]> {
  return readRecords(broker, queueOf(broker, 'state'))
}

for (const release of RELEASES)
  describe(`retained records, at level ${release.level}`, () => {
    it('are at each member of a Raft group, also at one that begins empty, and after changes of leader [sweep]', async (t) => {
      const group = await startedGroup(t, release)
      createTopics(brokerOf(await group.settled()))
      const sent: TestRecord[] = []
      for (const keys of [50, 20]) {
        sent.push(...send(brokerOf(await group.settled()), 100, keys))
        await group.settled()
        // a stop writes the checkpoint without which no file is deleted
        for (const member of group.members) {
          await member.stop()
          await group.startAll()
        }
        const leader = await group.settled()
        if (release !== RELEASE) assert.equal(await brokerOf(group.follower).store.deleteExpired(), 0)
        for (const member of [leader, ...group.followers]) {
          await expire(brokerOf(member), sent.length)
          assert.deepEqual(await read(brokerOf(member)), lastOfKeys(sent), member.name)
        }
        assert.deepEqual(await read(brokerOf(await group.crashLeader())), lastOfKeys(sent))
        await group.startAll()
      }
      const index = group.members.indexOf(group.follower)
      await group.member(index).stop()
      const empty = await group.prepare(index)
      await group.startAll()
      await until(() => !brokerOf(empty).store.damage.sorted.isIncomplete, { withinMs: WAIT_MS_MAX })
      await group.transfer(empty)
      await group.settled()
      assert.deepEqual(await read(brokerOf(empty)), lastOfKeys(sent))
      assert.equal(send(brokerOf(empty), 1, 1)[0]?.offset, sent.length)
    })

    it('are at a slave, and at a new one that becomes the master without ever having seen their queue', async (t) => {
      const test = await TestSystem.start(t)
      const [master, slave, late] = (await groupOf(t, test, 3)) as [GroupBroker, GroupBroker, GroupBroker]
      for (const each of [master, slave, late]) each.release = release
      const hasAll = (copy: GroupBroker): Promise<void> =>
        until(
          () =>
            !brokerOf(copy).store.damage.sorted.isIncomplete &&
            brokerOf(copy).store.confirmedEnd === brokerOf(master).store.log.end,
          {
            withinMs: WAIT_MS_MAX,
          },
        )
      for (const each of [master, slave]) await each.start(EXPIRING)
      createTopics(brokerOf(master))
      const sent = send(brokerOf(master), 100, 30)
      await hasAll(slave)
      for (const each of [slave, master]) await each.stop()
      for (const each of [master, slave]) await each.start(EXPIRING)
      // as on a full disk, which does not wait for the master
      if (release !== RELEASE)
        assert.equal(await brokerOf(slave).store.owner.waitingFrom?.(2 * FILE_BYTES, true), 0)
      await expire(brokerOf(master), sent.length)
      await expire(brokerOf(slave), sent.length)
      assert.deepEqual(await read(brokerOf(slave)), lastOfKeys(sent))
      await late.start(EXPIRING)
      await hasAll(late)
      for (const each of [slave, master]) await each.stop()
      const { error, out } = await new TestCli(test).run('broker', 'promote', late.address)
      assert.match(out, /is the master now/, error)
      assert.deepEqual(await read(brokerOf(late)), lastOfKeys(sent))
      assert.equal(send(brokerOf(late), 1, 1)[0]?.offset, sent.length)
    })
  })

for (const release of RELEASES)
  describe(`a copy that has lost the folder of its queues, at level ${release.level}`, () => {
    async function checkContinues(broker: Broker, sent: readonly TestRecord[]): Promise<TestRecord[]> {
      assert.deepEqual(await read(broker), lastOfKeys(sent))
      const added = send(broker, 1, 1)
      assert.equal(added[0]?.offset, sent.length)
      return added
    }

    for (const stop of ['stop', 'crash'] as const)
      it(`has the retained records when it leads its Raft group after a ${stop} [sweep]`, async (t) => {
        const group = await startedGroup(t, release)
        createTopics(brokerOf(await group.settled()))
        const sent = send(brokerOf(await group.settled()), 100, 30)
        await group.settled()
        for (const member of group.members) {
          await member.stop()
          await group.startAll()
        }
        for (const member of [await group.settled(), ...group.followers])
          await expire(brokerOf(member), sent.length)
        const { follower } = group
        await follower[stop]()
        deleteBelow(follower.disk, '/store/consumequeue')
        await group.startAll()
        await group.transfer(follower)
        await group.settled()
        const added = await checkContinues(brokerOf(follower), sent)
        await group.settled()
        for (const member of group.followers) {
          await until(() => queueOf(brokerOf(member), 'state').maxOffset === sent.length + 1, {
            withinMs: WAIT_MS_MAX,
          })
          assert.deepEqual(await read(brokerOf(member)), [...lastOfKeys(sent), ...added])
        }
      })

    it('has them as a slave that becomes the master while the old one is down [sweep]', async (t) => {
      const test = await TestSystem.start(t)
      const [master, slave] = (await groupOf(t, test, 2)) as [GroupBroker, GroupBroker]
      for (const each of [master, slave]) each.release = release
      for (const each of [master, slave]) await each.start(EXPIRING)
      createTopics(brokerOf(master))
      const sent = send(brokerOf(master), 100, 30)
      await until(() => brokerOf(slave).store.confirmedEnd === brokerOf(master).store.log.end, {
        withinMs: WAIT_MS_MAX,
      })
      for (const each of [slave, master]) await each.stop()
      for (const each of [master, slave]) await each.start(EXPIRING)
      for (const each of [master, slave]) await expire(brokerOf(each), sent.length)
      for (const each of [slave, master]) await each.stop()
      deleteBelow(slave.disk, '/store/consumequeue')
      await slave.start(EXPIRING)
      const { error, out } = await new TestCli(test).run('broker', 'promote', slave.address, '--force')
      assert.match(out, /is the master now/, error)
      await checkContinues(brokerOf(slave), sent)
    })
  })

describe('a queue whose messages have all expired', () => {
  it('continues at its offset at a new slave that becomes the master [sweep]', async (t) => {
    const test = await TestSystem.start(t)
    const [master, late] = (await groupOf(t, test, 2)) as [GroupBroker, GroupBroker]
    await master.start(EXPIRING)
    for (const name of ['state', 'filler']) brokerOf(master).topics.put(topicConfig(name, {}))
    send(brokerOf(master), 5, 5)
    await master.stop()
    await master.start(EXPIRING)
    await expire(brokerOf(master), 5)
    await late.start(EXPIRING)
    await until(() => brokerOf(late).store.queues.existing('state', 0)?.maxOffset === 5, {
      withinMs: WAIT_MS_MAX,
    })
    await master.stop()
    const { error, out } = await new TestCli(test).run('broker', 'promote', late.address)
    assert.match(out, /is the master now/, error)
    assert.equal(send(brokerOf(late), 1, 1)[0]?.offset, 5)
  })
})

describe('a Kafka transaction whose records have expired', () => {
  it('keeps its id and its offsets at a new slave that becomes the master [sweep]', async (t) => {
    const test = await TestSystem.start(t)
    const [master, late] = (await groupOf(t, test, 2)) as [GroupBroker, GroupBroker]
    await master.start(EXPIRING)
    const { producerTransactions: transactions } = brokerOf(master).feature(kafkaState)
    createTopics(brokerOf(master))
    const place = { group: 'g', topic: 'state', queueId: 0 }
    const state = {
      ...NOTHING_OPEN,
      id: 'tx',
      producerId: 1,
      epoch: 0,
      heir: undefined,
      timeoutMs: 1000,
      beganMs: 0,
    }
    send(brokerOf(master), 5, 5)
    await until(() => queueOf(brokerOf(master), 'state').maxOffset === 5)
    const offsets = [{ ...place, offset: 3, metadata: '', sentAt: 0 }]
    await transactions.exclusive('tx', () => transactions.change({ ...state, status: 'committed', offsets }))
    send(brokerOf(master), 1, 1)
    await master.stop()
    await master.start(EXPIRING)
    await expire(brokerOf(master), 6)
    await late.start(EXPIRING)
    await until(
      () =>
        !brokerOf(late).store.damage.sorted.isIncomplete &&
        brokerOf(late).store.confirmedEnd === brokerOf(master).store.log.end,
      {
        withinMs: WAIT_MS_MAX,
      },
    )
    await until(() => brokerOf(late).feature(kafkaState).producerTransactions.all.has('tx'), {
      withinMs: WAIT_MS_MAX,
    })
    await master.stop()
    const { error, out } = await new TestCli(test).run('broker', 'promote', late.address)
    assert.match(out, /is the master now/, error)
    assert.equal(brokerOf(late).feature(kafkaState).producerTransactions.all.get('tx')?.status, 'committed')
    assert.equal(brokerOf(late).feature(kafkaState).kafkaOffsets.committed('g', place)?.offset, 3)
  })
})
