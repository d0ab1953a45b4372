// What monitoring and frameworks read: the same clients change the same figures at both brokers.
import assert from 'node:assert/strict'
import { connect } from 'amqplib'
import { eventually } from '#ternmq/test/harness/eventually.ts'

/** The increase of each series during `work`, summed over all labels but `le`. */
const INCREASES = {
  connections: 1,
  connections_opened_total: 2,
  connections_closed_total: 1,
  channels: 2,
  channels_opened_total: 3,
  channels_closed_total: 1,
  global_publishers: 1,
  queues: 2,
  queues_declared_total: 4,
  queues_created_total: 3,
  queues_deleted_total: 1,
  queue_messages_ready: 7,
  queue_messages_unacked: 2,
  global_consumers: 2,
  global_messages_received_total: 14,
  global_messages_routed_total: 14,
  global_messages_unroutable_dropped_total: 4,
  global_messages_unroutable_returned_total: 3,
  global_messages_received_confirm_total: 14,
  global_messages_confirmed_total: 14,
  global_messages_acknowledged_total: 4,
  global_messages_delivered_consume_manual_ack_total: 2,
  global_messages_delivered_consume_auto_ack_total: 0,
  global_messages_delivered_get_manual_ack_total: 5,
  global_messages_delivered_get_auto_ack_total: 1,
  global_messages_get_empty_total: 1,
  global_messages_delivered_total: 8,
  global_messages_redelivered_total: 1,
  message_size_bytes_count: 14,
  message_size_bytes_sum: 7 * 101,
  message_size_bytes_bucket100: 7,
  message_size_bytes_bucket1000: 14,
}

/** Their values depend on the machine. */
const POSITIVE = [
  ...['erlang_uptime_seconds', 'process_resident_memory_bytes', 'resident_memory_limit_bytes'],
  ...[
    'disk_space_available_bytes',
    'disk_space_available_limit_bytes',
    'process_open_fds',
    'process_max_fds',
  ],
  ...['identity_info', 'build_info'],
]

const NODE_FIELDS = ['uptime', 'mem_used', 'mem_limit', 'disk_free', 'disk_free_limit', 'fd_used', 'fd_total']

export async function monitoring(...brokers) {
  for (const broker of brokers) {
    const before = await seriesOf(broker)
    const connection = await work(broker)
    await eventually(async () => {
      const after = await seriesOf(broker)
      const increases = Object.keys(INCREASES).map((name) => [name, after[name] - (before[name] ?? 0)])
      assert.deepEqual(Object.fromEntries(increases), INCREASES)
      for (const name of POSITIVE) assert.ok(after[name] > 0, name)
      await checkApi(broker.api)
    })
    await holdDeadLetter(broker.api, await connection.createConfirmChannel())
    await connection.close()
    await startLikeNServiceBus(broker.api)
  }
}

async function work({ api, port }) {
  await api.expect(201, 'guest PUT vhosts/watched')
  const open = () => connect(`amqp://127.0.0.1:${port}/watched`)
  const [connection, passing] = [await open(), await open()]
  await passing.createChannel()
  await passing.close()
  const [channel, other] = [await connection.createConfirmChannel(), await connection.createChannel()]
  await channel.assertQueue('gone')
  await channel.deleteQueue('gone')
  await channel.assertExchange('x', 'direct')
  for (const type of ['classic', 'quorum', 'classic']) {
    await channel.assertQueue(type, { arguments: { 'x-queue-type': type } })
    await channel.bindQueue(type, 'x', 'both')
  }
  assert.equal(await channel.get('classic'), false)
  for (let at = 0; at < 7; at++) {
    channel.publish('x', 'both', Buffer.alloc(101), { timestamp: 1000 + at })
    channel.publish('x', 'none', Buffer.alloc(0), { mandatory: at < 3 })
  }
  await channel.waitForConfirms()
  await channel.get('classic', { noAck: true })
  channel.ack(await channel.get('classic'))
  channel.nack(await channel.get('classic'))
  channel.ack(await channel.get('classic'))
  channel.ack(await channel.get('classic'))
  channel.ack(await channel.get('classic'))
  await other.prefetch(1)
  for (let at = 0; at < 2; at++) await other.consume('quorum', () => undefined)
  return connection
}

async function seriesOf({ metricsPort }) {
  const text = await (await fetch(`http://127.0.0.1:${metricsPort}/metrics`)).text()
  const sums = {}
  for (const [, name, labels = '', value] of text.matchAll(/^rabbitmq_(\w+)({.*})? (\S+)$/gm)) {
    const key = name + (Number(/\ble="(.*?)"/.exec(labels)?.[1]) || '')
    sums[key] = (sums[key] ?? 0) + Number(value)
  }
  return sums
}

/** The fields of Telegraf's input and of kbudde's exporter. */
async function checkApi(api) {
  const get = (path) => api.expect(200, `guest GET ${path}`)
  const [node] = await get('nodes')
  for (const name of NODE_FIELDS) assert.ok(node[name] > 0, name)
  assert.ok((await get(`nodes/${node.name}/memory`)).memory.total.rss > 0)
  const { publish_in, publish_out } = (await get('exchanges/watched/x')).message_stats
  assert.deepEqual([publish_in, publish_out], [14, 14])
  const stats = (await get('overview')).message_stats
  assert.deepEqual(
    [stats.drop_unroutable, stats.return_unroutable, stats.redeliver, stats.deliver],
    [4, 3, 1, 2],
  )
  const [classic, quorum] = await get('queues/watched')
  assert.equal(classic.head_message_timestamp, 1005)
  assert.equal(quorum.delivery_limit, 20)
}

async function holdDeadLetter(api, channel) {
  await channel.assertQueue('held', {
    ...{ deadLetterExchange: 'missing', overflow: 'reject-publish' },
    arguments: { 'x-queue-type': 'quorum', 'x-dead-letter-strategy': 'at-least-once' },
  })
  for (const body of 'ab') channel.sendToQueue('held', Buffer.from(body))
  await channel.waitForConfirms()
  channel.reject(await channel.get('held'), false)
  const counts = { messages: 2, messages_ready: 1, messages_unacknowledged: 0, messages_dlx: 1 }
  const path = `queues/watched/held?columns=${Object.keys(counts)}`
  await eventually(async () => assert.deepEqual(await api.expect(200, `guest GET ${path}`), counts))
}

/** The requests of its BrokerVerifier. */
async function startLikeNServiceBus(api) {
  const get = (path) => api.expect(200, `guest GET ${path}`)
  assert.equal((await get('overview')).disable_stats, false)
  assert.equal((await get('feature-flags')).find(({ name }) => name === 'stream_queue').state, 'enabled')
  for (const [limit, shown] of [
    [100_000, 100_000],
    [-1, 'unlimited'],
  ]) {
    const policy = {
      pattern: '^quorum$',
      'apply-to': 'quorum_queues',
      definition: { 'delivery-limit': limit },
    }
    await api.send('guest PUT policies/watched/nsb.quorum.delivery-limit', policy)
    await eventually(async () => assert.equal((await get('queues/watched/quorum')).delivery_limit, shown))
  }
  await api.expect(204, 'guest DELETE vhosts/watched')
}
