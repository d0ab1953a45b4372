import assert from 'node:assert/strict'
import { it } from 'node:test'
import { SILENT_LOG } from '#ternmq/base/silent-log.ts'
import { PRODUCE } from '#ternmq/modules/kafka/gateway/produce/produce-api.ts'
import { SaslAuthenticate, SaslHandshake } from '#ternmq/modules/kafka/gateway/sasl/sasl-api.ts'
import { CreateTopics } from '#ternmq/modules/kafka/gateway/topics/create-topics.ts'
import { batchOf, produceOf } from '#ternmq/modules/kafka/test-kit/test-batches.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { decodeMessage } from '#ternmq/protocol/message/message-codec.ts'
import { KAFKA_PORT } from '../kafka/kafka-link.ts'
import { contentOf, inflict, pathsIn } from '../machine/file-faults.ts'
import { ADMIN, Replicas } from './replicas.ts'

const TOPIC = 'whole'
const BATCH_COUNT = 30

/** They fill more than one file of the index, which ends within a batch. */
const KEYS = Array.from({ length: 5 * BATCH_COUNT }, (_, offset) => `k${offset}`)

async function fill({ clientMachine, clock, leading }: Replicas): Promise<void> {
  const address = { host: leading?.address ?? '', port: KAFKA_PORT }
  const client = new TestKafkaClient(await clientMachine.host.net.connect(address, 1000))
  await client.ask(SaslHandshake, { mechanism: 'PLAIN' })
  await client.ask(SaslAuthenticate, { authBytes: Buffer.from(`\0${ADMIN.accessKey}\0${ADMIN.secretKey}`) })
  await client.ask(CreateTopics, { topics: [{ name: TOPIC }] })
  for (let from = 0; from < KEYS.length; from += BATCH_COUNT) {
    const records = KEYS.slice(from, from + BATCH_COUNT).map((key) => ({ key, value: key }))
    const batch = batchOf(records, { compression: 'gzip', baseTimeMs: clock.nowMs() })
    assert.equal(
      (await client.ask(PRODUCE, produceOf(TOPIC, [batch]))).topics[0]?.partitions[0]?.errorCode,
      0,
    )
  }
  client.close()
}

async function start(replicas: Replicas): Promise<void> {
  for (const machine of replicas.machines) machine.start()
  await replicas.until(() => replicas.problem)
}

async function scrub(replicas: Replicas): Promise<void> {
  for (const { system } of replicas.machines) await system?.broker?.store.scrubber.runPass()
  await replicas.pause(12_000)
}

async function checkKeys({ machines }: Replicas): Promise<void> {
  const query = { topic: TOPIC, countMax: 9, isUniqueKey: false, beginMs: 0, endMs: 2 ** 50 }
  for (const { address, system } of machines)
    for (const [offset, key] of KEYS.entries()) {
      if (offset % 7 > 0) continue
      const found = await system?.broker?.messages.byKey({ ...query, key })
      assert.deepEqual(
        found?.map((each) => decodeMessage(each).queueOffset),
        [offset],
        `${key} at ${address}`,
      )
    }
}

for (const shape of ['group', 'pair'] as const)
  it(`each replica of a ${shape} finds the keys of whole batches, also after repairs`, async () => {
    const errors: string[] = []
    const note = (_: object, text: string): void => void errors.push(text)
    const replicas = new Replicas(shape, { seed: 'batches', log: { ...SILENT_LOG, error: note, warn: note } })
    await replicas.startNamesrv()
    await start(replicas)
    await replicas.finish('the sends', fill(replicas))
    await replicas.finish('a checkpoint', replicas.pause(12_000))
    await replicas.finish('the queries', checkKeys(replicas))
    errors.length = 0
    await replicas.finish('scrubbing', scrub(replicas))
    assert.deepEqual(errors, [])

    const queue = replicas.leader.store.queues.existing(TOPIC, 0)
    const entries = replicas.machines.map((_, index) => queue?.entrySync(index * BATCH_COUNT))
    for (const [index, machine] of replicas.machines.entries()) {
      machine.retire()
      const { disk } = machine
      const { count, physicalOffset } = entries[index] ?? assert.fail()
      assert.equal(count, BATCH_COUNT)
      const [path = ''] = pathsIn(disk, 'commitlog/')
      const at = physicalOffset + (index === 1 ? 0 : 200)
      inflict(disk, { path, fault: 'zeroed', at, content: contentOf(disk, path)?.fill(0, at, at + 50) })
      const lost = index === 0 ? [] : pathsIn(disk, 'index/').slice(1)
      for (const path of lost) inflict(disk, { path, fault: 'deleted', at: 0, content: undefined })
    }
    await start(replicas)
    await replicas.finish('scrubbing', scrub(replicas))
    await replicas.finish('the queries', checkKeys(replicas))
  })
