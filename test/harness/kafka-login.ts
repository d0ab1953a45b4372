import type { TestContext } from 'node:test'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import { SILENT_LOG } from '#ternmq/base/silent-log.ts'
import { endpointOf } from '#ternmq/base/written/address.ts'
import { SaslAuthenticate, SaslHandshake } from '#ternmq/modules/kafka/gateway/sasl/sasl-api.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'

/** Connects to a Kafka port, and logs in with PLAIN. Rejects with the broker's text. */
export async function logIn(
  t: TestContext,
  address: string,
  { accessKey, secretKey }: { accessKey: string; secretKey: string },
): Promise<TestKafkaClient> {
  const client = new TestKafkaClient(await new RealNet(SILENT_LOG).connect(endpointOf(address), 30_000))
  t.after(() => client.close())
  await client.ask(SaslHandshake, { mechanism: 'PLAIN' })
  const { errorMessage } = await client.ask(SaslAuthenticate, {
    authBytes: Buffer.from(`\0${accessKey}\0${secretKey}`),
  })
  if (errorMessage) throw new Error(errorMessage)
  return client
}
