import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { testUsers } from '../../../../access/test-kit/test-users.ts'
import { rocketmqModel } from '../../../rocketmq/model/rocketmq-model.ts'
import { fetchedBatches, fetchedRecords, fetchOf, partitionsOf } from '../../test-kit/test-fetches.ts'
import { TestKafka } from '../../test-kit/test-kafka.ts'
import { SaslAuthenticate, SaslHandshake } from '../sasl/sasl-api.ts'
import { Fetch } from './fetch-api.ts'

describe('the fetch of a user', () => {
  it('passes the dead letters of denied and unknown topics, and counts for its own quota', async (t) => {
    const { authority, grant } = testUsers('ann')
    grant('ann', 'Allow All *', 'Deny Sub Topic:payroll')
    const kafka = await TestKafka.open(t, { authority })
    await kafka.ask(SaslHandshake, { mechanism: 'PLAIN' })
    await kafka.ask(SaslAuthenticate, { authBytes: Buffer.from('\0ann\0ann') })
    const { test } = kafka
    const topic = test.broker.feature(rocketmqModel).retry.deadLetterTopic('g').name
    for (const body of ['payroll', 'orders'])
      await test.send({ topic, body, properties: { RETRY_TOPIC: body } })
    await test.send({ topic, body: 'unknown' })
    test.broker.quotas.setRules('pull client:ann 1B/s')
    const response = await kafka.ask(Fetch, fetchOf('.DLQ.g', [0]))
    const [partition] = partitionsOf(response)
    assert.deepEqual(
      fetchedRecords(partition).map(({ value }) => String(value)),
      ['orders'],
    )
    assert.equal(fetchedBatches(partition).at(-1)?.nextOffset, 3)
    assert.ok(response.throttleTimeMs > 0)
  })
})
