import assert from 'node:assert/strict'
import { it } from 'node:test'
import { Metadata } from '#ternmq/modules/kafka/gateway/topics/metadata.ts'
import { flags } from '../cluster/server-flags.ts'
import { ServerMachine } from '../cluster/server-machine.ts'
import { CAPACITY_BYTES } from '../raft/simulated-group.ts'
import { TestSite } from './test-site.ts'

const GROUP_A: Record<string, string> = {
  brokerClusterName: 'shop',
  brokerName: 'broker-a',
  namesrvAddr: '10.0.0.1:9876;10.0.0.2:9876;10.0.0.3:9876',
  enableDLegerCommitLog: 'true',
  dLegerPeers: 'n0-10.0.0.1:40911;n1-10.0.0.2:40911;n2-10.0.0.3:40911',
  preferredLeaderId: 'n0',
  haSecret: 'a long random text',
  catalogueGroup: 'broker-a',
  protocols: 'all',
}

const GROUP_B: Record<string, string> = {
  ...GROUP_A,
  brokerName: 'broker-b',
  listenPort: '10921',
  httpPort: '8083',
  grpcServerPort: '10923',
  protocols: 'rocketmq,grpc,kafka',
  kafkaListenPort: '9093',
  dLegerPeers: 'n0-10.0.0.1:40921;n1-10.0.0.2:40921;n2-10.0.0.3:40921',
  preferredLeaderId: 'n1',
}

it('two Raft groups that are started by hand serve a new topic to Kafka and MQTT clients', async () => {
  const test = new TestSite()
  const machines = [GROUP_A, GROUP_B].flatMap((file, group) =>
    [0, 1, 2].map((number) => {
      const address = `10.0.0.${number + 1}`
      return new ServerMachine(test.world, address, {
        part: group === 0 ? 'both' : 'broker',
        capacityBytes: CAPACITY_BYTES,
        flags: { ...file, ...flags, bindAddress: address, brokerIP1: address, dLegerSelfId: `n${number}` },
      })
    }),
  )
  for (const machine of machines) machine.start()
  const isReady = ({ system }: ServerMachine): boolean =>
    system?.broker?.catalogue.isJoined === true && !system.refusal
  await test.until(() => machines.every(isReady), 'all members are ready', 60_000)
  await test.clock.advance(8000)
  const { error, exitCode } = await test.run('topic create orders --queues 2 --namesrv 10.0.0.1:9876')
  assert.equal(exitCode, 0, error)
  const third = machines[2] ?? assert.fail()
  for (const port of [9092, 9093]) {
    const request = (await test.kafkaAt(third, port)).ask(Metadata, { topics: [{ name: 'orders' }] })
    const { brokers, topics } = await test.done(request)
    assert.deepEqual([brokers.length, topics[0]?.errorCode, topics[0]?.partitions.length], [6, 0, 4])
  }
  assert.deepEqual((await test.subscribe(third, 'orders/#')).packets.at(-1)?.codes, [0])
})
