import { DeleteGroups, DescribeGroups } from '#ternmq/modules/kafka/gateway/groups/group-admin.ts'
import { JoinGroup } from '#ternmq/modules/kafka/gateway/groups/member-calls.ts'
import { OffsetCommit } from '#ternmq/modules/kafka/gateway/groups/offset-commit.ts'
import { PRODUCE } from '#ternmq/modules/kafka/gateway/produce/produce-api.ts'
import { DeleteTopics } from '#ternmq/modules/kafka/gateway/topics/delete-topics.ts'
import { batchOf, produceOf } from '#ternmq/modules/kafka/test-kit/test-batches.ts'
import type { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import type { Loads } from '../load-run.ts'
import { kafka, times } from './clients.ts'
import { accepted, createTopics, producerOf } from './kafka-calls.ts'

const PARTITIONS = 50
/** From version 4 on, a new member needs a second request. */
const JOIN_VERSION = 3

async function commit(
  client: TestKafkaClient,
  groupId: string,
  names: string[],
  count: number,
): Promise<void> {
  const partitions = times(count, (partition) => ({ partition, offset: 0 }))
  const { topics } = await client.ask(OffsetCommit, {
    groupId,
    topics: names.map((name) => ({ name, partitions })),
  })
  accepted(topics.flatMap((topic) => topic.partitions))
}

export const KAFKA_LOADS: Loads = {
  async partitions(run) {
    const client = await kafka(run)
    const batches = times(PARTITIONS, () => batchOf(['x'], { baseTimeMs: Date.now() }))
    await run.grow(
      `topics with ${PARTITIONS} used partitions`,
      { countMax: 4000 * run.scale, batch: 20 },
      async (numbers) => {
        const names = numbers.map((n) => `events-${n}`)
        await createTopics(client, names, PARTITIONS)
        const responses = await Promise.all(
          names.map((name) => client.ask(PRODUCE, produceOf(name, batches))),
        )
        accepted(responses.flatMap(({ topics }) => topics[0]?.partitions ?? []))
      },
    )
  },

  async 'admin-lists'(run) {
    const [client, names, groups] = [
      await kafka(run),
      times(300, (n) => `listed-${n}`),
      times(500, (n) => `group-${n}`),
    ]
    await run.once('300 topics created', () => createTopics(client, names, 3))
    await run.once('500 groups created', () =>
      Promise.all(groups.map((id) => commit(client, id, ['listed-0'], 3))),
    )
    await run.once('described', async () => accepted((await client.ask(DescribeGroups, { groups })).groups))
    await run.once('deleted', async () => accepted((await client.ask(DeleteGroups, { groups })).results))
    await run.once('topics deleted', async () =>
      accepted((await client.ask(DeleteTopics, { names, timeoutMs: 60_000 }, 5)).topics),
    )
  },

  async 'kafka-groups'(run) {
    const protocols = [{ name: 'range', metadata: Buffer.alloc(50_000) }]
    const member = {
      sessionTimeoutMs: 300_000,
      rebalanceTimeoutMs: 300_000,
      protocolType: 'connect',
      protocols,
    }
    // a connection has one join at a time, and the first one of a group is delayed
    const clients = await Promise.all(times(100 * run.scale, () => kafka(run)))
    const growth = { countMax: 100_000, batch: clients.length }
    await run.grow('groups with 50 kB of metadata', growth, async ([first = 0]) => {
      const joins = clients.map((client, n) =>
        client.ask(JoinGroup, { ...member, groupId: `g${first + n}` }, JOIN_VERSION),
      )
      accepted(await Promise.all(joins))
    })
  },

  async offsets(run) {
    const [client, names] = [await kafka(run), times(20, (n) => `read-${n}`)]
    await createTopics(client, names, PARTITIONS)
    await run.grow('groups with 1,000 offsets', { countMax: 10_000, batch: 10 }, (numbers) =>
      Promise.all(numbers.map((n) => commit(client, `reader-${n}`, names, PARTITIONS))),
    )
    await run.shrink('deleted topics', { countMax: 1 }, async () =>
      accepted((await client.ask(DeleteTopics, { names, timeoutMs: 60_000 }, 5)).topics),
    )
  },

  async producers(run) {
    const client = await kafka(run)
    await createTopics(client, ['produced'], PARTITIONS)
    await run.grow(`producers in ${PARTITIONS} partitions`, { countMax: 100_000, batch: 50 }, (numbers) =>
      Promise.all(
        numbers.map(async () => {
          const { producerEpoch: epoch, producerId } = await producerOf(client, '')
          const batch = batchOf(['x'], { producerId, epoch, baseTimeMs: Date.now() })
          const { topics } = await client.ask(
            PRODUCE,
            produceOf(
              'produced',
              times(PARTITIONS, () => batch),
            ),
          )
          accepted(topics[0]?.partitions ?? [])
        }),
      ),
    )
  },

  async 'kafka-transactions'(run) {
    const clients = await Promise.all(times(100, () => kafka(run)))
    await createTopics(await kafka(run), ['undecided'], PARTITIONS)
    await run.grow('open transactions', { countMax: 200_000, batch: clients.length }, ([first = 0]) =>
      Promise.all(
        clients.map(async (client, n) => {
          const producer = await producerOf(client, `payments-${first + n}`)
          await producer.add('undecided', times(PARTITIONS, Number))
          await producer.send('undecided', n % PARTITIONS, ['x'])
        }),
      ),
    )
  },
}
