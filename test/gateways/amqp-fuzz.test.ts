import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import type { Random } from '#ternmq/base/host.ts'
import { QueueMessage } from '#ternmq/broker/queues/model/queue-message.ts'
import { AmqpError, REPLY_CODES } from '#ternmq/modules/amqp/amqp091/codec/amqp-error.ts'
import { PAYLOAD_AT } from '#ternmq/modules/amqp/amqp091/codec/frames.ts'
import { methodFrame, readMethod } from '#ternmq/modules/amqp/amqp091/codec/methods.ts'
import { headWith } from '#ternmq/modules/amqp/amqp091/codec/properties.ts'
import { WireReader } from '#ternmq/modules/amqp/amqp091/codec/wire-reader.ts'
import { AmqpFormat } from '#ternmq/modules/amqp/amqp091/format/amqp-format.ts'
import { HeadScan } from '#ternmq/modules/amqp/amqp091/format/head-scan.ts'
import { TestAmqp } from '#ternmq/modules/amqp/amqp091/test-kit/test-amqp.ts'
import {
  openingFrames,
  publishFrames,
  type TestAmqpClient,
} from '#ternmq/modules/amqp/amqp091/test-kit/test-client.ts'
import { amqpModel } from '#ternmq/modules/amqp/model/amqp-model.ts'
import { HostError } from '#ternmq/modules/amqp/model/types/vhost-error.ts'
import { damaged, drawnFields, drawnProperties, METHOD_NAMES, oneOf } from './drawn-frames.ts'

const ROUNDS = Number(process.env.FUZZ_ROUNDS ?? 100)
const SEED = Number(process.env.FUZZ_SEED ?? 1)

const REQUESTS = METHOD_NAMES.filter(
  (name) => !/-ok|connection|channel|publish|deliver|return|empty/.test(name),
)

describe('random bytes in AMQP', () => {
  it('are a method or a frame error', () => {
    const random = new SeededRandom(SEED)
    for (let round = 0; round < 30 * ROUNDS; round++) {
      const name = oneOf(random, METHOD_NAMES)
      const payload = methodFrame(1, name, drawnFields(random, name)).subarray(PAYLOAD_AT, -1)
      isAccepted(() => readMethod(new WireReader(damaged(random, payload))))
    }
  })

  it('are refused at the publish, or are a head that the broker can read and change later [sweep]', () => {
    const [random, scan, format] = [new SeededRandom(SEED), new HeadScan(), new AmqpFormat()]
    let acceptedCount = 0
    for (let round = 0; round < 30 * ROUNDS; round++) {
      const message = new QueueMessage()
      message.setHead(damaged(random, headWith(drawnProperties(random))))
      if (!isAccepted(() => scan.apply(message))) continue
      acceptedCount++
      message.setHead(format.deadLetterHead({ queue: 'q', reason: 'expired', timeMs: 0 }, message))
      const headers = format.headersOf(message)
      assert.deepEqual([headers['x-first-death-queue'], headers.BCC], ['q', undefined])
    }
    assert.ok(acceptedCount > ROUNDS)
  })

  it('cause no internal error on a connection, and leave nothing behind [sweep]', async (t) => {
    const [amqp, random] = [await TestAmqp.open(t), new SeededRandom(SEED)]
    const { queues } = amqp.test.broker
    const { vhosts } = amqp.test.broker.feature(amqpModel)
    for (let round = 0; round < ROUNDS; round++) {
      if (!queues.find('/', 'a')) amqp.queue('a', { 'x-dead-letter-exchange': '', 'x-max-length': 20 })
      const client = await drawnVisit(amqp, random)
      await amqp.pass(1)
      const held = [...queues.all()]
        .map((queue) => queues.statusOf(queue))
        .filter(({ consumers, unacked }) => consumers + unacked > 0)
      const failed = client.take().filter((each) => each.endsWith(`close ${REPLY_CODES.INTERNAL_ERROR}`))
      assert.deepEqual(
        [round, amqp.errors, failed, held, [...vhosts.connections()].length],
        [round, [], [], [], 0],
      )
    }
    assert.ok(queues.totals.redelivered > 0 && queues.totals.acked > 0)
    assert.equal(amqp.budget.memory.usedBytes, 0)
  })
})

async function drawnVisit(amqp: TestAmqp, random: Random): Promise<TestAmqpClient> {
  const client = await amqp.dial()
  client.write(...openingFrames().map((frame, index) => (index > 0 ? rarelyDamaged(random, frame) : frame)))
  for (let channel = 2; channel < 10; channel++) {
    const frames = Array.from({ length: 8 }, () => rarelyDamaged(random, drawnCommand(random, channel)))
    client.write(methodFrame(channel, 'channel.open'))
    for (const frame of frames) {
      client.write(frame)
      if (randomBelow(random, 4) === 0) await amqp.clock.advance(randomBelow(random, 5))
    }
  }
  if (randomBelow(random, 2) === 0) client.send('connection.close')
  await amqp.clock.advance(randomBelow(random, 10))
  client.connection.destroy()
  return client
}

function isAccepted(read: () => void): boolean {
  try {
    read()
    return true
  } catch (error) {
    if (error instanceof AmqpError || error instanceof HostError) return false
    throw error
  }
}

function rarelyDamaged(random: Random, frame: Buffer): Buffer {
  return randomBelow(random, 50) === 0 ? damaged(random, frame) : frame
}

/** Most commands make sense, so that a channel lives for a while. */
function drawnCommand(random: Random, channel: number): Buffer {
  const kind = randomBelow(random, 20)
  if (kind < 6) return publishFrames(channel, 'a', 'body', kind < 2 ? drawnProperties(random) : {})
  if (kind < 8) return methodFrame(channel, 'basic.consume', { queue: 'a' })
  const name = oneOf(random, kind === 8 ? METHOD_NAMES : REQUESTS)
  const sensible = {
    queue: 'a',
    type: 'headers',
    prefetchSize: 0,
    deliveryTag: 0,
    multiple: true,
    requeue: true,
  }
  return methodFrame(channel, name, { ...drawnFields(random, name), ...(kind > 11 && sensible) })
}
