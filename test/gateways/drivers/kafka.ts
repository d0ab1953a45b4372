import { ErrorCode } from '#ternmq/modules/kafka/gateway/codec/error-code.ts'
import { Fetch } from '#ternmq/modules/kafka/gateway/fetch/fetch-api.ts'
import { OffsetCommit } from '#ternmq/modules/kafka/gateway/groups/offset-commit.ts'
import { OffsetFetch } from '#ternmq/modules/kafka/gateway/groups/offset-fetch.ts'
import { PRODUCE } from '#ternmq/modules/kafka/gateway/produce/produce-api.ts'
import { SaslAuthenticate, SaslHandshake } from '#ternmq/modules/kafka/gateway/sasl/sasl-api.ts'
import { CreateTopics } from '#ternmq/modules/kafka/gateway/topics/create-topics.ts'
import { batchOf, produceOf } from '#ternmq/modules/kafka/test-kit/test-batches.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { fetchedRecords, fetchOf, partitionsOf } from '#ternmq/modules/kafka/test-kit/test-fetches.ts'
import { CLOSED, closed, type Driver, dial, Refused, WAIT_MS } from './driver.ts'

export const kafka: Driver = {
  protocol: 'kafka',
  codes: {
    noPermission: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    deletedUser: CLOSED,
    quota: ErrorCode.REQUEST_TIMED_OUT,
  },
  creation: { request: 'KAFKA_CREATE_TOPICS', isChange: true },

  async connect(address, user) {
    const client = new TestKafkaClient(await dial(address))
    const ask: TestKafkaClient['ask'] = (...given) => client.ask(...given).catch(closed)
    if (user) {
      checked(await ask(SaslHandshake, { mechanism: 'PLAIN' }))
      checked(
        await ask(SaslAuthenticate, { authBytes: Buffer.from(`\0${user.accessKey}\0${user.secretKey}`) }),
      )
    }
    return {
      async createTopic(name) {
        checked(
          (await ask(CreateTopics, { topics: [{ name, partitionCount: 1, replicationFactor: -1 }] }))
            .topics[0],
        )
      },
      async send(topic, text, timeoutMs = WAIT_MS) {
        const request = produceOf(topic, [batchOf([text], { baseTimeMs: Date.now() })], { timeoutMs })
        checked((await ask(PRODUCE, request)).topics[0]?.partitions[0])
      },
      async receive(groupId, name) {
        const known = checked(await ask(OffsetFetch, { groupId, topics: [{ name, partitions: [0] }] }, 7))
        const from = Math.max(Number(checked(known.topics[0]?.partitions[0]).offset), 0)
        const fetched = await ask(Fetch, fetchOf(name, [from], { maxWaitMs: WAIT_MS }))
        const [record] = fetchedRecords(checked(partitionsOf(fetched)[0]))
        if (!record) throw new Refused(ErrorCode.NONE, 'no record')
        const topics = [{ name, partitions: [{ partition: 0, offset: record.offset + 1 }] }]
        const ack = async () =>
          void checked((await ask(OffsetCommit, { groupId, topics })).topics[0]?.partitions[0])
        return { text: String(record.value), ack }
      },
      close: async () => client.close(),
    }
  },
}

function checked<Result extends { readonly errorCode: number }>(result: Result | undefined): Result {
  if (result?.errorCode !== ErrorCode.NONE) throw new Refused(result?.errorCode)
  return result
}
