import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { subscriptionGroupConfig } from '../../../../protocol/model/subscription-group-config.ts'
import { kafkaState } from '../../model/kafka-state.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { firstCodeOf } from '../../test-kit/test-transactions.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { OffsetCommit } from './offset-commit.ts'
import { UNUSED_CHECK_MS } from './unused-groups.ts'

const DAY_MS = 86_400_000

async function commit(kafka: TestKafka, groupId: string): Promise<number | undefined> {
  const topics = [{ name: 'T', partitions: [{ partition: 0, offset: 0 }] }]
  return firstCodeOf(await kafka.settled((await kafka.connect()).ask(OffsetCommit, { groupId, topics })))
}

/** Skips time, and returns the groups that the next check leaves. */
async function groupsAfter({ test }: TestKafka, ms = UNUSED_CHECK_MS): Promise<string[]> {
  test.clock.pass(ms)
  await test.clock.advance(10)
  return [...test.broker.feature(kafkaState).kafkaGroups.table.all.keys()]
}

async function withIdle(t: TestContext, groups: readonly string[]): Promise<TestKafka> {
  const kafka = await TestKafka.open(t, { settings: { autoCreatedGroupsMax: groups.length } })
  kafka.test.topic('T')
  if (groups.includes('existing')) kafka.test.broker.groups.put(subscriptionGroupConfig('existing'))
  for (const group of groups) await commit(kafka, group)
  await groupsAfter(kafka)
  await groupsAfter(kafka)
  return kafka
}

describe('an unused group', () => {
  it('expires after seven days, and frees its place', async (t) => {
    const kafka = await withIdle(t, ['a'])
    assert.equal(await commit(kafka, 'b'), ErrorCode.GROUP_ID_NOT_FOUND)
    assert.deepEqual(await groupsAfter(kafka, 7 * DAY_MS - 60_000), ['a'])
    assert.deepEqual(await groupsAfter(kafka), [])
    assert.deepEqual(kafka.test.broker.offsets.topicsOf('a'), [])
    assert.equal(await commit(kafka, 'b'), ErrorCode.NONE)
  })

  it('takes no place within the default limit', async (t) => {
    const kafka = await TestKafka.open(t, {
      settings: { autoCreatedGroupsMax: 1, isGroupLimitDefault: true },
    })
    kafka.test.topic('T')
    for (const group of ['a', 'b']) assert.equal(await commit(kafka, group), ErrorCode.NONE)
    kafka.test.broker.groups.getOrCreate('first')
    assert.throws(() => kafka.test.broker.groups.getOrCreate('second'), /autoCreatedGroupsMax/)
    assert.equal(await commit(kafka, 'c'), ErrorCode.NONE)
  })

  it('stays after any use, after a change by an admin, and with failed messages', async (t) => {
    const kept = ['committed', 'moved', 'changed', 'forbidden', 'dead', 'retried']
    const kafka = await withIdle(t, [...kept, 'idle'])
    const { groups, offsets } = kafka.test.broker
    await groupsAfter(kafka, 6 * DAY_MS)
    await commit(kafka, 'committed')
    offsets.of('moved', 'T').commit(1, 0)
    groups.put(subscriptionGroupConfig('changed', { retryMaxTimes: 1 }))
    groups.setReadable('forbidden', 'T', false)
    kafka.test.topic('%DLQ%dead', 1)
    for (const topic of ['%DLQ%dead', '%RETRY%retried']) await kafka.test.send({ topic })
    assert.deepEqual(await groupsAfter(kafka, 2 * DAY_MS), kept)
  })

  it('that has existed before expires only if the operator asks for it', async (t) => {
    const kafka = await withIdle(t, ['existing'])
    const cases = [
      [false, DAY_MS, 1],
      [true, -1, 1],
      [true, DAY_MS, 0],
    ] as const
    for (const [kafkaExpireExistingGroups, kafkaGroupRetentionMs, count] of cases) {
      Object.assign(kafka.settings, { kafkaExpireExistingGroups, kafkaGroupRetentionMs })
      await groupsAfter(kafka)
      assert.equal((await groupsAfter(kafka, 8 * DAY_MS)).length, count)
    }
  })

  it('does not expire by a step of the clock [sweep]', async (t) => {
    const kafka = await withIdle(t, ['a'])
    kafka.test.clock.setWallMs(kafka.test.clock.nowMs() + 30 * DAY_MS)
    assert.deepEqual(await groupsAfter(kafka, DAY_MS), ['a'])
    assert.deepEqual(await groupsAfter(kafka, DAY_MS), ['a'])
    assert.deepEqual(await groupsAfter(kafka, 6 * DAY_MS), [])
  })

  it('keeps its idle time across a restart, but stays for the first hour', async (t) => {
    const first = await withIdle(t, ['a'])
    await first.close()
    first.test.clock.pass(8 * DAY_MS)
    const kafka = await TestKafka.open(t, { host: first.test.host })
    assert.deepEqual(await groupsAfter(kafka), ['a'])
    assert.deepEqual(await groupsAfter(kafka, 3_600_000), [])
  })
})
