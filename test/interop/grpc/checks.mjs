// The checks of the official gRPC clients in Go, Python, Node.js and Rust. Each has the message
// type of its topic, and may name features that not all clients have.
import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import { controlTarget, until } from '../node/checks.mjs'

/** May publish and subscribe in the checks `signed` and `wrong-secret`. */
export const shop = { accessKey: 'shop', secretKey: 'shop-secret' }

/** RocketMQ's proxy allows no shorter time. */
const SHORTEST_INVISIBLE_S = 10
const FAILS = { verdict: 'no' }
const numbered = (count, fieldsOf = () => ({})) =>
  Array.from({ length: count }, (_, n) => ({ body: `m${n}`, ...fieldsOf(n) }))
const bodies = (messages) => messages.map(({ body }) => body)
/** A push consumer may get a message twice. */
const distinct = (messages) => [...new Set(bodies(messages))]
/** RocketMQ delivers a transaction again for each check that it has begun before the commit. */
const commits = process.env.GRPC_SERVER === 'proxy' ? distinct : bodies
const sameBodies = (actual, expected) => assert.deepEqual(distinct(actual).sort(), bodies(expected).sort())
const arrival = (consumer, count) => until(() => distinct(consumer.seen).length >= count)

const inGroups = numbered(18, (n) => ({ messageGroup: `order-${n % 3}` }))
function assertOrderly(received) {
  for (const group of ['order-0', 'order-1', 'order-2']) {
    const isOfGroup = ({ messageGroup }) => messageGroup === group
    assert.deepEqual(distinct(received.filter(isOfGroup)), bodies(inGroups.filter(isOfGroup)))
  }
}

const labelled = numbered(12, (n) => ({ tag: ['red', 'green', 'blue'][n % 3], properties: { n: String(n) } }))
const byTags = { fields: { filter: 'red || blue' }, wanted: labelled.filter(({ tag }) => tag !== 'green') }
const bySql = {
  fields: { filter: "n > 4 AND TAGS <> 'red'", isSql: true },
  wanted: labelled.filter(({ tag }, n) => n > 4 && tag !== 'red'),
}

const simpleFilter = ({ fields, wanted }) => ({
  type: 'NORMAL',
  async run(t) {
    const [consumer] = await Promise.all([t.simple(fields), t.send(labelled)])
    sameBodies([...(await consumer.take(wanted.length)), ...(await consumer.receive())], wanted)
  },
})

const pushFilter = ({ fields, wanted }) => ({
  type: 'NORMAL',
  needs: 'push',
  async run(t) {
    const [consumer] = await Promise.all([t.push(fields), t.send(labelled)])
    await arrival(consumer, wanted.length)
    sameBodies(consumer.seen, wanted)
  },
})

/** Checks with a server that requires no signatures. */
export const openChecks = {
  normal: {
    type: 'NORMAL',
    async run(t) {
      const sent = numbered(8, (n) => ({
        body: n === 0 ? 'x'.repeat(1_000_000) : `消息 ${n} 🐦`,
        ...{ tag: `tag${n}`, keys: [`a${n}`, `b${n}`], properties: { city: '杭州', n: String(n) } },
      }))
      const [consumer, receipts] = await Promise.all([t.simple(), t.send(sent)])
      const received = await consumer.take(sent.length)
      assert.equal(received.length, sent.length)
      for (const [n, message] of sent.entries()) {
        const { body, tag, keys, properties, attempt } = received.find(({ id }) => id === receipts[n].id)
        assert.ok(body === message.body, `the body of message ${n} differs`)
        assert.deepEqual(
          [tag, keys.sort(), properties.city, properties.n, attempt],
          [message.tag, message.keys, '杭州', String(n), 1],
        )
      }
      await consumer.call('stop')
    },
  },

  'long-polling': {
    type: 'NORMAL',
    async run(t) {
      const [consumer, producer] = await Promise.all([t.simple(), t.producer()])
      assert.deepEqual(await consumer.receive(), [], 'the call ends without an error')
      const [received] = await Promise.all([consumer.take(1), producer.send({ body: 'late' })])
      assert.deepEqual(bodies(received), ['late'])
      await producer.call('stop')
    },
  },

  redelivery: {
    type: 'NORMAL',
    async run(t) {
      const [consumer] = await Promise.all([t.simple(), t.send(numbered(2))])
      const startMs = Date.now()
      const [done, forgotten] = await consumer.hold(2, SHORTEST_INVISIBLE_S)
      const refusal = await consumer.ack(done).then(
        () => undefined,
        (error) => error,
      )
      // on a very slow machine both messages return
      const wasInTime = Date.now() - startMs < SHORTEST_INVISIBLE_S * 1000
      const again = []
      while (!again.some(({ id }) => id === forgotten.id)) again.push(...(await consumer.take(1)))
      assert.equal(again.find(({ id }) => id === forgotten.id).attempt, 2)
      if (wasInTime) assert.deepEqual([refusal, again.length], [undefined, 1])
    },
  },

  invisible: {
    type: 'NORMAL',
    needs: 'invisible',
    async run(t) {
      const [consumer] = await Promise.all([t.simple(), t.send(numbered(1))])
      const [first] = await consumer.hold(1)
      await consumer.setInvisible(first, 300)
      await consumer.setInvisible(first, 1)
      const [second] = await consumer.hold(1)
      assert.deepEqual([second.id, second.attempt], [first.id, 2])
      await consumer.setInvisible(second, 300)
      await consumer.ack(second)
    },
  },

  push: {
    type: 'NORMAL',
    needs: 'push',
    async run(t) {
      // Clients drop a message whose digest they compute otherwise. Some of these checksums begin with 0.
      const sent = numbered(64)
      const [consumer] = await Promise.all([t.push(), t.send(sent)])
      await arrival(consumer, sent.length)
      sameBodies(consumer.seen, sent)
    },
  },

  'push-topics': {
    type: 'NORMAL',
    needs: 'otherTopics',
    async run(t) {
      const otherTopics = ['normal', 'push', 'tags', 'sql'].map((name) => name + process.env.GRPC_SUFFIX)
      const [consumer] = await Promise.all([t.push({ otherTopics }), t.send(numbered(1))])
      await arrival(consumer, 1)
    },
  },

  tags: simpleFilter(byTags),
  sql: simpleFilter(bySql),
  'push-tags': pushFilter(byTags),
  'push-sql': pushFilter(bySql),

  'push-retry': {
    type: 'NORMAL',
    needs: 'push',
    async run(t) {
      const [consumer] = await Promise.all([
        t.push(),
        t.send([{ body: 'bad', properties: FAILS }, { body: 'good' }]),
      ])
      const attempts = (wanted) => [
        ...new Set(consumer.seen.filter(({ body }) => body === wanted).map(({ attempt }) => attempt)),
      ]
      await until(() => attempts('bad').length >= 2 && attempts('good').length >= 1)
      assert.deepEqual(await t.deadLetters(), ['bad'])
      assert.deepEqual([attempts('bad'), attempts('good')], [[1, 2], [1]])
      await t.redrive(consumer, 'bad')
    },
  },

  fifo: {
    type: 'FIFO',
    async run(t) {
      const [consumer] = await Promise.all([t.simple(), t.send(inGroups)])
      assertOrderly(await consumer.take(inGroups.length))
    },
  },

  'push-fifo': {
    type: 'FIFO',
    needs: 'push',
    async run(t) {
      const sent = inGroups.with(4, { ...inGroups[4], properties: FAILS })
      const [consumer] = await Promise.all([t.push(), t.send(sent)])
      await arrival(consumer, sent.length)
      assertOrderly(consumer.seen)
      assert.deepEqual(await t.deadLetters(), ['m4'])
      assert.equal(consumer.seen.filter(({ body }) => body === 'm4').length, 2)
      await t.redrive(consumer, 'm4')
    },
  },

  delay: {
    type: 'DELAY',
    async run(t) {
      const [consumer, producer] = await Promise.all([t.simple(), t.producer()])
      const deliveryMs = secondsFromNow(4)
      await producer.send({ body: 'later', deliveryMs })
      assert.deepEqual(bodies(await consumer.take(1)), ['later'])
      // RocketMQ's timers have steps of a second
      assert.ok(Date.now() >= deliveryMs - 1000, `${deliveryMs - Date.now()} ms early`)
    },
  },

  recall: {
    type: 'DELAY',
    needs: 'recall',
    async run(t) {
      const [consumer, producer] = await Promise.all([t.simple(), t.producer()])
      const deliveryMs = secondsFromNow(10)
      const { id, recallHandle } = await producer.send({ body: 'recalled', deliveryMs })
      assert.deepEqual(await producer.call('recall', { topic: t.name, recallHandle }), { id })
      await producer.send({ body: 'kept', deliveryMs: deliveryMs + 2000 })
      assert.deepEqual(bodies(await consumer.take(1)), ['kept'])
    },
  },

  transaction: {
    type: 'TRANSACTION',
    async run(t) {
      const sent = [
        { body: 'rolled back', transaction: 'rollback', properties: FAILS },
        { body: 'committed', transaction: 'commit' },
      ]
      const [consumer] = await Promise.all([t.simple(), t.send(sent)])
      assert.deepEqual(commits([...(await consumer.take(1)), ...(await consumer.receive())]), ['committed'])
    },
  },

  orphans: {
    type: 'TRANSACTION',
    async run(t) {
      const [consumer, producer] = await Promise.all([t.simple(), t.producer()])
      const sent = [{ body: 'rolled back', properties: FAILS }, { body: 'committed' }]
      for (const message of sent) await producer.send({ ...message, transaction: 'open' })
      await arrival(producer, 2)
      sameBodies(producer.seen, sent)
      assert.deepEqual(commits([...(await consumer.take(1)), ...(await consumer.receive())]), ['committed'])
    },
  },

  'wrong-type': {
    type: 'FIFO',
    async run(t) {
      const producer = await t.producer()
      await assert.rejects(producer.send({ body: 'normal' }), /message.?type/i)
      await producer.send({ body: 'in order', messageGroup: 'order' })
    },
  },

  // The same clients continue, although most of them do not send their settings again.
  kill: {
    type: 'NORMAL',
    isLast: true,
    async run(t, features) {
      const [producer, simple, push] = await Promise.all([
        ...[t.producer(), t.simple()],
        features.includes('push') ? t.push({ group: `${t.name}-push` }) : undefined,
      ])
      const confirmed = []
      let sendCount = 0
      const trySend = async () => {
        const body = `m${sendCount++}`
        await producer.send({ body }).then(
          () => confirmed.push(body),
          () => pause(200),
        )
      }
      const sendMore = (count) => {
        const wanted = confirmed.length + count
        return until(() => trySend().then(() => confirmed.length >= wanted))
      }
      const hasAll = (messages) =>
        confirmed.every((body) => messages.some((message) => message.body === body))
      await sendMore(1)
      const received = await simple.take(1)
      if (push) await arrival(push, 1)
      let isBack = false
      const sendMeanwhile = async () => {
        while (!isBack) await Promise.all([trySend(), pause(20)])
      }
      await Promise.all([controlTarget('kill').finally(() => (isBack = true)), sendMeanwhile()])
      await sendMore(10)
      await until(async () => {
        // its connection may still wait for the next attempt
        received.push(...(await simple.receive().catch(() => pause(200, []))))
        return hasAll(received)
      })
      if (push) await until(() => hasAll(push.seen))
    },
  },
}

/** Checks with a server that requires signatures. */
export const signedChecks = {
  signed: {
    type: 'TRANSACTION',
    async run(t) {
      const [consumer] = await Promise.all([
        t.simple(shop),
        t.send([{ body: 'm', transaction: 'commit' }], shop),
      ])
      assert.deepEqual(commits(await consumer.take(1)), ['m'])
    },
  },

  'signed-push': {
    type: 'NORMAL',
    needs: 'push',
    async run(t) {
      const [consumer] = await Promise.all([t.push(shop), t.send([{ body: 'm' }], shop)])
      await arrival(consumer, 1)
    },
  },

  'wrong-secret': {
    type: 'NORMAL',
    async run(t) {
      const refused = [{ ...shop, secretKey: 'wrong' }, { ...shop, accessKey: 'nobody' }, {}]
      await Promise.all(refused.map((user) => assert.rejects(t.send([{ body: 'refused' }], user))))
      const [consumer] = await Promise.all([t.simple(shop), t.send([{ body: 'signed' }], shop)])
      assert.deepEqual(bodies(await consumer.take(1)), ['signed'])
    },
  },

  // the user may only subscribe to this topic
  forbidden: {
    type: 'NORMAL',
    async run(t) {
      await Promise.all([t.simple(shop), assert.rejects(t.send([{ body: 'm' }], shop))])
    },
  },
}

/** Checks that need a server of their own, because it refuses all sends afterwards. */
export const fullChecks = {
  drain: {
    type: 'NORMAL',
    async run(t, features) {
      const sent = numbered(8)
      const producer = await t.producer()
      for (const message of sent) await producer.send({ ...message, tag: 'backlog' })
      await t.ternmq('broker', 'set', 'diskSpaceWarningLevelRatio', '1')
      const isRefused = () =>
        producer.send({ body: 'probe' }).then(
          () => pause(200, false),
          () => true,
        )
      await until(isRefused)
      // both the clients and their groups are new
      const simple = await t.simple({ group: `${t.name}-simple`, filter: 'backlog' })
      if (features.includes('invisible'))
        for (const message of await simple.hold(1)) await simple.setInvisible(message, 1)
      sameBodies(await simple.take(sent.length), sent)
      if (features.includes('push'))
        await arrival(await t.push({ group: `${t.name}-push`, filter: 'backlog' }), sent.length)
      assert.ok(await isRefused())
    },
  },
}

/** In whole seconds, because the clients for Python and Rust have no smaller unit. */
function secondsFromNow(seconds) {
  return (Math.ceil(Date.now() / 1000) + seconds) * 1000
}
