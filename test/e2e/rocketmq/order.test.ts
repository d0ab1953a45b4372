import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { ClientError } from '#ternmq/client/index.ts'
import { until } from '../../harness/eventually.ts'
import { TestSystem, untilTopic } from '../../harness/test-system.ts'

const topic = 'orders'
const KEYS = ['a', 'b', 'c', 'd', 'e', 'f']
const EVENTS = 25

describe('messages in order', () => {
  it('arrive in order during a rebalance and after a restart of the broker (R13)', async (t) => {
    const system = await TestSystem.start(t)
    const sending = await system.client()
    await sending.admin.createTopic({ topic, queueCount: 4 })
    await untilTopic(sending, topic)
    const producer = sending.producer()
    const last = new Map(KEYS.map((key) => [key, -1]))
    const inHand = new Set<string>()
    const faults: string[] = []
    const handlers = new Set<string>()
    let handledCount = 0
    const consume = async (name: string): Promise<void> => {
      const client = await system.client()
      const consumer = client.consumer({ group: 'g', topic, from: 'earliest', ordered: true })
      void consumer.run(async ({ keys: [key = ''], text }) => {
        const number = Number(text)
        if (inHand.has(key)) faults.push(`${key} ${number}: the key is being processed by another consumer`)
        inHand.add(key)
        // messages after the committed offset may be delivered again, but none may be skipped
        if (number > (last.get(key) ?? -1) + 1) faults.push(`${key} ${number} after ${last.get(key)}`)
        await pause(1)
        last.set(key, number)
        handlers.add(name)
        handledCount++
        inHand.delete(key)
      })
    }
    const send = async (key: string, number: number): Promise<void> => {
      for (;;) {
        try {
          await producer.send({ topic, body: String(number), keys: key }, { hashKey: key })
          return
        } catch (error) {
          assert(error instanceof ClientError && error.retriable, String(error))
        }
      }
    }
    await consume('first')
    for (let number = 0; number < EVENTS; number++) {
      for (const key of KEYS) await send(key, number)
      if (number === 5) await consume('second')
      if (number === 15) {
        await until(() => handlers.size === 2)
        // as in RocketMQ, locks do not survive a restart of the broker (docs/messaging/order.md): messages
        // that are being processed at that time may also be delivered to the other consumer
        await until(() => KEYS.every((each) => last.get(each) === number))
        await system.stopBroker()
        await system.startBroker()
        await until(() => system.broker?.clients.consumerGroup('g')?.clients.length === 2)
      }
    }
    await until(() => KEYS.every((key) => last.get(key) === EVENTS - 1))
    assert.deepEqual(faults, [])
    assert.deepEqual([...handlers].sort(), ['first', 'second'])
    assert.ok(handledCount >= KEYS.length * EVENTS)
  })
})
