import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runToEnd } from '../../../../base/steps.ts'
import { ConsumeProgress } from '../../../rocketmq/model/admin/consume-progress.ts'
import { OffsetReset } from '../../../rocketmq/model/admin/offset-reset.ts'
import { firstCodeOf } from '../../test-kit/test-transactions.ts'
import { commit, fill, Stage, squeeze } from '../../test-kit/transaction-stage.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { JoinGroup, LeaveGroup } from '../groups/member-calls.ts'
import { OffsetCommit, OffsetDelete } from '../groups/offset-commit.ts'
import { UNUSED_CHECK_MS } from '../groups/unused-groups.ts'

const { NONE } = ErrorCode

function requestOf(offset = 0, groupId = 'g') {
  return { groupId, topics: [{ name: 'in', partitions: [{ partition: 0, offset }] }] }
}

async function plainCommit({ kafka }: Stage, offset: number, groupId = 'g') {
  assert.equal(firstCodeOf(await kafka.ask(OffsetCommit, requestOf(offset, groupId))), NONE)
}

async function reset({ kafka }: Stage, offset: number) {
  const request = { group: 'g', topic: 'in', timestampMs: 0, isForced: true, queueId: 0, offset }
  const resets = new OffsetReset(kafka.test.broker)
  runToEnd(resets.applying(request, await resets.plan(request)))
}

async function copy(stage: Stage, offset: number) {
  await plainCommit(stage, offset, 'other')
  runToEnd(new ConsumeProgress(stage.kafka.test.broker).cloning('other', 'g', 'in', true))
}

/** The group was reset from 1 to 2, and a transaction has the offset 3. */
const EVENTS: [string, number, (stage: Stage) => unknown][] = [
  ['a plain commit', 5, (stage) => plainCommit(stage, 5)],
  ['a plain commit of the present offset', 2, (stage) => plainCommit(stage, 2)],
  ['a commit of another group', 3, (stage) => plainCommit(stage, 5, 'other')],
  ['a reset', 0, (stage) => reset(stage, 0)],
  ['an undo', 1, ({ kafka }) => runToEnd(new OffsetReset(kafka.test.broker).undoing(1))],
  ['a copy', 7, (stage) => copy(stage, 7)],
  ['the deletion of the offset', -1, ({ kafka }) => kafka.ask(OffsetDelete, requestOf())],
  ['the deletion of the group', -1, ({ kafka }) => kafka.test.broker.deletions.deleteGroup('g', true)],
]

for (const isKilled of [false, true])
  describe(`the offset of a group after a transaction${isKilled ? ', with kills between the steps,' : ''}`, () => {
    const pause = async (stage: Stage) => {
      if (!isKilled) return
      await stage.kafka.test.clock.settle()
      await stage.restart('kill')
    }

    for (const [event, offset, happen] of EVENTS)
      it(`is ${offset} if ${event} came before its end`, async (t) => {
        const stage = await Stage.open(t)
        const producer = await stage.producer()
        await plainCommit(stage, 1)
        await reset(stage, 2)
        await fill(producer, 'a', 3)
        await pause(stage)
        await happen(stage)
        await pause(stage)
        assert.equal(await producer.end(true), NONE)
        await pause(stage)
        await stage.expect(['a'], offset)
        await commit(producer, 'b', 4)
        await stage.expect(['a', 'b'], 4)
      })

    for (const [event, isFirst, isCommit] of [
      ['commits first', true, true],
      ['commits last', false, true],
      ['aborts first', true, false],
      ['aborts last', false, false],
    ] as const)
      it(`is the last one sent and committed, if a later transaction ${event}`, async (t) => {
        const stage = await Stage.open(t)
        const [later, earlier] = [await stage.producer('later'), await stage.producer('earlier')]
        await fill(earlier, 'a', 6)
        await fill(later, 'b', 3)
        // its state is now the newer record
        assert.equal(await earlier.addGroup('other'), NONE)
        for (const producer of isFirst ? [later, earlier] : [earlier, later]) {
          await pause(stage)
          assert.equal(await producer.end(isCommit || producer === earlier), NONE)
        }
        await pause(stage)
        await stage.expect(isCommit ? ['a', 'b'] : ['a'], isCommit ? 3 : 6)
      })

    it('is its own, if it has sent it again after a plain commit', async (t) => {
      const stage = await Stage.open(t)
      const producer = await stage.producer()
      await fill(producer, 'a', 3)
      await plainCommit(stage, 5)
      assert.equal(await producer.commitOffset('g', 'in', 3), NONE)
      await pause(stage)
      assert.equal(await producer.end(true), NONE)
      await stage.expect(['a'], 3)
    })
  })

describe('a start after a crash', () => {
  for (const [event, offset, happen] of EVENTS)
    it(`keeps the offset ${offset} if ${event} came after a transaction`, async (t) => {
      const stage = await Stage.open(t)
      await plainCommit(stage, 1)
      await reset(stage, 2)
      // the same offset before and after the transaction looks like a lost commit
      await plainCommit(stage, offset)
      await commit(await stage.producer(), 'a', 3)
      await happen(stage)
      await stage.kafka.test.clock.settle()
      await stage.restart('kill')
      await stage.expect(['a'], offset)
    })

  it('gives a new topic no offset of the deleted one with its name', async (t) => {
    const stage = await Stage.open(t)
    await commit(await stage.producer(), 'a', 3)
    stage.kafka.test.broker.deletions.deleteTopic('in')
    stage.kafka.test.topic('in', 1)
    await stage.kafka.test.clock.advance(5)
    await stage.restart('kill')
    await stage.expect(['a'], -1)
  })

  it('keeps a rewind that came after a lost commit', async (t) => {
    const stage = await Stage.open(t)
    const producer = await stage.producer()
    await commit(producer, 'a', 3)
    stage.sync('/store/commitlog')
    await commit(producer, 'b', 5)
    await plainCommit(stage, 1)
    stage.sync('/store/ternmq/journal')
    await stage.restart('lost')
    await stage.expect(['a'], 1)
  })
})

describe('a pending offset', () => {
  it('is cancelled on a full disk too', async (t) => {
    const stage = await Stage.open(t)
    const producer = await stage.producer()
    await fill(producer, 'a', 3)
    await squeeze(stage.kafka.test, 300_000)
    await plainCommit(stage, 5)
    assert.equal(await producer.end(true), NONE)
    await stage.expect(['a'], 5)
  })

  it('keeps a group without members and offsets from expiring', async (t) => {
    const stage = await Stage.open(t)
    const { kafka } = stage
    const protocols = [{ name: 'range', metadata: Buffer.alloc(0) }]
    const join = { groupId: 'g', sessionTimeoutMs: 30_000, protocolType: 'other', protocols }
    const { memberId } = await kafka.ask(JoinGroup, join, 2)
    await kafka.ask(LeaveGroup, { groupId: 'g', memberId }, 1)
    await kafka.test.clock.advance(UNUSED_CHECK_MS - 20_000)
    const producer = await stage.producer()
    await fill(producer, 'a', 3)
    await kafka.test.clock.advance(40_000)
    assert.equal(await producer.end(true), NONE)
    await stage.expect(['a'], 3)
  })
})
