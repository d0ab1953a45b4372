// Reply codes and texts. Each case gets a channel, a queue Q with one message, and a direct exchange X that Q is bound
// to. N is an unused name. A text with class and method closes the channel, the others close the connection.
// `...` stands for a detail that RabbitMQ prints as an Erlang term.
import assert from 'node:assert/strict'
import { call, tx } from './methods.mjs'
import { QUORUM } from './scene.mjs'

const BODY = Buffer.from('a')
const REPLY_TO = 'amq.rabbitmq.reply-to'

const declare =
  (args, options) =>
  (c, { N }) =>
    c.assertQueue(N, { arguments: args, ...options })
const redeclare =
  (options) =>
  (c, { Q }) =>
    c.assertQueue(Q, options)
const send =
  (options) =>
  (c, { Q }) =>
    c.sendToQueue(Q, BODY, options)
const consume =
  (options) =>
  (c, { Q }) =>
    c.consume(Q, () => undefined, options)
const stream = declare({ 'x-queue-type': 'stream' })
const confirms = (c) => call(c, 85, 10, { nowait: false })

/** The expected text, and the steps. */
const CASES = {
  'get-missing': ["404 60.70 NOT_FOUND - no queue 'N' in vhost '/'", (c, { N }) => c.get(N)],
  'consume-missing': ["404 60.20 NOT_FOUND - no queue 'N' in vhost '/'", (c, { N }) => c.consume(N)],
  'purge-missing': ["404 50.30 NOT_FOUND - no queue 'N' in vhost '/'", (c, { N }) => c.purgeQueue(N)],
  'publish-missing': [
    "404 60.40 NOT_FOUND - no exchange 'N' in vhost '/'",
    (c, { N }) => c.publish(N, '', BODY),
  ],
  'bind-missing-queue': [
    "404 50.20 NOT_FOUND - no queue 'N' in vhost '/'",
    (c, { N, X }) => c.bindQueue(N, X, ''),
  ],
  'bind-missing-exchange': [
    "404 50.20 NOT_FOUND - no exchange 'N' in vhost '/'",
    (c, { N, Q }) => c.bindQueue(Q, N, ''),
  ],
  'no-latest-queue': ['404 60.70 NOT_FOUND - no previously declared queue', (c) => c.get('')],
  'reserved-queue': [
    "403 50.10 ACCESS_REFUSED - queue name 'amq.mine' contains reserved prefix 'amq.*'",
    (c) => c.assertQueue('amq.mine'),
  ],
  'reserved-exchange': [
    "403 40.10 ACCESS_REFUSED - exchange name 'amq.mine' contains reserved prefix 'amq.*'",
    (c) => c.assertExchange('amq.mine', 'direct'),
  ],
  'delete-standard-exchange': [
    "403 40.20 ACCESS_REFUSED - deletion of system exchange 'amq.direct' in vhost '/' not allowed",
    (c) => c.deleteExchange('amq.direct'),
  ],
  'bind-default-exchange': [
    '403 50.20 ACCESS_REFUSED - operation not permitted on the default exchange',
    (c, { Q }) => c.bindQueue(Q, '', 'a'),
  ],
  'internal-exchange': [
    "403 60.40 ACCESS_REFUSED - cannot publish to internal exchange 'N' in vhost '/'",
    (c, { N }) => c.assertExchange(N, 'direct', { internal: true }),
    (c, { N }) => c.publish(N, '', BODY),
  ],
  'after-exclusive-consumer': [
    "403 60.20 ACCESS_REFUSED - queue 'Q' in vhost '/' in exclusive use",
    consume({ exclusive: true }),
    consume(),
  ],
  'late-exclusive-consumer': [
    "403 60.20 ACCESS_REFUSED - queue 'Q' in vhost '/' in exclusive use",
    consume(),
    consume({ exclusive: true }),
  ],
  'other-durability': [
    "406 50.10 PRECONDITION_FAILED - inequivalent arg 'durable' for queue 'Q' in vhost '/': received 'false' but current is 'true'",
    redeclare({ durable: false }),
  ],
  'other-ttl': [
    "406 50.10 PRECONDITION_FAILED - inequivalent arg 'x-message-ttl' for queue 'Q' in vhost '/': received the value '1000' of type 'short' but current is none",
    redeclare({ messageTtl: 1000 }),
  ],
  'other-limit': [
    "406 50.10 PRECONDITION_FAILED - inequivalent arg 'x-max-length' for queue 'N' in vhost '/': received '2' but current is '1'",
    declare({ 'x-max-length': 1 }),
    declare({ 'x-max-length': 2 }),
  ],
  'other-queue-type': [
    "406 50.10 PRECONDITION_FAILED - inequivalent arg 'x-queue-type' for queue 'Q' in vhost '/': received 'quorum' but current is 'classic'",
    redeclare({ arguments: QUORUM }),
  ],
  'other-exchange-type': [
    "406 40.10 PRECONDITION_FAILED - inequivalent arg 'type' for exchange 'X' in vhost '/': received 'topic' but current is 'direct'",
    (c, { X }) => c.assertExchange(X, 'topic'),
  ],
  'unknown-exchange-type': [
    "406 40.10 PRECONDITION_FAILED - unknown exchange type 'odd'",
    (c, { N }) => c.assertExchange(N, 'odd'),
  ],
  'negative-ttl': [
    "406 50.10 PRECONDITION_FAILED - invalid arg 'x-message-ttl' for queue 'N' in vhost '/'...",
    declare({ 'x-message-ttl': -1 }),
  ],
  'zero-expiry': [
    "406 50.10 PRECONDITION_FAILED - invalid arg 'x-expires' for queue 'N' in vhost '/'...",
    declare({ 'x-expires': 0 }),
  ],
  'limit-as-text': [
    "406 50.10 PRECONDITION_FAILED - invalid arg 'x-max-length' for queue 'N' in vhost '/'...",
    declare({ 'x-max-length': '1' }),
  ],
  'unknown-overflow': [
    "406 50.10 PRECONDITION_FAILED - invalid arg 'x-overflow' for queue 'N' in vhost '/'...",
    declare({ 'x-overflow': 'odd' }),
  ],
  'dead-key-alone': [
    "406 50.10 PRECONDITION_FAILED - invalid arg 'x-dead-letter-routing-key' for queue 'N' in vhost '/'...",
    declare({ 'x-dead-letter-routing-key': 'a' }),
  ],
  'transient-quorum': [
    "406 50.10 PRECONDITION_FAILED - invalid property 'non-durable' for queue 'N' in vhost '/'",
    declare(QUORUM, { durable: false }),
  ],
  'exclusive-quorum': [
    "406 50.10 PRECONDITION_FAILED - invalid property 'exclusive-owner' for queue 'N' in vhost '/'",
    declare(QUORUM, { exclusive: true }),
  ],
  'queue-not-empty': [
    "406 50.40 PRECONDITION_FAILED - queue 'Q' in vhost '/' not empty",
    (c, { Q }) => c.deleteQueue(Q, { ifEmpty: true }),
  ],
  'queue-in-use': [
    "406 50.40 PRECONDITION_FAILED - queue 'Q' in vhost '/' in use",
    consume(),
    (c, { Q }) => c.deleteQueue(Q, { ifUnused: true }),
  ],
  'exchange-in-use': [
    "406 40.20 PRECONDITION_FAILED - exchange 'X' in vhost '/' in use",
    (c, { X }) => c.deleteExchange(X, { ifUnused: true }),
  ],
  'unknown-tag': [
    '406 60.80 PRECONDITION_FAILED - unknown delivery tag 7',
    (c) => c.ack({ fields: { deliveryTag: 7 } }),
  ],
  'tag-without-ack': [
    '406 60.90 PRECONDITION_FAILED - unknown delivery tag 1',
    async (c, { Q }) => c.reject(await c.get(Q, { noAck: true })),
  ],
  'other-user-id': [
    "406 60.40 PRECONDITION_FAILED - user_id property set to 'other' but authenticated user was 'guest'",
    send({ userId: 'other' }),
  ],
  'bad-expiration': [
    "406 60.40 PRECONDITION_FAILED - invalid expiration 'soon'...",
    send({ expiration: 'soon' }),
  ],
  'cc-as-text': ['406 60.40 PRECONDITION_FAILED - invalid message...', send({ headers: { CC: 'a' } })],
  'reply-without-consumer': [
    '406 60.40 PRECONDITION_FAILED - fast reply consumer does not exist',
    send({ replyTo: REPLY_TO }),
  ],
  'reply-with-acks': [
    '406 60.20 PRECONDITION_FAILED - reply consumer cannot acknowledge',
    (c) => c.consume(REPLY_TO),
  ],
  'commit-without-tx': ['406 90.20 PRECONDITION_FAILED - channel is not transactional', tx.commit],
  'confirms-after-tx': [
    '406 85.10 PRECONDITION_FAILED - cannot switch from tx to confirm mode',
    tx.select,
    confirms,
  ],
  'tx-after-confirms': [
    '406 90.10 PRECONDITION_FAILED - cannot switch from confirm to tx mode',
    confirms,
    tx.select,
  ],
  'reused-consumer-tag': [
    "530 NOT_ALLOWED - attempt to reuse consumer tag 'a'",
    consume({ consumerTag: 'a' }),
    consume({ consumerTag: 'a' }),
  ],
  immediate: [
    '540 NOT_IMPLEMENTED - immediate=true',
    (c) => c.sendMessage({ exchange: '', routingKey: '', immediate: true }, {}, BODY),
  ],
  'prefetch-size': [
    '540 NOT_IMPLEMENTED - prefetch_size!=0 (1)',
    (c) => call(c, 60, 10, { prefetchSize: 1 }),
  ],
  'recover-without-requeue': [
    '540 NOT_IMPLEMENTED - requeue=false',
    (c) => call(c, 60, 110, { requeue: false }),
  ],
  'stream-without-prefetch': [
    "406 60.20 PRECONDITION_FAILED - consumer prefetch count is not set for stream queue 'N' in vhost '/'",
    stream,
    (c, { N }) => c.consume(N),
  ],
  'stream-without-acks': [
    "540 NOT_IMPLEMENTED - automatic acknowledgement not supported by stream queue 'N' in vhost '/'",
    stream,
    (c) => c.prefetch(1),
    (c, { N }) => c.consume(N, undefined, { noAck: true }),
  ],
  'stream-get': [
    "540 NOT_IMPLEMENTED - basic.get not supported by stream queues queue 'N' in vhost '/'",
    stream,
    (c, { N }) => c.get(N),
  ],
  'flow-off': ['540 NOT_IMPLEMENTED - active=false', (c) => call(c, 20, 20, { active: false })],
}

export const refusalChecks = Object.fromEntries(
  Object.entries(CASES).map(([name, [expected, ...steps]]) => [
    `refuses-${name}`,
    (s) => refuses(s, expected, steps),
  ]),
)

async function refuses(s, expected, steps) {
  const names = { Q: await s.queue({}, 'a'), X: await s.exchange('direct'), N: s.name }
  await s.channel.bindQueue(names.Q, names.X, '')
  const refusal = await s.refusal(async (channel) => {
    for (const step of steps) await step(channel, names)
  })
  const [start, rest] = expected.replaceAll(/'([QXN])'/g, (_, letter) => `'${names[letter]}'`).split('...')
  assert.equal(rest === undefined ? refusal : refusal?.slice(0, start.length), start)
  if (expected.startsWith('4')) await s.channel.checkQueue(names.Q)
}
