import { mapConcurrently, splitIntoRequests } from '#ternmq/admin/cluster/many-requests.ts'
import type { Admin, Producer } from '#ternmq/client/index.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import {
  encodeSubscriptionGroupList,
  subscriptionGroupConfig,
} from '#ternmq/protocol/model/subscription-group-config.ts'
import { encodeTopicConfigList, topicConfig } from '#ternmq/protocol/model/topic-config.ts'
import type { Shop } from './shop.ts'

const KINDS = ['stock', 'prices', 'reviews', 'returns', 'invoices']

/** From `seller-0000-stock` to `seller-1999-invoices`. */
const TOPICS = Array.from({ length: 2000 }, (_, seller) =>
  KINDS.map((kind) => `seller-${String(seller).padStart(4, '0')}-${kind}`),
).flat()

/** 2,000 topics get messages. Each fourth of them has a group. */
const USED_TOPICS = TOPICS.filter((_, index) => index % 5 === Math.floor(index / 5) % 5)
const READ_TOPICS = USED_TOPICS.filter((_, index) => index % 4 === 0)

const QUEUE_COUNTS: Readonly<Record<string, number>> = { 'broker-a': 3, 'broker-b': 2 }

const groupOf = (topic: string): string => `${topic}-sync`

/** Adds 10,000 topics with 5 queues each, and 500 groups. Each tenth group has a small lag. */
export async function addManyTopics(shop: Shop): Promise<void> {
  const client = await shop.connect('sellers-1')
  const { admin } = client
  const { brokerAddrTable } = await admin.clusterInfo()
  const masters = new Map(
    [...brokerAddrTable].map(([name, { brokerAddrs }]) => [name, brokerAddrs.get(0) ?? '']),
  )
  await Promise.all([...masters].map(([name, address]) => create(admin, address, QUEUE_COUNTS[name] ?? 1)))
  await shop.until(async () => {
    const [found] = await Promise.allSettled([admin.queues(TOPICS.at(-1) ?? '')])
    return found.status === 'fulfilled' && found.value.length === 5
  })

  const producer = client.producer({ group: 'sellers', timeoutMs: 30_000 })
  await mapConcurrently([...USED_TOPICS.entries()], ([index, topic]) => send(producer, topic, index))
  await mapConcurrently([...READ_TOPICS.entries()], async ([index, topic]) => {
    for (const queue of await admin.queues(topic)) {
      const offset = index % 10 === 0 ? 0 : await admin.maxOffset(queue)
      const extFields = {
        consumerGroup: groupOf(topic),
        topic,
        queueId: String(queue.queueId),
        commitOffset: String(offset),
      }
      await admin.ask(masters.get(queue.brokerName) ?? '', {
        code: RequestCode.UPDATE_CONSUMER_OFFSET,
        extFields,
      })
    }
  })
  // it would keep all these routes up to date
  await client.close()
}

async function create(admin: Admin, address: string, queueCount: number): Promise<void> {
  const topics = TOPICS.map((topic) =>
    topicConfig(topic, { readQueueNums: queueCount, writeQueueNums: queueCount }),
  )
  for (const part of splitIntoRequests(topics, encodeTopicConfigList))
    await admin.ask(address, {
      code: RequestCode.UPDATE_AND_CREATE_TOPIC_LIST,
      body: encodeTopicConfigList(part),
    })
  const body = encodeSubscriptionGroupList(
    READ_TOPICS.map((topic) => subscriptionGroupConfig(groupOf(topic))),
  )
  await admin.ask(address, { code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST, body })
}

async function send(producer: Producer, topic: string, index: number): Promise<void> {
  const messages = Array.from({ length: 1 + (index % 23) }, (_, number) => ({
    topic,
    tag: 'changed',
    body: JSON.stringify({ sku: `SKU-${index}-${number}`, version: number }),
  }))
  await producer.sendBatch(messages, { queueIndex: index })
}
