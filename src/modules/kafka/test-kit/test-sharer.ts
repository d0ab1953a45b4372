import assert from 'node:assert/strict'
import type { Draft } from '../gateway/codec/schema.ts'
import { ShareGroupHeartbeat } from '../gateway/share/member-calls.ts'
import {
  ShareAcknowledge,
  ShareFetch,
  type ShareFetchRequest,
  type ShareFetchResponse,
} from '../gateway/share/share-api.ts'
import { IncrementalAlterConfigs } from '../gateway/topics/alter-configs.ts'
import { ResourceType } from '../gateway/topics/describe-configs.ts'
import type { TestKafkaClient } from './test-client.ts'
import { fetchedRecords } from './test-fetches.ts'
import type { TestKafka } from './test-kafka.ts'

export const SHARE_GROUP = 'workers'

/** Sets the settings `share.*` of the group. @returns the error code */
export async function configureShare(
  kafka: TestKafka,
  settings: Record<string, string | number>,
): Promise<number | undefined> {
  const configs = Object.entries(settings).map(([name, value]) => ({
    name: `share.${name}`,
    value: String(value),
  }))
  const { resources } = await kafka.ask(IncrementalAlterConfigs, {
    resources: [{ type: ResourceType.GROUP, name: SHARE_GROUP, configs }],
  })
  return resources[0]?.errorCode
}

/** A member of the share group that reads one partition, with a connection of its own. */
export class TestSharer {
  partition = 0
  sessionEpoch = 0
  readonly client: TestKafkaClient
  readonly #kafka: TestKafka
  readonly #member: { groupId: string; memberId: string }
  readonly #topicId: Buffer | undefined

  private constructor(
    kafka: TestKafka,
    client: TestKafkaClient,
    memberId: string,
    topicId: Buffer | undefined,
  ) {
    this.#kafka = kafka
    this.client = client
    this.#member = { groupId: SHARE_GROUP, memberId }
    this.#topicId = topicId
  }

  static async join(
    leader: TestKafka,
    memberId: string,
    topic = 'in',
    coordinator = leader,
  ): Promise<TestSharer> {
    const joined = await coordinator.ask(ShareGroupHeartbeat, {
      groupId: SHARE_GROUP,
      memberId,
      names: [topic],
    })
    assert.equal(joined.errorMessage, null)
    return new TestSharer(leader, await leader.connect(), memberId, joined.assignment?.topics[0]?.topicId)
  }

  /** Lets no time pass. */
  ask(given: Draft<ShareFetchRequest> = {}): Promise<ShareFetchResponse> {
    const { partition } = this
    const topics = this.sessionEpoch === 0 ? [{ topicId: this.#topicId, partitions: [{ partition }] }] : []
    return this.client.ask(ShareFetch, {
      ...this.#member,
      sessionEpoch: this.sessionEpoch++,
      maxRecords: 500,
      topics,
      ...given,
    })
  }

  async fetch(given: Draft<ShareFetchRequest> = {}): Promise<string> {
    return acquiredIn(await this.#kafka.settled(this.ask(given)))
  }

  /** @returns the error code */
  async ack(firstOffset: number, lastOffset: number, ...types: number[]): Promise<number | undefined> {
    const partitions = [{ partition: this.partition, acks: [{ firstOffset, lastOffset, types }] }]
    const request = {
      ...this.#member,
      sessionEpoch: this.sessionEpoch++,
      topics: [{ topicId: this.#topicId, partitions }],
    }
    const { errorCode, topics } = await this.#kafka.settled(this.client.ask(ShareAcknowledge, request))
    return errorCode || topics[0]?.partitions[0]?.errorCode
  }
}

/** Returns `0-4x1 7-7x2`, with offsets and delivery counts, or `error 6`. Checks that each offset has its record. */
export function acquiredIn({ errorCode, topics }: ShareFetchResponse): string {
  const partition = topics[0]?.partitions[0]
  if (errorCode || partition?.errorCode) return `error ${errorCode || partition?.errorCode}`
  if (!partition) return ''
  const offsets = fetchedRecords(partition).map(({ offset }) => offset)
  assert.deepEqual(
    offsets,
    [...new Set(offsets)].sort((a, b) => a - b),
  )
  const ranges = partition.acquired.map(({ deliveryCount, firstOffset, lastOffset }) => {
    for (let offset = firstOffset; offset <= lastOffset; offset++)
      assert.ok(offsets.includes(offset), `no record ${offset}`)
    return `${firstOffset}-${lastOffset}x${deliveryCount}`
  })
  return ranges.join(' ')
}
