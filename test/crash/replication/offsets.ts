import assert, { AssertionError } from 'node:assert/strict'
import { eventually, until } from '../../harness/eventually.ts'
import { retryRequest } from '../retry-request.ts'
import type { Cluster } from './cluster.ts'
import { type Commit, GROUP } from './group-reader.ts'

/** How long a master may take to get the offsets that the group has committed at its slave. */
const TAKEN_MS_MAX = 15_000
const POLL_MS = 50

/**
 * Waits until the master has these committed offsets, while the group commits nothing.
 * @throws Error if one stays lower, or if it is after the last message of its queue
 */
export async function assertCommitted(cluster: Cluster, expected: readonly Commit[]): Promise<void> {
  const deadlineMs = performance.now() + TAKEN_MS_MAX
  const { client } = cluster
  for (const { offset, queue } of expected) {
    await untilMasterKnown(cluster, queue.topic)
    const check = async (): Promise<void> => {
      const committed = (await retryRequest(() => client.admin.committedOffset(GROUP, queue))) ?? 0
      const end = await retryRequest(() => client.admin.maxOffset(queue))
      assert.ok(
        committed >= offset && committed <= end,
        `${queue.topic} ${queue.queueId}: offset ${offset} was committed, now it is ${committed}, and the queue ends at ${end}`,
      )
    }
    await eventually(check, {
      what: 'a committed offset',
      withinMs: Math.round(deadlineMs - performance.now()),
      everyMs: POLL_MS,
      isFinal: (error) => !(error instanceof AssertionError),
    })
  }
}

/** Without a master in the route, clients ask the slave. */
async function untilMasterKnown({ client, master }: Cluster, topic: string): Promise<void> {
  const address = `127.0.0.1:${master.ports.broker}`
  const isKnown = async (): Promise<boolean> => {
    const { brokerDatas } = await retryRequest(() => client.admin.route(topic), 'topicNotExist')
    return brokerDatas.some(({ brokerAddrs }) => brokerAddrs.get(0) === address)
  }
  await until(isKnown, { what: `the master in the route of ${topic}`, everyMs: POLL_MS })
}
