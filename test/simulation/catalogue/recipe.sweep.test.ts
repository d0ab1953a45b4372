import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { it } from 'node:test'
import { Metadata } from '#ternmq/modules/kafka/gateway/topics/metadata.ts'
import { parseJavaProperties } from '#ternmq/protocol/bytes/java-properties.ts'
import { flags } from '../cluster/server-flags.ts'
import { ServerMachine } from '../cluster/server-machine.ts'
import { CAPACITY_BYTES } from '../raft/simulated-group.ts'
import { TestSite } from './test-site.ts'

/** The settings of a.conf and b.conf. */
function filesOfRecipe(): Record<string, string>[] {
  const page = readFileSync(new URL('../../../../docs/operations/raft.md', import.meta.url), 'utf8')
  const [first, changes] = Array.from(page.matchAll(/```properties\n(.*?)```/gs), ([, text = '']) =>
    Object.fromEntries(parseJavaProperties(text)),
  )
  return [{ ...first }, { ...first, ...changes }]
}

it('the recipe for two groups on three machines serves a new topic to Kafka and MQTT clients', async () => {
  const test = new TestSite()
  const machines = filesOfRecipe().flatMap((file, group) =>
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
