import assert from 'node:assert/strict'
import { it, type TestContext } from 'node:test'
import { connect } from '#ternmq/client/index.ts'
import { BrokerProcess } from '../harness/broker-process.ts'
import { eventually } from '../harness/eventually.ts'
import { accepts, freePorts } from '../harness/free-ports.ts'
import { MAIN, ServerProcess } from '../harness/server-process.ts'
import { TestCli } from '../harness/test-cli.ts'
import { testFolder } from '../harness/test-end.ts'
import { clientOf, KafkaState, listedPorts } from './kafka-state.ts'
import { Load } from './load.ts'
import { SETTINGS } from './old-cluster.ts'
import { buildPrevious, PREVIOUS, programOf } from './previous-release.ts'

export function shardTests(): void {
  it('shards: go back until they join a catalogue, which their backup keeps', joinShards)
  const version = process.env.UPGRADE_FROM === '0.8.0' ? '0.8.0' : '0.2.0'
  buildPrevious(version)
  it(`shards of ${version}: have one Kafka port until the upgrade`, (t) => spreadKafka(t, programOf(version)))
}

async function spreadKafka(t: TestContext, previous: string): Promise<void> {
  const ports = await freePorts({ brokerCount: 2 })
  const settings = { ...SETTINGS, shards: 2, httpPort: 0 }
  const server = await BrokerProcess.create(t, { ports, protocols: ['kafka'], settings })
  const [cli, kafka, both] = [new TestCli(server), new KafkaState(), [ports.kafka, ports.kafka + 1]]
  const partitionsOf = async (topic: string): Promise<number | undefined> => {
    const admin = clientOf(server).admin()
    const { topics } = await admin.fetchTopicMetadata({ topics: [topic] }).finally(() => admin.disconnect())
    return topics[0]?.partitions.length
  }
  await server.start({ main: previous })
  await eventually(() => cli.json('doctor', '--read-only', '--expect', '2'))
  await cli.json('topic', 'create', 'spread', '--queues', '2')
  await kafka.write(server)
  for (const main of [MAIN, previous, MAIN]) {
    await server.restart({ main })
    // without a catalogue, a shard knows only the registered ones
    await eventually(async () => assert.equal((await cli.rows('broker', 'list')).length, 2))
    await kafka.check(server)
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
  await kafka.check(server)
  await server.restart()
  await eventually(async () => assert.deepEqual(await listedPorts(server), both))
  await kafka.check(server)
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
  for (const [at, main] of [PREVIOUS, MAIN, PREVIOUS].entries()) {
    await server.start({ main })
    await eventually(() => cli.json('doctor', '--read-only', '--expect', '2'))
    await cli.json('topic', 'create', `run-${at}`)
    await server.stop()
  }
  await server.start({ main: MAIN })
  await expectRoles('founds', 'joins')
  const load = await Load.start(await connect({ namesrv: server.namesrv }), t.signal)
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
  const refused = server.spawn({ main: PREVIOUS })
  await refused.ended
  assert.match(refused.tail, /has format 7, which needs TernMQ 0\.8\.0/)
  await copy.start()
  await expectRoles('keeper', 'joined')
  await load.checkStored(copy.namesrv)
  await cli.json('topic', 'delete', 'run-0', '--yes')
  await copy.stop()
}
