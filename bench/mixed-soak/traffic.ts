import assert from 'node:assert/strict'
import { publishFrames } from '#ternmq/modules/amqp/amqp091/test-kit/test-client.ts'
import { Fetch } from '#ternmq/modules/kafka/gateway/fetch/fetch-api.ts'
import { CreateTopics } from '#ternmq/modules/kafka/gateway/topics/create-topics.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { fetchOf, partitionsOf } from '#ternmq/modules/kafka/test-kit/test-fetches.ts'
import { committedRecords, TestProducer } from '#ternmq/modules/kafka/test-kit/test-transactions.ts'
import { type Driver, dial } from '../../test/gateways/drivers/driver.ts'
import { type AllPorts, addressOf, DRIVERS } from '../peer/all-protocols.ts'
import { RawAmqp } from '../peer/raw-amqp.ts'

/** The connection of one kind of traffic. */
export interface Session {
  /** Sends the messages with this number and consumes them. It throws if they do not arrive. */
  step(number: number): Promise<void>
  close(): Promise<void>
}

export interface Traffic {
  readonly name: string
  open(ports: AllPorts): Promise<Session>
}

const MESSAGES_PER_TRANSACTION = 10
const ABORT_EVERY = 5
const READ_COMMITTED = 1
/** The bucket keeps the records of Kafka's transactions for this time. */
const RETENTION_MS = 120_000

export const TRAFFIC: readonly Traffic[] = [
  ...DRIVERS.map((driver) => ({ name: driver.protocol, open: (ports: AllPorts) => messages(driver, ports) })),
  { name: 'kafka transactions', open: kafkaTransactions },
  { name: 'amqp transactions', open: amqpTransactions },
]

function textOf(number: number): string {
  return `${number} `.padEnd(1024, 'x')
}

async function messages(driver: Driver, ports: AllPorts): Promise<Session> {
  const name = `soak-${driver.protocol}`
  if (!driver.usesQueues) await createTopic(ports, name)
  const client = await driver.connect(addressOf(ports, driver.protocol))
  return {
    async step(number) {
      await client.send(name, textOf(number))
      // a step that has failed can leave its message
      for (let text = ''; text !== textOf(number); ) {
        const message = await client.receive(name, name)
        await message.ack()
        text = message.text
      }
    },
    close: () => client.close(),
  }
}

/** Does nothing if the topic exists. */
async function createTopic(ports: AllPorts, name: string, retentionMs?: number): Promise<void> {
  const client = new TestKafkaClient(await dial(addressOf(ports, 'kafka')))
  const configs = retentionMs ? [{ name: 'retention.ms', value: String(retentionMs) }] : []
  await client.ask(CreateTopics, { topics: [{ name, partitionCount: 1, replicationFactor: -1, configs }] })
  client.close()
}

async function kafkaTransactions(ports: AllPorts): Promise<Session> {
  const name = 'soak-transactions'
  await createTopic(ports, name, RETENTION_MS)
  const client = new TestKafkaClient(await dial(addressOf(ports, 'kafka')))
  const producer = new TestProducer(async (api, request, codeOf) => {
    assert.equal(codeOf(await client.ask(api, request)), 0, api.name)
    return 0
  }, name)
  await producer.init()
  return {
    async step(number) {
      const isCommit = number % ABORT_EVERY !== 0
      const record = { value: textOf(number) }
      await producer.add(name, [0])
      producer.timeMs = Date.now()
      await producer.send(name, 0, Array(MESSAGES_PER_TRANSACTION).fill(record))
      await producer.addGroup(name)
      await producer.commitOffset(name, name, producer.baseOffset)
      await producer.end(isCommit)
      const request = fetchOf(name, [producer.baseOffset], {
        isolationLevel: READ_COMMITTED,
        maxWaitMs: 15_000,
      })
      const records = committedRecords(partitionsOf(await client.ask(Fetch, request))[0])
      assert.equal(records.length, isCommit ? MESSAGES_PER_TRANSACTION : 0)
    },
    close: async () => client.close(),
  }
}

async function amqpTransactions(ports: AllPorts): Promise<Session> {
  const queue = 'soak-transactions'
  const client = await new RawAmqp(ports.amqp).logIn()
  await client.call('queue.declare', { queue, durable: true })
  await client.call('tx.select')
  await client.call('basic.consume', { queue })
  return {
    async step(number) {
      const isCommit = number % ABORT_EVERY !== 0
      const expected = client.deliveredCount + MESSAGES_PER_TRANSACTION
      const frames = publishFrames(1, queue, textOf(number), { deliveryMode: 2 })
      client.write(...Array<Buffer>(MESSAGES_PER_TRANSACTION).fill(frames))
      await client.call(isCommit ? 'tx.commit' : 'tx.rollback')
      if (!isCommit) return
      await client.until(() => client.deliveredCount >= expected)
      client.send('basic.ack', { deliveryTag: client.deliveredCount, multiple: true })
      await client.call('tx.commit')
    },
    close: async () => client.close(),
  }
}
