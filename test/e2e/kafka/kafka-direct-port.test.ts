import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Endpoint } from '#ternmq/base/host.ts'
import { endpointText } from '#ternmq/base/written/address.ts'
import type { PortState } from '#ternmq/modules/contract/service.ts'
import { DescribeCluster, FindCoordinator } from '#ternmq/modules/kafka/gateway/topics/cluster-calls.ts'
import { Metadata } from '#ternmq/modules/kafka/gateway/topics/metadata.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { dial } from '../../gateways/drivers/driver.ts'
import { eventually } from '../../harness/eventually.ts'
import { JoinedCluster } from '../../harness/joined-cluster.ts'
import { TestSystem } from '../../harness/test-system.ts'

const BOTH = { kafkaListenPort: '0', kafkaDirectPort: '0' }

function textsOf(endpoints: readonly (Endpoint | undefined)[]): string[] {
  return endpoints.map((each) => endpointText(each ?? assert.fail('the port is off'))).sort()
}

/** Checks the addresses in each kind of response that has some. */
async function assertLists(at: Endpoint | undefined, expected: readonly string[]): Promise<void> {
  const client = new TestKafkaClient(await dial(textsOf([at]).join()))
  try {
    for (const mayCreate of [false, true])
      assert.deepEqual(textsOf((await client.ask(Metadata, { topics: [], mayCreate })).brokers), expected)
    assert.deepEqual(textsOf((await client.ask(DescribeCluster, {})).brokers), expected)
    const { coordinators } = await client.ask(FindCoordinator, { keys: ['a', 'b', 'c', 'd'] })
    assert.deepEqual(
      textsOf(coordinators).map((each) => expected.includes(each)),
      [true, true, true, true],
    )
  } finally {
    client.connection.destroy()
  }
}

function portsOf(cluster: JoinedCluster, ...groups: string[]): PortState[] {
  const members = groups.flatMap((group) => cluster.members(group))
  return members.map(({ system }) => system?.listeners?.port('kafka') ?? assert.fail('a member is down'))
}

describe('kafkaDirectPort', { concurrency: true }, () => {
  it('gives its clients brokerIP1, and the others the advertised address', async (t) => {
    const settings = { ...BOTH, brokerIP1: '127.0.0.1', advertisedKafkaAddress: 'localhost:29092' }
    const [port] = portsOf(await JoinedCluster.start(t, { a: 1 }, settings), 'a')
    await assertLists(port?.endpoint, ['localhost:29092'])
    await assertLists(port?.direct, [`127.0.0.1:${port?.direct?.port}`])
  })

  it('lists the direct ports of all groups, at leaders, followers and slaves [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1, b: 3 }, BOTH)
    await cluster.add('a', 1, { brokerRole: 'SLAVE', brokerId: '1' })
    const ports = portsOf(cluster, 'a', 'b')
    for (const side of ['direct', 'advertised'] as const)
      for (const port of ports)
        await eventually(() => assertLists(port[side], textsOf(ports.map((each) => each[side]))))
  })

  it('lists the advertised address of a broker that lacks it [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1 }, BOTH)
    await cluster.add('b', 1, { kafkaDirectPort: '-1' })
    const [a, b] = portsOf(cluster, 'a', 'b')
    await eventually(() => assertLists(a?.direct, textsOf([a?.direct, b?.advertised])))
  })

  it('is refused without kafkaListenPort, or with its number', async (t) => {
    const start = (settings: Record<string, string>): Promise<unknown> => TestSystem.start(t, { settings })
    await assert.rejects(start({ kafkaDirectPort: '0' }), /second port: also set kafkaListenPort/)
    await assert.rejects(start({ kafkaListenPort: '9092', kafkaDirectPort: '9092' }), /are both 9092/)
  })
})
