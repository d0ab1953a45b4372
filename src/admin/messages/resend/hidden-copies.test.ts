import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { VirtualClock } from '../../../base/host/simulated/virtual-clock.ts'
import { ClientError } from '../../../client/client-error.ts'
import { unsearchedRemark } from '../../../protocol/body/unsearched.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../protocol/frame/response-code.ts'
import { decodeMessage, encodeMessage } from '../../../protocol/message/message-codec.ts'
import type { Fields } from '../../cluster/cluster.ts'
import { Failover } from '../../cluster/failover.ts'
import type { VerbContext } from '../../verb.ts'
import { rescue } from './backlog-rescue.ts'
import { readDeadLetters } from './redrive.ts'
import { findWithSameId } from './resend.ts'

const HOST = { ip: '10.0.0.1', port: 1 }
const END = 3

function recordOf(topic: string, queueOffset: number): Buffer {
  return encodeMessage({
    ...{ topic, queueId: 0, queueOffset, commitLogOffset: queueOffset, sysFlag: 0, flag: 0 },
    ...{ bornTimestamp: 0, bornHost: HOST, storeTimestamp: 0, storeHost: HOST, reconsumeTimes: 0 },
    ...{ preparedTransactionOffset: 0, body: Buffer.from('x'), propertiesBytes: Buffer.alloc(0) },
  })
}

/** A queue of `END` messages, of which its broker shows only some to tools, and `own` to the group. */
function siteOf(topic: string, shown: readonly number[], own = shown) {
  const seen = { committed: 0, groupPulls: 0, isRefused: false }
  const broker = async (_: string, code: number, fields: Fields) => {
    if (code === RequestCode.UPDATE_CONSUMER_OFFSET) seen.committed = Number(fields.commitOffset)
    if (code === RequestCode.TERN_LIST_KAFKA_TRANSACTIONS)
      throw new ClientError('notSupported', '', { responseCode: ResponseCode.REQUEST_CODE_NOT_SUPPORTED })
    const visible = fields.consumerGroup === 'g' ? own : shown
    const offsets =
      code === RequestCode.PULL_MESSAGE ? visible.filter((at) => at >= Number(fields.queueOffset)) : []
    if (code === RequestCode.PULL_MESSAGE && fields.consumerGroup === 'g') seen.groupPulls++
    const body = Buffer.concat(offsets.map((at) => recordOf(topic, at)))
    return { code: 0, body, extFields: { nextBeginOffset: String(END) } }
  }
  const warnings: string[] = []
  const queues = async () => [{ topic, brokerName: 'a', queueId: 0 }]
  const brokers = async () => [{ brokerName: 'a', address: '10.0.0.1:1' }]
  const admin = {
    queues,
    minOffset: async () => 0,
    maxOffset: async () => END,
    committedOffset: async () => seen.committed,
  }
  const cluster = {
    broker,
    client: { admin },
    readableBrokers: async () => [],
    mastersOf: brokers,
    readableBrokersOf: brokers,
    brokerNames: async () => () => 'a',
    physicalQueues: queues,
    topicConfig: async () => ({ readQueueNums: 1, writeQueueNums: 1 }),
  }
  const { signal } = new AbortController()
  const context: VerbContext = Object.create({
    cluster,
    signal,
    clock: new VirtualClock(0),
    progress() {},
    warn: (text: string) => warnings.push(text),
  })
  return { context, seen, warnings }
}

function rescueAt(context: VerbContext, topic: string) {
  const partitioning = Object.create({ indexOf: async () => 0 })
  const order = { group: 'g', into: 'new', queueCount: 1, rate: undefined, isForced: false }
  return rescue(context, { ...order, topic, partitioning })
}

async function rescued(topic: string, shown: readonly number[]) {
  const { context, seen } = siteOf(topic, shown)
  try {
    await rescueAt(context, topic)
  } catch (error) {
    assert.match(String(error), /cannot be read/)
    seen.isRefused = true
  }
  return seen
}

describe('a rescue', () => {
  for (const [topic, groupPulls] of Object.entries({ '%RETRY%g': 2, '%DLQ%other': 1 }))
    it(`moves ${topic} up to the first hidden copy, and then fails`, async () => {
      assert.deepEqual(await rescued(topic, [0, 1, 2]), { committed: 3, groupPulls, isRefused: false })
      assert.deepEqual(await rescued(topic, [0, 2]), { committed: 1, groupPulls, isRefused: true })
      assert.deepEqual(await rescued(topic, [0, 1]), { committed: 2, groupPulls, isRefused: true })
      assert.deepEqual(await rescued(topic, [1, 2]), { committed: 0, groupPulls: 0, isRefused: true })
    })

  it('moves only the retries that the group would get, and passes the others', async () => {
    for (const own of [[1], [0, 2], []]) {
      const { context, seen } = siteOf('%RETRY%g_orders', [0, 1, 2], own)
      const { rows } = await rescueAt(context, '%RETRY%g_orders')
      assert.deepEqual([rows[0]?.moved, seen.committed], [own.length, END])
    }
  })

  it('passes the gaps of an ordinary topic', async () => {
    assert.deepEqual(await rescued('orders', [0, 2]), { committed: 3, groupPulls: 1, isRefused: false })
  })
})

describe('a redrive', () => {
  it('warns of hidden dead letters, and commits nothing', async () => {
    const choice = { group: 'g', fromMs: undefined, toMs: undefined, key: undefined, id: undefined, max: END }
    for (const shown of [[0, 1, 2], [0, 2], [0], []]) {
      const { context, seen, warnings } = siteOf('%DLQ%g', shown)
      for await (const { messages } of readDeadLetters(context, choice, new Failover(context), () => 0))
        assert.equal(messages.length, shown.length)
      assert.deepEqual([warnings.length, seen.committed], [Number(shown.length < END), 0])
    }
  })
})

describe('the search for a copy in a bucket', () => {
  it('continues where the budget has ended, and fails if it cannot', async () => {
    const body = recordOf('t', 0)
    const search = (untilMs: number) => {
      const { cluster } = siteOf('t', []).context
      const broker: typeof cluster.broker = async (address, code, fields) => {
        if (Number(fields?.endTimestamp) > 5)
          throw new ClientError('notFound', unsearchedRemark(untilMs, 'budget'))
        return { ...(await cluster.broker(address, code, fields)), body }
      }
      return findWithSameId({ broker }, decodeMessage(body, 0), { address: '', topic: 't' })
    }
    assert.equal((await search(5)).length, 1)
    await assert.rejects(search(6), { message: /unknown whether t has a copy/, retriable: false })
  })
})
