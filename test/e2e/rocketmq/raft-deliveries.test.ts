import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Message, ReceivedMessage, TransactionOutcome } from '#ternmq/client/index.ts'
import { rocketmqModel } from '#ternmq/modules/rocketmq/model/rocketmq-model.ts'
import { until } from '../../harness/eventually.ts'
import { RaftGroup } from '../../harness/raft-group.ts'

const topic = 'orders'

describe('across changes of its leader, a Raft group', () => {
  const kinds = {
    'delay levels': { soon: { delayLevel: 1 }, late: { delayLevel: 2 } },
    timers: { soon: { deliverAtMs: 300 }, late: { deliverAtMs: 1_800_000 } },
  }
  for (const [kind, { late, soon }] of Object.entries(kinds))
    it(`delivers each message once: ${kind} [sweep]`, async (t) => {
      const group = await RaftGroup.startSkewed(t, { messageDelayLevel: '1s 30m' })
      await group.topic()
      const send = async (body: string, delay: Partial<Message>): Promise<void> => {
        const nowMs = Date.now() + (group.leader?.aheadMs ?? 0)
        const due = delay.deliverAtMs && { deliverAtMs: nowMs + delay.deliverAtMs }
        await (await group.test.client()).producer().send({ topic, body, ...delay, ...due })
      }
      const delivered = (body: string): Promise<void> =>
        until(() => group.leader?.texts().includes(body) === true)
      await send('pending', late)
      await send('delivered', soon)
      await delivered('delivered')
      await group.expectTexts(['delivered'])
      await group.crashLeader()
      await delivered('pending')
      await group.transfer(group.follower)
      await group.settled()
      await send('last', soon)
      await delivered('last')
      await group.startAll()
      await group.expectTexts(['delivered', 'pending', 'last'])
    })

  it('checks only open transactions, and delivers each committed one once [sweep]', async (t) => {
    const group = await RaftGroup.startSkewed(t, {
      transactionTimeOut: '600000',
      transactionCheckInterval: '100',
    })
    await group.topic()
    const asked = new Set<string>()
    const check = ({ text }: ReceivedMessage): TransactionOutcome => {
      asked.add(text)
      return text === 'never' ? 'rollback' : 'commit'
    }
    // it stays connected to n2, and sends no heartbeat for a new leader
    const producer = (await group.clientVia(group.member(2))).transactionProducer({ group: 'shop', check })
    await producer.send({ topic, body: 'now' }, () => 'commit')
    await producer.send({ topic, body: 'no' }, () => 'rollback')
    for (const body of ['later', 'never']) await producer.send({ topic, body }, () => 'unknown')
    await until(() => group.leader?.broker?.feature(rocketmqModel).transactions.count === 2)
    await group.expectTexts(['now'])
    const next = await group.crashLeader()
    await until(() => next.broker?.feature(rocketmqModel).transactions.count === 0)
    await group.settled()
    await group.transfer(group.follower)
    assert.equal(group.leader?.broker?.feature(rocketmqModel).transactions.count, 0)
    await group.expectTexts(['now', 'later'])
    assert.deepEqual([...asked].sort(), ['later', 'never'])
  })

  it('returns popped messages again unless they were acknowledged [sweep]', async (t) => {
    const group = await RaftGroup.startSkewed(t)
    const client = await group.topic()
    const producer = client.producer()
    for (const body of ['acknowledged', 'open']) await producer.send({ topic, body })
    const options = { group: 'g', topic, invisibleMs: 600_000 }
    const first = client.pop(options)
    const popped = await first.pull({ waitMs: 0 })
    assert.equal(popped.length, 2)
    await producer.send({ topic, body: 'new' })
    await first.ack(popped[0] as ReceivedMessage)
    await group.crashLeader()
    const second = (await group.test.client()).pop(options)
    const seen: string[] = []
    await until(async () => {
      for (const message of await second.pull({ waitMs: 0 })) {
        seen.push(`${message.text} ${message.reconsumeTimes}`)
        await second.ack(message)
      }
      return seen.length >= 2
    })
    assert.deepEqual(seen.sort(), ['new 0', 'open 1'])
    const last = group.member(0)
    last.aheadMs = 7_200_000
    await group.startAll()
    await group.transfer(last)
    await group.settled()
    assert.deepEqual(await second.pull({ waitMs: 500 }), [])
    await group.expectTexts(['open'], '%RETRY%g_orders')
  })

  it('stores messages with the same deduplication key once [sweep]', async (t) => {
    const group = await RaftGroup.start(t, 3, { dedupWindowMs: '600000' })
    await group.topic()
    const send = async (key: string): Promise<number | undefined> => {
      const producer = (await group.test.client()).producer()
      return (await producer.send({ topic, body: key, properties: { TERN_DEDUP_KEY: key } })).queueOffset
    }
    const first = await group.settled()
    assert.deepEqual([await send('a'), await send('b')], [0, 1])
    await group.crashLeader()
    assert.deepEqual([await send('b'), await send('c')], [1, 2])
    await group.startAll()
    await group.transfer(first)
    await group.settled()
    assert.deepEqual([await send('c'), await send('a')], [2, 0])
    await group.expectTexts(['a', 'b', 'c'])
  })
})
