import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { RealDisk } from '#ternmq/base/host/real/real-disk.ts'
import { rocketmqModel } from '#ternmq/modules/rocketmq/model/rocketmq-model.ts'
import { storedMessages } from '#ternmq/testing/stored-messages.ts'
import { until } from '../harness/eventually.ts'
import { RaftGroup } from '../harness/raft-group.ts'
import { copyFolder } from '../harness/raft-member.ts'
import { testFolder } from '../harness/test-end.ts'
import { bodyText, type Ledger } from '../store-format/ledger.ts'
import { ROOT } from '../store-format/released-program.ts'
import { unpackStore } from '../store-format/store-archive.ts'
import { RaftTool } from './raft-tool.ts'

const ALONE = { enableDLegerCommitLog: 'false', dLegerPeers: '', dLegerSelfId: '' }

describe('the store of a single broker', () => {
  it('becomes the first member of a Raft group, and is then refused without the group', async (t) => {
    const group = await RaftGroup.create(t)
    const [tool, single] = [new RaftTool(t), group.member(2)]
    await single.start(ALONE)
    await group.topic()
    for (const body of ['a', 'b']) await tool.send(single, body)
    await tool.commit(single, 'g', 1)
    await single.crash()
    await group.startAll()
    await single.stop()
    const next = await group.settled()
    assert.equal(await tool.send(next, 'c'), 2)
    assert.equal(next.broker?.offsets.find('g', 'orders')?.get(0), 1)
    await assert.rejects(single.start(ALONE), /is the store of a member of a Raft group/)
    await assert.rejects(
      single.start({ dLegerSelfId: 'n1' }),
      /dLegerSelfId is n1, but this store is that of n2/,
    )
    await group.startAll()
    await group.expectTexts(['a', 'b', 'c'])
  })

  it('keeps its messages, and stays outside, if the group exists already [sweep]', async (t) => {
    const group = await RaftGroup.create(t, 1)
    const late = await group.prepare(1)
    await late.start(ALONE)
    await group.topic()
    await new RaftTool(t).send(late, 'own')
    await late.stop()
    await group.member(0).start()
    await group.settled()
    await late.start()
    await until(() =>
      /its store has messages, but the group exists already/.test(
        late.system?.refusal ?? late.status?.self.problem ?? '',
      ),
    )
    assert.deepEqual(late.texts(), ['own'])
    assert.equal(group.status?.voterCount, 1)
  })
})

describe('a store of format 1', () => {
  const folder = new URL('test/fixtures/store-format-1/', import.meta.resolve('ternmq/package.json'))
  const ledger: Ledger = JSON.parse(readFileSync(new URL('ledger.json', folder), 'utf8'))

  for (const archive of ['killed', 'stopped'])
    it(`becomes a Raft group with its messages, offsets and pending deliveries (${archive}) [sweep]`, async (t) => {
      const group = await RaftGroup.create(t, 3, {
        ...ledger.settings,
        brokerName: 'broker-a',
        haSecret: 'of the cluster',
      })
      const dir = `${testFolder(t)}/store`
      unpackStore(readFileSync(new URL(`${archive}.tar.gz`, folder)), dir)
      copyFolder(new RealDisk(), dir, group.member(0).disk)
      // what waits becomes due at the members that have copied it
      RaftGroup.separateClocks(t)
      const dueMs = ledger.writtenMs + 3 * 3_600_000
      for (const member of group.members)
        member.aheadMs = (member.name === 'n0' ? ledger.writtenMs : dueMs) - Date.now()
      await group.startAll()
      const leader = await group.crashLeader()
      const broker = leader.broker ?? assert.fail()
      for (const topic of new Set(ledger.messages.map((message) => message.topic))) {
        const expected = ledger.messages.filter((message) => message.topic === topic)
        const found = storedMessages(broker, topic).slice(0, expected.length)
        assert.deepEqual(
          found
            .map(({ body, messageId, queue, queueOffset }) =>
              [queue.queueId, queueOffset, messageId, bodyText(body)].join(),
            )
            .sort(),
          expected
            .map(({ body, messageId, queueId, queueOffset }) =>
              [queueId, queueOffset, messageId, body].join(),
            )
            .sort(),
        )
      }
      const { admin } = await group.test.client(ROOT)
      for (const { group: name, offset, queueId, topic } of ledger.offsets)
        assert.equal(
          await admin.committedOffset(name, { topic, queueId, brokerName: 'broker-a' }),
          offset,
          `${name} ${topic}`,
        )
      const due = <Each extends { dueMs: number }>(all: readonly Each[]): Each[] =>
        all.filter((each) => each.dueMs <= dueMs)
      const reminders = due(ledger.delayed).map(({ body }) => body)
      const timesPopped = due(ledger.popped).reduce((sum, { reconsumeTimes = 0 }) => sum + reconsumeTimes, 0)
      const expected = [reminders.length, ledger.retries.length, timesPopped]
      const counts = (): number[] =>
        ['reminders', '%RETRY%billing', '%RETRY%workers_jobs'].map((topic) => leader.texts(topic).length)
      await until(() => counts().every((count, index) => count >= (expected[index] ?? 0)))
      assert.deepEqual(counts(), expected)
      assert.deepEqual(
        storedMessages(broker, 'reminders')
          .map(({ body }) => bodyText(body))
          .sort(),
        reminders.sort(),
      )
      assert.equal(
        broker.feature(rocketmqModel).transactions.count,
        ledger.transactions.filter(({ state }) => state !== 'parked').length,
      )
    })
})
