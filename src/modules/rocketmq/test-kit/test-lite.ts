import assert from 'node:assert/strict'
import { QueuesFixture } from '../../../broker/test-kit/test-queues.ts'
import { decodeMessage } from '../../../protocol/message/message-codec.ts'
import { ORDER_REVIVE_QUEUE_ID } from '../../../protocol/message/pop-handle.ts'
import { LITE_TOPIC_PROPERTY, lightNameOf } from '../../../protocol/model/lite-names.ts'
import { subscriptionGroupConfig } from '../../../protocol/model/subscription-group-config.ts'
import { topicConfig } from '../../../protocol/model/topic-config.ts'
import type { AppendWaiter } from '../../../store/append/pending-appends.ts'
import type { LightPullResult } from '../model/lite/consume/light-pulls.ts'
import type { LiteSubscription } from '../model/lite/lite-subscription.ts'
import type { LiteTopics } from '../model/lite/lite-topics.ts'
import type { HeldMessage } from '../model/pop/pop-acks.ts'
import type { PopResult } from '../model/pop/pop-request.ts'
import { PLAIN_PULL, type PullRequest } from '../model/pull/message-puller.ts'
import { rocketmqModel } from '../model/rocketmq-model.ts'

const peer = {
  id: 1,
  address: '127.0.0.1:1',
  isClosed: false,
  onWaitStart: () => undefined,
  onWaitEnd: () => undefined,
}

export const INVISIBLE_MS = 10_000

/** Its text has a `*` for each earlier delivery. */
type Popped = HeldMessage & { readonly text: string }

/** The parent `chats` and the group `g`. The first letter of a text is its lite topic. */
export class LiteFixture extends QueuesFixture {
  #sentCount = 0

  get lite(): LiteTopics {
    return this.test.broker.feature(rocketmqModel).lite
  }

  /** @param attributes both get them */
  declare(attributes: Readonly<Record<string, string>> = {}): this {
    const { groups, topics } = this.test.broker
    const all = new Map(Object.entries({ 'message.type': 'LITE', 'lite.bind.topic': 'chats', ...attributes }))
    topics.put(topicConfig('chats', { readQueueNums: 3, writeQueueNums: 3, attributes: all }))
    groups.put({ ...subscriptionGroupConfig('g'), attributes: all })
    return this
  }

  /** Uses the queues in rotation, as producers of the remoting protocol do. */
  put(body: string, properties: Readonly<Record<string, string>> = {}, waiter?: AppendWaiter): void {
    const all = { [LITE_TOPIC_PROPERTY]: body.charAt(0), ...properties }
    this.test.put({ topic: 'chats', queueId: this.#sentCount++ % 3, body, properties: all }, waiter)
  }

  async send(...texts: string[]): Promise<void> {
    for (const text of texts) this.put(text)
    await this.pass(1)
  }

  subscribe(
    letters: string,
    given: Partial<LiteSubscription> = {},
    onEvicted?: (name: string) => void,
  ): Promise<void> {
    const change = {
      action: 'PARTIAL_ADD',
      clientId: 'one',
      group: 'g',
      topic: 'chats',
      names: [...letters],
    } as const
    return this.settled(this.lite.subscriptions.change({ ...change, ...given }, onEvicted))
  }

  /** The test must let the time pass. */
  async popping({ clientId = 'one', countMax = 32, waitMs = 0 } = {}): Promise<Popped[]> {
    const { bodies, popTimeMs, queues } = await new Promise<PopResult>((popped, failed) => {
      const request = { group: 'g', topic: 'chats', countMax, invisibleMs: INVISIBLE_MS }
      this.lite.pops.forClient(clientId, request, waitMs, {
        peer,
        permit: undefined,
        popped,
        missed: popped,
        failed,
      })
    })
    return queues.flatMap(({ consumedCounts, queueId, queueOffsets, topic }) =>
      queueOffsets.map((queueOffset) => ({
        ...{ group: 'g', topic, queueId, queueOffset, popTimeMs, reviveQueueId: ORDER_REVIVE_QUEUE_ID },
        text:
          decodeMessage(bodies.shift() ?? assert.fail()).body +
          '*'.repeat(consumedCounts?.get(queueOffset) ?? 0),
      })),
    )
  }

  pop(options?: Parameters<LiteFixture['popping']>[0]): Promise<Popped[]> {
    return this.settled(this.popping(options))
  }

  async ack(messages: readonly HeldMessage[]): Promise<void> {
    for (const message of messages)
      this.test.broker.feature(rocketmqModel).acksOf(message).ack(message, assert.ok)
    await this.stored()
  }

  /** Pops and acknowledges until nothing is left. */
  async drain(clientId = 'one'): Promise<string[]> {
    const popped = await this.pop({ clientId })
    await this.ack(popped)
    return popped.length === 0 ? [] : [...popped.map(({ text }) => text), ...(await this.drain(clientId))]
  }

  /** @param name of an LMQ, or a letter */
  async pull(
    name: string,
    given: Partial<PullRequest> = {},
    waitMs = 0,
  ): Promise<LightPullResult & { texts: string[] }> {
    const request = {
      ...{
        ...PLAIN_PULL,
        connectionId: 1,
        group: '%LMQ%reader',
        hasSubscription: true,
        queueId: 0,
        queueOffset: 0,
      },
      ...{
        topic: name.length > 1 ? name : lightNameOf('chats', name),
        countMax: 32,
        bytesMax: 1e6,
        ...given,
      },
    }
    const result = await this.settled(
      new Promise<LightPullResult>((pulled, failed) =>
        this.lite.pulls.pull(request, waitMs, { peer, permit: undefined, pulled, failed }),
      ),
    )
    return { ...result, texts: result.records?.map((record) => decodeMessage(record).body.toString()) ?? [] }
  }

  /** All messages of a light queue. */
  async texts(name: string, queueOffset = 0): Promise<string[]> {
    const { next, texts } = await this.pull(name, { queueOffset })
    return next === queueOffset ? [] : [...texts, ...(await this.texts(name, next))]
  }

  settled<Result>(work: Promise<Result>): Promise<Result> {
    return this.test.clock.advanceUntilSettled(work, 60_000)
  }
}
