import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Peer } from '../../../base/peer.ts'
import type { Broker } from '../../../broker/broker.ts'
import { encodeHeartbeatData } from '../../../protocol/body/heartbeat-data.ts'
import { decodeLockedQueues, encodeLockBatch } from '../../../protocol/body/lock-batch.ts'
import { type HandlersByCode, Request, type Response } from '../../../protocol/frame/request.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import { tagSubscription } from '../../../protocol/model/subscription-data.ts'
import {
  encodeSubscriptionGroupList,
  subscriptionGroupConfig,
} from '../../../protocol/model/subscription-group-config.ts'
import { parseTagExpression } from '../../../protocol/model/tag-expression.ts'
import { encodeTopicConfigList, topicConfig } from '../../../protocol/model/topic-config.ts'
import { ModuleFixture } from '../../test-kit/module-fixture.ts'
import { rocketmqModel } from '../model/rocketmq-model.ts'
import { groupHandlers } from './admin/groups.ts'
import { consumeProgressHandlers } from './admin/progress-requests.ts'
import { topicHandlers } from './admin/topics.ts'
import { ClientChannels } from './clients/client-channels.ts'
import { clientHandlers } from './clients/clients.ts'
import { lockHandlers } from './consume/locks.ts'
import { NewGroupStartOffsets } from './consume/new-group-start-offsets.ts'
import { PendingEndOffsets } from './consume/pending-end-offsets.ts'
import { anySenders, bodyOf } from './test-kit/test-request.ts'

const names = (length: number): string[] => Array.from({ length }, (_, index) => `n${index}`)

/** Calls the handlers of a broker. */
class Asker {
  readonly test = ModuleFixture.open()
  readonly broker: Broker = this.test.broker
  /** Number of times that the connection was held back. */
  heldCount = 0
  readonly #handlers: HandlersByCode

  constructor() {
    const { broker } = this
    const channels = new ClientChannels(new Map())
    this.#handlers = {
      ...topicHandlers(broker, anySenders(broker)),
      ...groupHandlers(broker, anySenders(broker)),
      ...lockHandlers(broker),
      ...consumeProgressHandlers(broker, channels, anySenders(broker)),
      ...clientHandlers(
        broker,
        channels,
        new NewGroupStartOffsets(broker, new PendingEndOffsets(broker.host.clock)),
        anySenders(broker),
      ),
    }
  }

  begin(
    code: number,
    body: Buffer,
    extFields: Record<string, string> = {},
  ): Response | Promise<Response> | undefined {
    const peer: Peer = {
      id: 9,
      address: '127.0.0.1:50000',
      exclusive: (work) => {
        this.heldCount++
        return work
      },
    }
    const header = { code, language: 0, version: 479, opaque: 1, flag: 0, remark: undefined }
    return this.#handlers[code]?.(new Request({ ...header, extFields, body }, peer))
  }

  async result(response: ReturnType<Asker['begin']>): Promise<Response> {
    assert.ok(response instanceof Promise, 'the request has ended in one turn')
    return this.test.clock.advanceUntilSettled(response, 60_000)
  }

  /** Calls back in the first turn in which the condition holds. */
  when(isDue: () => boolean, callback: () => void): void {
    this.test.clock.endOfTurn(() => (isDue() ? callback() : this.when(isDue, callback)))
  }
}

async function withAsker(run: (asker: Asker) => Promise<void>): Promise<void> {
  const asker = new Asker()
  try {
    await run(asker)
  } finally {
    await asker.test.clock.advanceUntilSettled(asker.test.close(), 60_000)
  }
}

function heartbeatOf(topics: readonly string[]): Buffer {
  const subscriptionDataSet = topics.map((topic) => tagSubscription(topic, parseTagExpression('*'), 1n))
  const consumer = {
    groupName: 'g',
    consumeType: 'CONSUME_PASSIVELY',
    messageModel: 'CLUSTERING',
    consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET',
    unitMode: false,
    subscriptionDataSet,
  } as const
  const rest = { producerGroups: ['p'], heartbeatFingerprint: 0, withoutSub: false }
  return encodeHeartbeatData({ clientID: 'c', consumers: [consumer], ...rest })
}

const topicList = (list: readonly string[]): Buffer =>
  encodeTopicConfigList(list.map((name) => topicConfig(name)))

describe('requests with thousands of entries', () => {
  it('handles a small heartbeat at once, and a large one over several turns', () =>
    withAsker(async (asker) => {
      assert.ok(!(asker.begin(RequestCode.HEART_BEAT, heartbeatOf(['a', 'b'])) instanceof Promise))
      assert.equal(asker.heldCount, 0)
      await asker.result(asker.begin(RequestCode.HEART_BEAT, heartbeatOf(names(2000))))
      assert.deepEqual(
        [...(asker.broker.clients.consumerGroup('g')?.subscriptions.keys() ?? [])],
        names(2000),
      )
      assert.deepEqual([asker.heldCount, asker.broker.clients.producerGroupNames], [1, ['p']])
    }))

  it('changes no topic and no group if the last of a long list is invalid', () =>
    withAsker(async (asker) => {
      const { groups, topics } = asker.broker
      const list = [...names(4500), 'not valid']
      const bodies = [
        [RequestCode.UPDATE_AND_CREATE_TOPIC_LIST, topicList(list)],
        [
          RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST,
          encodeSubscriptionGroupList(list.slice(-900).map((name) => subscriptionGroupConfig(name))),
        ],
      ] as const
      const counts = [topics.count, groups.count]
      for (const [code, body] of bodies)
        await assert.rejects(
          async () => asker.test.clock.advanceUntilSettled(Promise.resolve(asker.begin(code, body)), 60_000),
          { kind: 'invalidParameter' },
        )
      assert.deepEqual([topics.count, groups.count], counts)
    }))

  it('locks no more queues of a topic that is deleted meanwhile [sweep]', () =>
    withAsker(async (asker) => {
      const { broker } = asker
      broker.topics.put(topicConfig('w', { readQueueNums: 20_000 }))
      const queues = names(20_000).map((_, queueId) => ({ topic: 'w', brokerName: 'b', queueId }))
      const body = encodeLockBatch({ consumerGroup: 'g', clientId: 'c', onlyThisBroker: false, queues })
      const response = asker.begin(RequestCode.LOCK_BATCH_MQ, body)
      asker.when(
        () => broker.feature(rocketmqModel).locks.has('g'),
        () => broker.deletions.deleteTopic('w'),
      )
      const locked = decodeLockedQueues(bodyOf(await asker.result(response)))
      assert.ok(locked.length > 0 && locked.length < queues.length)
      assert.deepEqual(locked, queues.slice(0, locked.length))
    }))

  it('leaves no offsets of a topic that is deleted during a reset [sweep]', () =>
    withAsker(async (asker) => {
      const { broker } = asker
      broker.topics.put(topicConfig('w', { readQueueNums: 20_000 }))
      broker.groups.getOrCreate('g')
      const fields = { topic: 'w', group: 'g', timestamp: '-1', isForce: 'true' }
      const response = asker.begin(RequestCode.INVOKE_BROKER_TO_RESET_OFFSET, Buffer.alloc(0), fields)
      const before = broker.offsets.onChange
      broker.offsets.onChange = () => {
        broker.offsets.onChange = before
        asker.test.clock.endOfTurn(() => broker.deletions.deleteTopic('w'))
      }
      await assert.rejects(asker.result(response), { kind: 'topicNotExist' })
      assert.equal(broker.offsets.find('g', 'w'), undefined)
    }))
})
