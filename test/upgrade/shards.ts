import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { BrokerProcess } from '../harness/broker-process.ts'
import { eventually } from '../harness/eventually.ts'
import { accepts, freePorts } from '../harness/free-ports.ts'
import { MAIN, ServerProcess } from '../harness/server-process.ts'
import { TestCli } from '../harness/test-cli.ts'
import { testFolder } from '../harness/test-end.ts'
import { SETTINGS, type Site } from './group.ts'
import { Load } from './load.ts'
import { V0_2 } from './releases.ts'
import { kafkaAt, listedPorts, writeTransactions } from './samples/kafka.ts'
import type { Scenario } from './scenario.ts'

export const shardScenarios: readonly Scenario[] = [
  { release: V0_2, name: 'go back until they join a catalogue, which their backup keeps', run: joinShards },
  { release: V0_2, name: 'have one Kafka port until the upgrade', run: spreadKafka },
]

/** The first shard, for a load of RocketMQ's clients alone. */
function siteOf(t: TestContext, { address, namesrv, ports }: BrokerProcess): Site {
  const closed = { amqp: -1, management: -1, mqtt: -1, stomp: -1, openwire: -1 }
  return {
    ...{ t, namesrv, address, brokerName: `${SETTINGS.brokerName}-0`, ports: { ...closed, ...ports } },
    ...{ protocols: [], user: undefined, cli: new TestCli({ namesrv }) },
  }
}

async function spreadKafka(t: TestContext): Promise<void> {
  const ports = await freePorts({ brokerCount: 2 })
  const settings = { ...SETTINGS, kafkaInitialRebalanceDelayMs: 0, shards: 2, httpPort: 0 }
  const server = await BrokerProcess.create(t, { ports, protocols: ['kafka'], settings })
  const [cli, site, both] = [new TestCli(server), siteOf(t, server), [ports.kafka, ports.kafka + 1]]
  const partitionsOf = async (topic: string): Promise<number | undefined> => {
    const admin = kafkaAt(server).admin()
    const { topics } = await admin.fetchTopicMetadata({ topics: [topic] }).finally(() => admin.disconnect())
    return topics[0]?.partitions.length
  }
  await server.start({ main: V0_2.main })
  await eventually(() => cli.json('doctor', '--read-only', '--expect', '2'))
  await cli.json('topic', 'create', 'spread', '--queues', '2')
  let round = 0
  let check = await writeTransactions(site, 'first')
  const checkAndWrite = async (): Promise<void> => {
    await check(site)
    check = await writeTransactions(site, `round${round++}`)
  }
  for (const main of [MAIN, V0_2.main, MAIN]) {
    await server.restart({ main })
    // without a catalogue, a shard knows only the registered ones
    await eventually(async () => assert.equal((await cli.rows('broker', 'list')).length, 2))
    await checkAndWrite()
    assert.deepEqual(await listedPorts(server), [ports.kafka])
    assert.equal(await accepts(ports.kafka + 1), false)
  }
  await assert.rejects(partitionsOf('spread'), { type: 'INVALID_TOPIC_EXCEPTION' })
  const { error, out } = await cli.run('cluster', 'upgrade', '--dry-run')
  assert.match(out + error, new RegExp(`upgrade\\sopens:\\s${ports.kafka + 1}\\s`))

  await cli.json('cluster', 'upgrade', '--yes')
  await eventually(async () => assert.deepEqual(await listedPorts(server), both))
  assert.equal(await eventually(() => partitionsOf('spread')), 4)
  // KafkaJS repeats few of the calls that are refused while their coordinator moves
  await eventually(async () => {
    const groups = await cli.rows<{ slots: number }>('cluster', 'groups')
    assert.deepEqual(
      groups.map(({ slots }) => slots),
      [512, 512],
    )
  })
  await checkAndWrite()
  await server.restart()
  await eventually(async () => assert.deepEqual(await listedPorts(server), both))
  await check(site)
  await server.stop()
}

async function joinShards(t: TestContext): Promise<void> {
  const options = {
    ports: await freePorts({ brokerCount: 2 }),
    settings: { ...SETTINGS, shards: 2, httpPort: 0 },
  }
  const server = await BrokerProcess.create(t, options)
  const cli = new TestCli(server)
  const expectRoles = (...roles: string[]): Promise<void> =>
    eventually(async () => {
      const rows = await cli.json<{ catalogue: string }[]>('cluster', 'upgrade', '--dry-run')
      assert.deepEqual(
        rows.map(({ catalogue }) => catalogue),
        roles,
      )
    })
  for (const [at, main] of [V0_2.main, MAIN, V0_2.main].entries()) {
    await server.start({ main })
    await eventually(() => cli.json('doctor', '--read-only', '--expect', '2'))
    await cli.json('topic', 'create', `run-${at}`)
    await server.stop()
  }
  await server.start({ main: MAIN })
  await expectRoles('founds', 'joins')
  const load = await Load.start({ site: async () => siteOf(t, server) }, 1)
  await cli.json('cluster', 'upgrade', '--yes')
  await load.progress()
  t.diagnostic(await load.finish())
  assert.deepEqual(await cli.json('cluster', 'resolve'), [])

  const [backups, copy] = [testFolder(t), await BrokerProcess.create(t, options)]
  for (const [command, { dir }] of Object.entries({ backup: server, restore: copy })) {
    const { code, stderr } = await new ServerProcess(t, [command, backups, '--store-path-root-dir', dir])
      .ended
    assert.equal(code, 0, stderr)
  }
  await server.stop()
  const refused = server.spawn({ main: V0_2.main })
  await refused.ended
  assert.match(refused.tail, /has format 7, which needs TernMQ/)
  await copy.start()
  await expectRoles('keeper', 'joined')
  await load.checkStored(siteOf(t, copy))
  await cli.json('topic', 'delete', 'run-0', '--yes')
  await copy.stop()
}
