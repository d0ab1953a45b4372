// These tools read the partitions with TERN_GET_PARTITIONS.
import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { runToEnd } from '#ternmq/base/steps.ts'
import { topicOf } from '#ternmq/modules/kafka/gateway/kafka-topic.ts'
import { kafkaState } from '#ternmq/modules/kafka/model/kafka-state.ts'
import { topicConfig } from '#ternmq/protocol/model/topic-config.ts'
import { eventually, until } from '../harness/eventually.ts'
import { JoinedCluster } from '../harness/joined-cluster.ts'

async function started(t: TestContext, groups: string): Promise<JoinedCluster> {
  const sizes = Object.fromEntries([...groups].map((group) => [group, 1]))
  const cluster = await JoinedCluster.start(t, sizes, { kafkaListenPort: '0' })
  for (const group of groups)
    await until(() => cluster.broker(group).feature(kafkaState).peers.groups.length === groups.length)
  return cluster
}

async function run({ cli }: Pick<JoinedCluster, 'cli'>, line: string): Promise<string> {
  const { error, exitCode, out } = await cli.run(...line.split(' '))
  assert.equal(exitCode, 0, out + error)
  return (out + error).replace(/\s+/g, ' ')
}

/** The number of messages in each partition. */
function sizesOf(cluster: JoinedCluster, topic: string): number[] {
  const found = topicOf(cluster.broker('a'), topic) ?? assert.fail()
  return Array.from({ length: found.count }, (_, partition) => {
    const { group, queueId } = found.placeOf(partition) ?? assert.fail()
    return cluster.broker(group).views.at({ topic, queueId })?.end ?? 0
  })
}

describe('the tools', () => {
  it('keep the partitions of a Kafka topic on several groups', async (t) => {
    const source = await started(t, 'ab')
    const next = { config: topicConfig('T'), configs: new Map([['retention.bytes', '-1']]) }
    const layout = { count: 3, groups: [], assigned: [...'aba'], hasWholeBatches: false }
    await runToEnd(
      source.broker('a').definitions.puttingTopics([{ name: 'T', next: () => next, layout }], 'broker'),
    )
    await eventually(() => run(source, 'message send T x --broker a --queue 1'))
    for (const body of 'yz')
      await eventually(() => run(source, `message send T ${body} --keys k --broker b --queue 0`))
    assert.deepEqual(sizesOf(source, 'T'), [0, 2, 1])

    for (const groups of ['a', 'ab'])
      await t.test(`in an import to the groups ${groups}`, async (t) => {
        const target = await started(t, groups)
        const importing = (): Promise<string> => run(target, `import ${source.test.namesrv}`)
        assert.doesNotMatch(await importing(), /keys move/)
        assert.deepEqual(sizesOf(target, 'T'), [0, 2, 1])
        await run(target, 'topic create T --broker a --queues 4')
        assert.match(await importing(), /other partitions at the target/)
      })

    await t.test('in a rescue, as far as the order of a key needs it', async () => {
      await run(source, 'group create g')
      await run(source, 'group rescue g T --into R --queues 4')
      assert.deepEqual(sizesOf(source, 'R').filter(Boolean), [1, 2])
    })

    await t.test('when an export is applied', async () => {
      const filing = { cli: source.cli }
      const exported = await run(filing, 'export --file f')
      await run(filing, 'apply f')
      assert.equal(sizesOf(source, 'T').length, 3)
      assert.match(exported, /T \(3\)/)
      filing.cli.files.set('f', 'topics: { T: { kafka: { retention.ms: 9000000 } } }')
      assert.doesNotMatch(await run(filing, 'apply f'), /cannot use/)
    })
  })
})
