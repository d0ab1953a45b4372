import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RELEASE_0_2 } from '../../../base/release.ts'
import { requestFrame } from '../test-kit/test-client.ts'
import { TestKafka } from '../test-kit/test-kafka.ts'
import { ApiVersions } from './api-versions.ts'
import { ErrorCode } from './codec/error-code.ts'
import { CreateTopics } from './topics/create-topics.ts'
import { Metadata } from './topics/metadata.ts'

describe('a connection of a Kafka client', () => {
  it('gets the versions in the oldest layout if the client is newer', async (t) => {
    const kafka = await TestKafka.open(t)
    const { read } = ApiVersions.response
    const asOldest = {
      ...ApiVersions.response,
      read: (reader: Parameters<typeof read>[0]) => read(Object.assign(reader, { isFlexible: false }), 0),
    }
    const { apiKeys, errorCode } = await kafka.ask({ ...ApiVersions, response: asOldest }, {}, 99)
    assert.equal(errorCode, ErrorCode.UNSUPPORTED_VERSION)
    assert.deepEqual(apiKeys, (await kafka.ask(ApiVersions, {})).apiKeys)
  })

  it('gets Metadata with the field for ids, unless its client would use zero ids', async (t) => {
    const kafka = await TestKafka.open(t)
    kafka.test.broker.store.features.admit(RELEASE_0_2)
    for (const [softwareName, versionMax] of [
      ['librdkafka', 12],
      ['platformatic-kafka', 9],
    ] as const) {
      const { apiKeys } = await kafka.ask(ApiVersions, { softwareName, softwareVersion: '1' })
      assert.deepEqual(
        apiKeys.find(({ key }) => key === Metadata.key),
        { key: 3, versionMin: 0, versionMax },
      )
    }
  })

  it('has its requests handled in order, however many wait for the commit of the first', async (t) => {
    const commits: (() => void)[] = []
    const kafka = await TestKafka.open(t, { barrier: (callback) => commits.push(callback) })
    let count = 0
    const asked = [
      kafka.client.ask(CreateTopics, { topics: [{ name: 'first' }] }),
      ...Array.from({ length: 500 }, (_, index) =>
        kafka.client.ask(Metadata, { topics: [{ name: `t${index % 5}` }] }),
      ),
    ].map(async (response) => [(await response).topics[0]?.name, count++])
    await kafka.test.clock.advance(700_000)
    assert.deepEqual([count, commits.length, kafka.test.broker.topics.get('t0')], [0, 1, undefined])
    commits[0]?.()
    const results = await kafka.settled(Promise.all(asked))
    assert.deepEqual(results.slice(0, 3), [
      ['first', 0],
      ['t0', 1],
      ['t1', 2],
    ])
    assert.equal(count, 501)
  })

  it('is closed for a request that cannot be read, and others go on', async (t) => {
    const kafka = await TestKafka.open(t)
    const whole = requestFrame(CreateTopics, {
      topics: [{ name: 'cut', configs: [{ name: 'a', value: 'b' }] }],
    })
    const cut = Array.from({ length: whole.length - 8 }, (_, index) => {
      const part = Buffer.from(whole.subarray(0, 8 + index))
      part.writeInt32BE(part.length - 4)
      return part
    })
    const huge = requestFrame(Metadata, { topics: [] }, { version: 1 })
    huge.writeInt32BE(2 ** 31 - 1, huge.length - 4)
    const others = [
      huge,
      requestFrame({ ...Metadata, key: 999 }, {}),
      requestFrame(Metadata, {}, { version: 13 }),
      Buffer.from('GET / HTTP/1.1\r\n'),
    ]
    for (const bytes of [...cut, ...others]) {
      const client = await kafka.connect()
      client.connection.write(bytes)
      await kafka.until(() => client.isClosed)
    }
    assert.deepEqual((await kafka.ask(Metadata, { topics: null })).topics, [])
  })
})
