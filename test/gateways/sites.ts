import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import type { System } from '#ternmq/server/system/system.ts'
import { type GroupBroker, groupOf } from '../harness/broker-group.ts'
import { eventually, until } from '../harness/eventually.ts'
import { RaftGroup } from '../harness/raft-group.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'
import type { Client, Driver } from './drivers/driver.ts'
import { lineModule } from './line-protocol.ts'

export const PORTS = {
  grpcServerPort: '0',
  kafkaListenPort: '0',
  amqpListenPort: '0',
  mqttListenPort: '0',
  openwireListenPort: '0',
  stompListenPort: '0',
  linePort: '0',
}

/** Brokers of one name that serve all protocols. */
export interface Site {
  readonly cli: TestCli
  /** The process that accepts messages now. */
  leader(): System
  /** Replaces the leader, and resolves when the next one accepts messages. */
  failOver(): Promise<void>
}

/** By the name of the event that `failOver` causes. */
export const sites: Readonly<Record<string, (t: TestContext) => Promise<Site>>> = {
  'a restart of a single broker': async (t) => {
    const { brokers, cli } = await brokersOf(t, 1)
    const [broker = assert.fail()] = brokers
    const failOver = (): Promise<void> => broker.stop().then(() => broker.start(PORTS))
    return { cli, leader: () => broker.system ?? assert.fail('the broker is down'), failOver }
  },
  'the promotion of a slave': async (t) => {
    const { brokers, cli } = await brokersOf(t, 2)
    const [master = assert.fail(), slave = assert.fail()] = brokers
    await until(() => master.status?.slaves[0]?.isInSync === true)
    let leader = master
    const failOver = async (): Promise<void> => {
      await cli.json('broker', 'promote', slave.address, '--force')
      await eventually(() => slave.status?.role !== 'SLAVE' && slave.system?.isReady === true)
      leader = slave
    }
    return { cli, leader: () => leader.system ?? assert.fail('the master is down'), failOver }
  },
  'a crash of the Raft leader': async (t) => {
    const group = await raftGroupOf(t)
    const leader = (): System => group.leader?.system ?? assert.fail('there is no leader')
    return { cli: group.cli, leader, failOver: async () => void (await group.crashLeader()) }
  },
}

export async function raftGroupOf(t: TestContext): Promise<RaftGroup> {
  const group = await RaftGroup.createSteady(t, PORTS)
  for (const member of group.members) member.moreModules = [lineModule]
  await group.startAll()
  return group
}

export function addressAt(system: System | undefined, protocol: string): string {
  return system?.listeners?.port(protocol).address || assert.fail(`there is no port for ${protocol}`)
}

/** Connects a client, which is closed at the end of the test. */
export async function clientAt(t: TestContext, system: System | undefined, driver: Driver): Promise<Client> {
  const client = await driver.connect(addressAt(system, driver.port ?? driver.protocol))
  t.after(() => client.close())
  return client
}

async function brokersOf(t: TestContext, count: number): Promise<{ brokers: GroupBroker[]; cli: TestCli }> {
  const test = await TestSystem.start(t)
  await test.stopBroker()
  const brokers = await groupOf(t, test, count)
  for (const broker of brokers) {
    broker.moreModules = [lineModule]
    await broker.start(PORTS)
  }
  return { brokers, cli: new TestCli(test) }
}
