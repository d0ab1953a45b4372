// The driver of the official gRPC client for Node.js. ../driver.mjs describes its requests.
import { createInterface } from 'node:readline'
import { format } from 'node:util'
import rocketmq from 'rocketmq-client-nodejs'
import definition from 'rocketmq-client-nodejs/proto/apache/rocketmq/v2/definition_pb.js'

const { ConsumeResult, FilterExpression, Producer, PushConsumer, SimpleConsumer } = rocketmq
const { FilterType, TransactionResolution } = definition

const clients = new Map()
/** The last delivery of each message, by client and id. */
const deliveries = new Map()

const respond = (response) => process.stdout.write(`=${JSON.stringify(response)}\n`)
const log = (...words) => process.stderr.write(`${format(...words)}\n`)

const described = (view) => ({
  ...{ id: view.messageId, body: view.body.toString(), tag: view.tag, keys: view.keys },
  ...{
    properties: Object.fromEntries(view.properties),
    messageGroup: view.messageGroup,
    attempt: view.deliveryAttempt,
  },
})

/** Reports the message, and returns whether it succeeds. */
function judge(client, view) {
  respond({ client, message: described(view) })
  return view.properties.get('verdict') !== 'no'
}

async function start(Client, { client, accessKey, secretKey }, options) {
  const started = new Client({
    endpoints: process.env.GRPC_ENDPOINTS,
    sslEnabled: process.env.GRPC_TLS === 'true',
    namespace: '',
    requestTimeout: 30_000,
    sessionCredentials: accessKey && { accessKey, accessSecret: secretKey },
    logger: { debug() {}, info() {}, warn: log, error: log },
    ...options,
  })
  await started.startup()
  clients.set(client, started)
}

const subscription = ({ topic, otherTopics = [], group, filter, isSql }) => ({
  consumerGroup: group,
  subscriptions: new Map([
    [topic, new FilterExpression(filter, isSql ? FilterType.SQL : FilterType.TAG)],
    ...otherTopics.map((other) => [other, new FilterExpression('no-such-tag')]),
  ]),
})

const operations = {
  producer(request) {
    const { COMMIT, ROLLBACK } = TransactionResolution
    const check = async (view) => (judge(request.client, view) ? COMMIT : ROLLBACK)
    return start(Producer, request, { topic: request.topic, checker: { check } })
  },

  simple: (request) => start(SimpleConsumer, request, { ...subscription(request), awaitDuration: 5000 }),

  push(request) {
    const consume = (view) => (judge(request.client, view) ? ConsumeResult.SUCCESS : ConsumeResult.FAILURE)
    return start(PushConsumer, request, { ...subscription(request), messageListener: { consume } })
  },

  async send(
    { topic, body, tag, keys, properties = {}, messageGroup, deliveryMs, transaction: end },
    producer,
  ) {
    const message = {
      ...{ topic, body: Buffer.from(body), tag, keys, messageGroup },
      properties: new Map(Object.entries(properties)),
      deliveryTimestamp: deliveryMs && new Date(deliveryMs),
    }
    const transaction = end && producer.beginTransaction()
    const { messageId, recallHandle } = await producer.send(message, transaction)
    if (end === 'commit') await transaction.commit()
    if (end === 'rollback') await transaction.rollback()
    return { id: messageId, recallHandle }
  },

  recall: async ({ topic, recallHandle }, producer) => ({
    id: (await producer.recallMessage(topic, recallHandle)).messageId,
  }),

  async receive({ client, seconds }, consumer) {
    const views = await consumer.receive(32, seconds * 1000)
    for (const view of views) deliveries.set(`${client} ${view.messageId}`, view)
    return views.map(described)
  },

  ack: ({ client, messageId }, consumer) => consumer.ack(deliveries.get(`${client} ${messageId}`)),

  invisible: ({ client, messageId, seconds }, consumer) =>
    consumer.changeInvisibleDuration(deliveries.get(`${client} ${messageId}`), seconds * 1000),

  stop: (_, client) => client.shutdown(),
}

createInterface(process.stdin)
  .on('line', async (line) => {
    const request = JSON.parse(line)
    try {
      respond({ id: request.id, result: await operations[request.op](request, clients.get(request.client)) })
    } catch (error) {
      respond({ id: request.id, error: String(error) })
    }
  })
  .on('close', () => process.exit(0))
