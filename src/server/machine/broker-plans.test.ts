import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { endpointText } from '../../base/written/address.ts'
import { otherListeners } from '../config/ports.ts'
import type { Config } from '../config/settings.ts'
import { type BrokerPlan, brokerPlans } from './broker-plans.ts'
import { type BrokerCounts, commandLineMembers } from './command-line-members.ts'
import { withLocalPeers } from './peer-lists.ts'
import { configOf } from './test-kit/test-machine.ts'

function plansOf(config: Config, layout: BrokerCounts, ports?: number[][]): BrokerPlan[] {
  const members = commandLineMembers(config, layout)
  const addressOf = (slot: number): string =>
    endpointText({ host: config.bindAddress, port: ports?.flat()[slot] ?? 0 })
  return brokerPlans(config, {
    isSpanning: true,
    members: ports ? withLocalPeers(members, addressOf) : members,
  })
}

function shardSettings(config: Config, shard: number): BrokerPlan['settings'] {
  return plansOf(config, { shards: shard + 1, replicas: undefined })[shard]?.settings ?? assert.fail()
}

describe('the ports for Kafka clients', () => {
  it('include a direct port for each broker, which a running one can get', () => {
    const config = configOf({ kafkaListenPort: '9092', kafkaDirectPort: '19092' })
    const plans = plansOf(config, { shards: 2, replicas: undefined })
    assert.deepEqual(
      plans.map(({ settings, update }) => [
        settings.kafkaDirectPort,
        Reflect.get(update.settings, 'kafkaDirectPort'),
      ]),
      [
        ['19092', 19_092],
        ['19093', 19_093],
      ],
    )
  })

  it('count on through all shards', () => {
    const config = configOf({ kafkaListenPort: '9092', advertisedKafkaAddress: 'host:29092' })
    const plans = plansOf(config, { shards: 2, replicas: 2 }, [
      [1, 2],
      [3, 4],
    ])
    assert.deepEqual(
      plans.map(({ settings }) => [settings.kafkaListenPort, settings.advertisedKafkaAddress]),
      [
        ['9092', 'host:29092'],
        ['9093', 'host:29093'],
        ['9094', 'host:29094'],
        ['9095', 'host:29095'],
      ],
    )
    assert.deepEqual(
      [0, 1].map((shard) => shardSettings(config, shard).kafkaListenPort),
      ['9092', '9093'],
    )
  })
})

it('gives the further ports of a protocol to the members of the first shard, also without its first port', () => {
  const plans = plansOf(configOf({ mqttTlsListenPort: '8883' }), { shards: 2, replicas: 2 }, [
    [1, 2],
    [3, 4],
  ])
  assert.deepEqual(
    plans.map(({ settings }) => `${settings.mqttListenPort} ${settings.mqttTlsListenPort}`),
    ['-1 8883', '-1 8884', '-1 -1', '-1 -1'],
  )
})

it('keeps the usual ports of all protocols apart with nine members or shards', () => {
  const usual = otherListeners.flatMap(({ portSetting, usual }) =>
    usual ? [[portSetting, String(usual.port)] as const] : [],
  )
  const config = configOf({ ...Object.fromEntries(usual), advertisedStompAddress: 'host:21613' })
  const plansWith = (shards: number, replicas: number) =>
    plansOf(config, { shards, replicas }).map(({ settings }) => settings)
  for (const plans of [plansWith(1, 9), plansWith(3, 3), plansWith(9, 1)]) {
    const ports = plans.flatMap((each) =>
      Object.entries(each).flatMap(([name, port]) => (name.endsWith('Port') && Number(port) > 0 ? port : [])),
    )
    assert.deepEqual([...new Set(ports)], ports)
  }
  const { advertisedStompAddress, openwireListenPort, stompListenPort } = plansWith(1, 9)[8] ?? {}
  assert.deepEqual(
    [openwireListenPort, stompListenPort, advertisedStompAddress],
    ['61624', '61605', 'host:21605'],
  )
})

describe('shardSettings', () => {
  it('maps the ports of later shards by the same distance as that of the first', () => {
    const addressesOf = (flags: Readonly<Record<string, string>>): unknown[] => {
      const { advertisedAddress, advertisedGrpcAddress } = shardSettings(configOf(flags), 2)
      return [advertisedAddress, advertisedGrpcAddress]
    }
    assert.deepEqual(addressesOf({ advertisedAddress: '[::1]:20911' }), ['[::1]:20931', '[::1]:20933'])
    assert.deepEqual(addressesOf({ advertisedAddress: 'a:20911', advertisedGrpcAddress: 'b:1' }), [
      'a:20931',
      'b:20933',
    ])
    assert.deepEqual(addressesOf({ advertisedGrpcAddress: 'b:1' }), [undefined, 'b:10933'])
  })

  it('advertises the ports of publishedPorts instead', () => {
    const config = configOf({
      ...{ advertisedAddress: 'a:10911', kafkaListenPort: '9092', advertisedKafkaAddress: 'a:9092' },
      publishedPorts: '11911:10921, 8181:10923,9192:9093,1:9092',
    })
    const addressesOf = (shard: number): string => {
      const { advertisedAddress, advertisedGrpcAddress, advertisedKafkaAddress } = shardSettings(
        config,
        shard,
      )
      return [advertisedAddress, advertisedGrpcAddress, advertisedKafkaAddress].join()
    }
    assert.deepEqual([0, 1, 2].map(addressesOf), [
      ',,a:9092',
      'a:11911,a:8181,a:9192',
      'a:10931,a:10933,a:9094',
    ])
    for (const publishedPorts of ['10921', '0:1', '65536:1', 'a:1', '1:2:3'])
      assert.throws(() => configOf({ publishedPorts }), /pairs of ports/)
  })

  it('gives each shard the ports for its slaves, or those of its master', () => {
    const ports = (flags: Readonly<Record<string, string>>): unknown[] =>
      [0, 2].map((index) => {
        const { haListenPort, haMasterAddress } = shardSettings(configOf(flags), index)
        return [haListenPort, haMasterAddress]
      })
    assert.deepEqual(ports({}), [
      ['0', ''],
      ['0', ''],
    ])
    assert.deepEqual(ports({ haListenPort: '12000' }), [
      ['12000', ''],
      ['12020', ''],
    ])
    assert.deepEqual(ports({ haMasterAddress: '[fd00::1]:12000' }), [
      ['0', '[fd00::1]:12000'],
      ['0', '[fd00::1]:12020'],
    ])
  })
})

describe('brokerPlans', () => {
  it('gives each member its own ports and folders, and each shard its own group', () => {
    const plans = plansOf(configOf({ storePathCommitLog: '/a,/b' }), { shards: 2, replicas: 3 }, [
      [10_912, 10_922, 10_932],
      [10_942, 10_952, 10_962],
    ])
    const ports = plans.flatMap(({ member, settings: { dLegerPeers = '', httpPort, listenPort } }) => [
      ...[Number(listenPort), Number(listenPort) - 2, Number(httpPort)],
      Number(new RegExp(`${member}-[\\d.]+:(\\d+)`).exec(dLegerPeers)?.[1]),
    ])
    assert.equal(new Set(ports).size, 6 * 4)
    assert.deepEqual(plans[4]?.settings, {
      ...{ brokerName: 'broker-a-1', listenPort: '10951', httpPort: '8087', raftLingerMs: '0' },
      ...{ enableDLegerCommitLog: 'true', dLegerGroup: 'broker-a-1', dLegerSelfId: 'n1' },
      ...{ grpcServerPort: '10953', grpcServerMode: 'optional' },
      dLegerPeers: 'n0-127.0.0.1:10942;n1-127.0.0.1:10952;n2-127.0.0.1:10962',
      storePathRootDir: './data/shard-1/replica-1',
      storePathCommitLog: '/a/shard-1/replica-1,/b/shard-1/replica-1',
      readOnlyCommitLogStorePaths: '',
    })
  })

  it('gives each broker its own port for gRPC, and none that another one needs', () => {
    const ports = (flags: Readonly<Record<string, string>>): unknown[] =>
      plansOf(configOf(flags), { shards: 3, replicas: undefined }).map(
        ({ settings }) => settings.grpcServerPort,
      )
    assert.deepEqual(ports({}), ['8081', '10923', '10933'])
    assert.deepEqual(ports({ grpcServerPort: '0' }), ['0', '0', '0'])
    assert.deepEqual(ports({ httpPort: '8079' }), ['0', '10923', '10933'])
    assert.deepEqual(ports({ listenPort: '8061' }), ['0', '8073', '0'])
    assert.deepEqual(ports({ haListenPort: '10913' }), ['8081', '0', '0'])
  })

  it('has no shard in names and folders without --shards', () => {
    const config = configOf({ listenPort: '0', bindAddress: '::1' })
    const [first] = plansOf(config, { shards: undefined, replicas: 2 }, [[20_001, 20_007]])
    const { brokerName, dLegerPeers, listenPort, storePathRootDir } = first?.settings ?? assert.fail()
    assert.deepEqual(
      [brokerName, listenPort, dLegerPeers, storePathRootDir],
      ['broker-a', '0', 'n0-[::1]:20001;n1-[::1]:20007', './data/replica-0'],
    )
  })

  it('makes each shard a member of its own group if the settings are those of a member', () => {
    const config = configOf({
      enableDLegerCommitLog: 'true',
      dLegerSelfId: 'n0',
      dLegerPeers: 'n0-a:40911;n1-b:40911',
    })
    const { dLegerGroup, dLegerPeers } = shardSettings(config, 2)
    assert.deepEqual([dLegerGroup, dLegerPeers], ['broker-a-2', 'n0-a:40931;n1-b:40931'])
  })
})

describe('the ports after moves', () => {
  const config = configOf({ kafkaListenPort: '9092', amqpListenPort: '5672' })
  const members = commandLineMembers(config, { shards: 3, replicas: undefined })

  it('are with the first group for Kafka until the upgrade, and with slot 0 for AMQP', () => {
    const plans = brokerPlans(config, {
      isSpanning: false,
      members: members.map((member) => ({ ...member, slot: 2 - member.slot, rank: 0 })),
    })
    const ports = plans.map(({ settings }) => `${settings.kafkaListenPort} ${settings.amqpListenPort}`)
    assert.deepEqual(ports, ['9092 -1', '-1 -1', '-1 5672'])
    assert.deepEqual(
      plans.map(({ update }) => update.laterPorts.kafkaListenPort),
      [9092, 9093, 9094],
    )
  })

  it('go to the oldest member when slot 0 is free', () => {
    const plans = brokerPlans(config, { isSpanning: true, members: members.slice(1).toReversed() })
    const ports = plans.map(({ update }) =>
      Object.values(update.morePorts).flatMap((named) => named.map(({ port }) => port)),
    )
    assert.deepEqual(ports, [[8081, 9092, 5672], []])
  })
})
