import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { fetchedBatches, fetchOf, partitionsOf } from '../../test-kit/test-fetches.ts'
import { firstCodeOf } from '../../test-kit/test-transactions.ts'
import { Stage } from '../../test-kit/transaction-stage.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { OffsetCommit } from '../groups/offset-commit.ts'
import { OffsetFetch } from '../groups/offset-fetch.ts'
import { Metadata } from '../topics/metadata.ts'
import { Fetch } from './fetch-api.ts'
import { OffsetForLeaderEpoch } from './leader-epochs.ts'
import { ListOffsets, SpecialTimestamp } from './list-offsets-api.ts'

const asked = <Fields>(fields: Fields) => ({
  topics: [{ topic: 'in', name: 'in', partitions: [{ partition: 0, ...fields }] }],
})

async function epochOf({ kafka }: Stage): Promise<number> {
  const { topics } = await kafka.ask(Metadata, { topics: [{ name: 'in' }] })
  return topics[0]?.partitions[0]?.leaderEpoch ?? assert.fail()
}

async function endOf({ kafka }: Stage, leaderEpoch: number): Promise<unknown> {
  const end = (await kafka.ask(OffsetForLeaderEpoch, asked({ leaderEpoch }))).topics[0]?.partitions[0]
  return end?.errorCode || [end?.leaderEpoch, end?.endOffset]
}

async function send({ kafka: { test } }: Stage, count: number): Promise<void> {
  for (let sent = 0; sent < count; sent++) test.put({ topic: 'in' })
  await test.clock.advance(2000)
}

describe('leader epochs', () => {
  it('rise when the disk goes back to a snapshot, and show where the lost records began', async (t) => {
    const stage = await Stage.open(t)
    const [first, snapshot] = [await epochOf(stage), stage.disk.afterProcessKill()]
    await stage.restart('kill')
    const lost = await epochOf(stage)
    await send(stage, 3)
    stage.disk = snapshot
    await stage.start()
    const present = await epochOf(stage)
    await send(stage, 5)
    assert.ok(first < lost && lost < present)
    for (const epoch of [first, lost]) assert.deepEqual(await endOf(stage, epoch), [first, 10])
    assert.deepEqual(await endOf(stage, present), [present, 15])
    assert.deepEqual(await endOf(stage, 0), [0, 15], 'some clients commit 0 for none')

    const { kafka } = stage
    const batches = fetchedBatches(partitionsOf(await kafka.ask(Fetch, fetchOf('in', [0])))[0])
    assert.deepEqual(
      batches.flatMap(({ baseOffset, leaderEpoch }) => [baseOffset, leaderEpoch]),
      [0, first, 10, present],
    )
    const listed = async (timestamp: number) =>
      (await kafka.ask(ListOffsets, asked({ timestamp }))).topics[0]?.partitions[0]?.leaderEpoch
    assert.deepEqual(
      [await listed(SpecialTimestamp.EARLIEST), await listed(SpecialTimestamp.LATEST)],
      [first, present],
    )
    const stale = asked({ currentLeaderEpoch: lost })
    for (const response of [
      await kafka.ask(Fetch, stale),
      await kafka.ask(ListOffsets, stale),
      await kafka.ask(OffsetForLeaderEpoch, stale),
    ])
      assert.equal(firstCodeOf(response), ErrorCode.FENCED_LEADER_EPOCH)
  })

  it('disturb no reader when the same leader raises them for another topic', async (t) => {
    const stage = await Stage.open(t)
    const codeAt = async (currentLeaderEpoch: number) =>
      firstCodeOf(await stage.kafka.ask(Fetch, asked({ currentLeaderEpoch })))
    const before = await epochOf(stage)
    await stage.restart('kill')
    const own = await epochOf(stage)
    stage.kafka.test.broker.history.raiseEpoch(own + 10)
    assert.equal(await epochOf(stage), own + 10)
    assert.deepEqual(
      [await codeAt(before), await codeAt(own), await codeAt(own + 1)],
      [ErrorCode.FENCED_LEADER_EPOCH, ErrorCode.NONE, ErrorCode.FENCED_LEADER_EPOCH],
    )
  })

  it('pass that of a rival master when the clock does, and send its readers back to the promotion', async (t) => {
    const stage = await Stage.open(t)
    const first = await epochOf(stage)
    stage.kafka.test.broker.history.follow('slave')
    await send(stage, 0)
    await stage.restart('kill')
    const promoted = await epochOf(stage)
    assert.equal(await endOf(stage, promoted + 1), ErrorCode.UNKNOWN_LEADER_EPOCH)
    await send(stage, 5)
    assert.equal(await endOf(stage, promoted + 1), ErrorCode.FENCED_LEADER_EPOCH)
    assert.deepEqual(await endOf(stage, promoted + 1), [first, 10])
    assert.deepEqual(await endOf(stage, promoted), [promoted, 15])
  })

  it('are committed with offsets, unless no leader has had them [sweep]', async (t) => {
    const stage = await Stage.open(t)
    const committed = async (leaderEpoch: number) => {
      await stage.kafka.ask(OffsetCommit, { groupId: 'g', ...asked({ offset: 4, leaderEpoch }) })
      await stage.restart('kill')
      return (await stage.kafka.ask(OffsetFetch, { groupId: 'g', topics: null }, 7)).topics[0]?.partitions[0]
        ?.leaderEpoch
    }
    const epoch = await epochOf(stage)
    assert.deepEqual([await committed(epoch), await committed(2 ** 31 - 1)], [epoch, -1])
  })
})
