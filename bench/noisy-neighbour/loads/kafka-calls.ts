import { ErrorCode } from '#ternmq/modules/kafka/gateway/codec/error-code.ts'
import { CreateTopics } from '#ternmq/modules/kafka/gateway/topics/create-topics.ts'
import type { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { TestProducer } from '#ternmq/modules/kafka/test-kit/test-transactions.ts'

interface Result {
  readonly errorCode: number
  readonly errorMessage?: string | null
}

/** @throws Error with the name and the text of the first error */
export function accepted(results: readonly Result[]): void {
  const failed = results.find(({ errorCode }) => errorCode !== ErrorCode.NONE)
  if (!failed) return
  const [name] = Object.entries(ErrorCode).find(([, code]) => code === failed.errorCode) ?? [failed.errorCode]
  throw new Error(`${name} ${failed.errorMessage ?? ''}`.trim())
}

export async function createTopics(
  client: TestKafkaClient,
  names: string[],
  partitionCount: number,
): Promise<void> {
  const topics = names.map((name) => ({ name, partitionCount, replicationFactor: -1 }))
  accepted((await client.ask(CreateTopics, { topics, timeoutMs: 60_000 })).topics)
}

/** Returns a producer that has its id, and whose calls throw at an error. */
export async function producerOf(client: TestKafkaClient, transactionalId: string): Promise<TestProducer> {
  const producer = new TestProducer(async (api, request, codeOf) => {
    accepted([{ errorCode: codeOf(await client.ask(api, request)) ?? ErrorCode.NONE }])
    return ErrorCode.NONE
  }, transactionalId)
  producer.timeoutMs = 900_000
  await producer.init()
  return producer
}
