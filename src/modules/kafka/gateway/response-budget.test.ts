import assert from 'node:assert/strict'
import { it } from 'node:test'
import { produceOf } from '../test-kit/test-batches.ts'
import { TestKafka } from '../test-kit/test-kafka.ts'
import { ErrorCode } from './codec/error-code.ts'
import { PRODUCE } from './produce/produce-api.ts'
import { DescribeConfigs } from './topics/describe-configs.ts'

it('a response with very many errors has all codes, and the first texts', async (t) => {
  const kafka = await TestKafka.open(t)
  const { topics } = await kafka.ask(PRODUCE, produceOf('n'.repeat(100), Array(600).fill(Buffer.alloc(0))))
  const results = topics.flatMap(({ partitions }) => partitions)
  assert.ok(results.every(({ errorCode }) => errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION))
  assert.match(results[0]?.errorMessage ?? '', /does not exist/)
  assert.equal(results.at(-1)?.errorMessage, null)
})

it('a response that is too large becomes an error [sweep]', async (t) => {
  const kafka = await TestKafka.open(t)
  kafka.test.topic('orders')
  const resources = Array(10_000).fill({ type: 2, name: 'orders' })
  const response = await kafka.ask(DescribeConfigs, {
    resources,
    includeSynonyms: true,
    includeDocumentation: true,
  })
  assert.equal(response.resources[0]?.errorCode, ErrorCode.POLICY_VIOLATION)
})
