// Shared by the checks of `sdk.mjs`.
import { connect } from '../../../dist/client/index.js'
import { until } from './checks.mjs'

export const namesrv = process.argv[2]

/** Connection options that the target requires: credentials or TLS. */
const options = JSON.parse(process.env.SDK_OPTIONS ?? '{}')

export const client = await connect({ namesrv, ...options })
export const producer = client.producer({ group: 'sdk', timeoutMs: 15_000 })

/** Connects another client with additional options. */
export function another(more = {}) {
  return connect({ namesrv, ...options, ...more })
}

/** Creates a topic for one check and waits until messages can be sent to it. */
export async function newTopic(name, queueCount = 4) {
  await client.admin.createTopic({ topic: name, queueCount })
  await until(async () => (await client.admin.queues(name).catch(() => [])).length === queueCount)
  return name
}

/** Collects consumed messages in a list. */
export function collect(how, handler = () => undefined, by = client) {
  const seen = []
  const consumer = by.consumer({ from: 'earliest', ...how })
  void consumer.run(async (message, context) => {
    await handler(message, context)
    seen.push(message)
  })
  return { seen, consumer }
}

export const textsOf = (messages) => messages.map(({ text }) => text).sort()

/** Sends messages one after the other. */
export async function sendAll(topic, texts) {
  for (const body of texts) await producer.send({ topic, body })
}

/** Waits until a group has dead letters and returns them. */
export async function deadLetters(group) {
  const topic = `%DLQ%${group}`
  const dead = []
  const lite = client.litePull({ group: `${group}-dead`, from: 'earliest', autoCommit: false })
  await until(async () => (await client.admin.route(topic).catch(() => undefined)) !== undefined)
  const { brokerDatas } = await client.admin.route(topic)
  await lite.assign([{ topic, brokerName: brokerDatas[0].brokerName, queueId: 0 }])
  await until(async () => dead.push(...(await lite.pull({ waitMs: 1000 }))) > 0)
  await lite.close()
  return dead
}
