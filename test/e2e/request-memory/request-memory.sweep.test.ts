import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { AlterUserScramCredentials } from '#ternmq/modules/kafka/gateway/admin/scram-users.ts'
import { PRODUCE } from '#ternmq/modules/kafka/gateway/produce/produce-api.ts'
import { DescribeProducers } from '#ternmq/modules/kafka/gateway/transactions/describe-producers.ts'
import { KAFKA_REQUESTS, widestRequests } from './kafka-requests.ts'
import { measuredBroker } from './measured-broker.ts'
import { GRPC_REQUESTS, HTTP_REQUESTS, REMOTING_REQUESTS } from './other-requests.ts'

const PEAK_MIB_MAX = 400

/** Garbage of earlier requests counts too, so a broker is replaced when it has had this much. */
const REUSED_MIB_MAX = 170

const GATEWAYS = {
  Kafka: {
    ...KAFKA_REQUESTS,
    ...widestRequests(PRODUCE),
    ...widestRequests(DescribeProducers),
    ...widestRequests(AlterUserScramCredentials),
  },
  HTTP: HTTP_REQUESTS,
  gRPC: GRPC_REQUESTS,
  remoting: REMOTING_REQUESTS,
}

describe(`a default broker responds within ${PEAK_MIB_MAX} MiB`, {
  skip: process.platform !== 'linux',
}, () => {
  for (const [gateway, requests] of Object.entries(GATEWAYS))
    it(`to the costliest requests of ${gateway}`, async (t) => {
      let broker = await measuredBroker(t)
      for (const [name, ask] of Object.entries(requests)) {
        const isReused = broker.peakMiB() <= REUSED_MIB_MAX
        if (isReused) await ask(broker)
        // the time of a garbage collection varies, so only a new broker can fail
        if (!isReused || broker.peakMiB() > PEAK_MIB_MAX) {
          broker = await broker.kill().then(() => measuredBroker(t))
          await ask(broker)
        }
        const finding = `${name}: ${broker.peakMiB()} MiB`
        t.diagnostic(finding)
        assert.ok(broker.peakMiB() <= PEAK_MIB_MAX, finding)
      }
    })
})
