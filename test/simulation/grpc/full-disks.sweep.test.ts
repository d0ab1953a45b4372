import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import { VirtualClock } from '#ternmq/base/host/simulated/virtual-clock.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import { ClientType, Code, type Message } from '#ternmq/modules/rocketmq/grpc/codec/generated/definition.ts'
import { timeOf } from '#ternmq/modules/rocketmq/grpc/codec/times.ts'
import {
  assertStatus,
  bodiesOf,
  message,
  receiveRequest,
} from '#ternmq/modules/rocketmq/grpc/test-kit/test-grpc.ts'
import { subscriptionGroupConfig } from '#ternmq/protocol/model/subscription-group-config.ts'
import { silentLog } from '#ternmq/store/test-kit/test-store.ts'
import { flags } from '../cluster/server-flags.ts'
import { ServerMachine } from '../cluster/server-machine.ts'
import { Machine } from '../machine/machine.ts'
import { CAPACITY_BYTES, SimulatedGroup } from '../raft/simulated-group.ts'
import { Tally } from '../tally.ts'
import { Trail } from '../trail.ts'
import { GRPC_PORT, GrpcLink } from './grpc-link.ts'

const MIB = 1024 * 1024
const FLAGS = {
  grpcServerPort: String(GRPC_PORT),
  mappedFileSizeCommitLog: String(4 * MIB),
  defaultInvisibleTimeMills: '2000',
}
const topic = { name: 'orders' }

/** Brokers whose disks another program fills. */
class Site {
  readonly clock = new VirtualClock(1_795_000_000_000)
  readonly machines: readonly ServerMachine[]
  readonly #client: Machine

  constructor(count: number) {
    const { clock } = this
    const random = new SeededRandom('drain')
    const world = {
      clock,
      log: silentLog,
      random,
      network: new SimulatedNetwork(clock, random.fork('network')),
    }
    const single = { part: 'both', flags: { ...flags, ...FLAGS }, capacityBytes: CAPACITY_BYTES } as const
    this.machines =
      count > 1
        ? new SimulatedGroup(world, count, FLAGS).machines
        : [new ServerMachine(world, '10.0.0.1', single)]
    this.#client = new Machine(world, '10.0.1.1', MIB)
    for (const machine of this.machines) machine.start()
  }

  get leader(): Broker | undefined {
    return this.machines.map(({ system }) => system?.broker).find((broker) => broker?.role.isSlave === false)
  }

  newLink(): GrpcLink {
    const hosts = (): string[] => this.machines.map(({ address }) => address)
    return new GrpcLink({ hosts, isCalm: true, tally: new Tally(), trail: new Trail() }, this.#client.host)
  }
}

function leaveFree(machines: readonly ServerMachine[], freeBytes: number): void {
  for (const { disk } of machines) disk.space = () => ({ totalBytes: CAPACITY_BYTES, freeBytes })
}

async function receive(link: GrpcLink, group: string, name = topic.name): Promise<Message[]> {
  const { responses } = await link.call('ReceiveMessage', receiveRequest(group, name, { autoRenew: true }))
  const messages = responses.flatMap((response) => response.message ?? [])
  assertStatus(responses[0]?.status, messages.length > 0 ? 'OK' : 'MESSAGE_NOT_FOUND')
  return messages
}

/** A new client has its messages renewed. Then it acknowledges one, gives one up, and retries one. */
async function drain(link: GrpcLink, name: string): Promise<void> {
  const names = { group: { name }, topic }
  const handleOf = (held: Message | undefined) => ({
    ...names,
    receiptHandle: held?.systemProperties?.receiptHandle,
  })
  await link.start({
    clientType: ClientType.PUSH_CONSUMER,
    subscription: { ...names, subscriptions: [{ topic }] },
  })
  const [done, dead, retried] = await receive(link, name)
  await link.pause(3000)
  const results = [
    await link.call('QueryAssignment', names),
    await link.call('AckMessage', { ...names, entries: [handleOf(done)] }),
    await link.call('ForwardMessageToDeadLetterQueue', handleOf(dead)),
    await link.call('ChangeInvisibleDuration', { ...handleOf(retried), invisibleDuration: timeOf(100) }),
  ]
  for (const { responses } of results) assertStatus(responses[0]?.status, 'OK')
  await link.pause(3000)
  const again = await receive(link, name)
  assert.deepEqual(bodiesOf(again), ['retried'])
  assert.equal((await link.call('AckMessage', { ...names, entries: again.map(handleOf) })).code, Code.OK)
  assert.deepEqual(bodiesOf(await receive(link, 'operator', `%DLQ%${name}`)), ['dead'])
}

async function fillAndDrain(site: Site, isLeaderFull: boolean): Promise<void> {
  const link = site.newLink()
  const send = async (...bodies: string[]) =>
    (await link.call('SendMessage', { messages: bodies.map((body) => message(topic.name, body)) }))
      .responses[0]?.status
  const untilLed = async (): Promise<void> => {
    await link.pause(5000)
    while ((await link.call('QueryRoute', { topic })).code !== Code.OK) await link.pause(1000)
  }
  await untilLed()
  assertStatus(await send('done', 'dead', 'retried'), 'OK')
  const full = site.machines.filter(({ system }) => isLeaderFull || system?.broker !== site.leader)
  leaveFree(full, 5 * MIB)
  await untilLed()
  site.leader?.groups.put(subscriptionGroupConfig('fifo', { consumeMessageOrderly: true }))
  await Promise.all(['new', 'fifo'].map((group) => drain(site.newLink(), group)))
  assertStatus(await send('more'), 'INTERNAL_SERVER_ERROR', /full/)

  for (const machine of site.machines) machine.crash('kill')
  leaveFree(full, 5 * MIB)
  await untilLed()
  assert.deepEqual(await receive(link, 'new'), [])
  await drain(site.newLink(), 'restarted')

  leaveFree(full, 3 * MIB)
  await link.pause(3000)
  const end = site.leader?.store.log.end
  const { responses } = await link.call('ReceiveMessage', receiveRequest('late', topic.name))
  if (isLeaderFull)
    assert.deepEqual(bodiesOf(responses.flatMap((each) => each.message ?? [])), ['done', 'dead', 'retried'])
  else assertStatus(responses[0]?.status, 'INTERNAL_SERVER_ERROR', /cannot record the pop.*full/)
  assert.equal(site.leader?.store.log.end, end)
}

describe('5.x consumers continue while sends are refused, and leave the space of one log file,', () => {
  for (const [name, count, isLeaderFull] of [
    ['at a single broker', 1, true],
    ['in a Raft group whose disks are all full', 3, true],
    ['in a Raft group whose followers are full', 3, false],
  ] as const)
    it(name, async () => {
      const site = new Site(count)
      await site.clock.advanceUntilSettled(fillAndDrain(site, isLeaderFull), 120_000)
    })
})

describe('an acknowledgement that was confirmed survives a kill', () => {
  const bodies = Array.from({ length: 30 }, (_, index) => `m${index}`)
  for (const [name, fill] of [
    ['if pops are no longer recorded', (site: Site) => leaveFree(site.machines, 4 * MIB)],
    [
      'if another program takes each free block',
      (site: Site) => {
        for (const { disk } of site.machines) disk.isFilledExternally = true
      },
    ],
  ] as const)
    it(name, async () => {
      const site = new Site(1)
      const link = site.newLink()
      const ack = async (held: Message): Promise<void> => {
        const entries = [{ receiptHandle: held.systemProperties?.receiptHandle }]
        assert.equal((await link.call('AckMessage', { group: { name: 'g' }, topic, entries })).code, Code.OK)
      }
      const take = async (): Promise<Message[]> => {
        const { responses } = await link.call(
          'ReceiveMessage',
          receiveRequest('g', topic.name, { batchSize: 10, invisibleDuration: timeOf(60_000) }),
        )
        return responses.flatMap((response) => response.message ?? [])
      }
      const run = async (): Promise<void> => {
        await link.pause(5000)
        await link.call('QueryRoute', { topic })
        await link.call('SendMessage', { messages: bodies.map((body) => message(topic.name, body)) })
        const early = await take()
        await link.pause(2000)
        fill(site)
        await link.pause(12_000)
        assert.ok(site.leader?.store.isSpareSpaceLow)
        const [second, third] = [await take(), await take()]
        // one message of each pop stays open
        const open = [early.pop(), second.shift(), third.pop()].flatMap((each) => each ?? [])
        for (const held of [...early, ...second.reverse(), ...third]) await ack(held)
        for (const machine of site.machines) machine.crash('kill')
        await link.pause(70_000)
        const again = [...(await take()), ...(await take()), ...(await take())]
        assert.equal(open.length, 3)
        assert.deepEqual(bodiesOf(again).sort(), bodiesOf(open).sort())
      }
      await site.clock.advanceUntilSettled(run(), 300_000)
    })
})
