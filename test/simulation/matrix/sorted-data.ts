import assert from 'node:assert/strict'
import type { Client } from '#ternmq/client/index.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import type { Replicas } from './replicas.ts'

/** Their cells have images of their own, in which the first round of RocketMQ's messages is sorted. */
export const SEGMENT_FILES = /\/segment(s|-runs|-manifest)\//

/** Completes the log file with a topic that is then deleted, and lets all replicas sort what they had before. */
export async function sortLog(client: Client, replicas: Replicas, topic: string): Promise<void> {
  const { end } = replicas.leader.store.log
  await client.admin.createTopic({ topic, queueCount: 1 })
  const producer = client.producer()
  for (let count = 0; count < 24; count++) await producer.send({ topic, body: 'j'.repeat(3000) })
  const deletion = { code: RequestCode.DELETE_TOPIC_IN_BROKER, extFields: { topic } }
  await client.admin.ask(`${replicas.leading?.address}:10911`, deletion)
  const stores = replicas.machines.map(({ system }) => system?.broker?.store ?? assert.fail())
  while (stores.some(({ log }) => log.minOffset < end)) {
    await replicas.pause(500)
    for (const store of stores) await store.deleteExpired()
  }
}
