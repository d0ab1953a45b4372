import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it, type TestContext } from 'node:test'
import type { ReceivedMessage } from '#ternmq/client/index.ts'
import { until } from '../harness/eventually.ts'
import { bodyText, type Content, type Ledger, type Pending } from '../store-format/ledger.ts'
import { OpenedStore } from '../store-format/opened-store.ts'
import { committedOffsets } from '../store-format/write-groups.ts'
import { popInOrder } from '../store-format/write-pops.ts'
import { commitLogOffsetOf } from '../store-format/writing.ts'

const HOUR_MS = 3_600_000
const YEAR_MS = 365 * 24 * HOUR_MS

const QUERY_MESSAGE = 12
const RESUME_CHECK_HALF_MESSAGE = 323
const GET_ALL_MESSAGE_REQUEST_MODE = 402

/** test/upgrade sets the variable to a store of the previous release. */
const fixture = process.env.STORE_FIXTURE ?? 'test/fixtures/store-format-1'
const folder = new URL(`${fixture}/`, import.meta.resolve('ternmq/package.json'))
const ledger: Ledger = JSON.parse(readFileSync(new URL('ledger.json', folder), 'utf8'))

function open(t: TestContext, archive: string, afterMs = 3 * HOUR_MS): Promise<OpenedStore> {
  return OpenedStore.open(t, { folder, archive, ledger, atMs: ledger.writtenMs + afterMs })
}

for (const archive of ['killed.tar.gz', 'stopped.tar.gz']) {
  describe(`a store of format 1, ${archive.split('.')[0]}`, () => {
    it('has all messages at their places, and finds them by key', async (t) => {
      await using store = await open(t, archive)
      await checkPlaces(store, new Set(ledger.messages.map(({ topic }) => topic)))
      await checkKeys(store)
    })

    it('has topics, groups, offsets, settings, users and permissions [sweep]', async (t) => {
      await using store = await open(t, archive)
      await checkTables(store)
      await checkSettings(store)
      await checkUsers(store)
    })

    it('detects messages that are sent again [sweep]', async (t) => {
      await using store = await open(t, archive)
      await checkRepetitions(store)
    })

    it('checks open transactions [sweep]', async (t) => {
      await using store = await open(t, archive)
      await checkTransactions(store)
    })

    it('delivers due messages once, and no others [sweep]', async (t) => {
      await using store = await open(t, archive)
      await checkDeliveries(store)
      await checkPoppedInOrder(store)
      await checkOrdered(store)
    })

    it('has all messages after ten years, including those that became due in the meantime [sweep]', async (t) => {
      await using store = await open(t, archive, 10 * YEAR_MS)
      await store.run(['broker', 'clean-log'])
      await checkDeliveries(store)
      await checkPlaces(store, new Set(['archive', 'orders']))
    })
  })
}

describe('a slave of a master with a store of format 1', () => {
  const copied = (t: TestContext): Promise<OpenedStore> =>
    OpenedStore.open(t, {
      ...{ folder, archive: 'stopped.tar.gz', ledger, isCopied: true },
      atMs: ledger.writtenMs + 3 * HOUR_MS,
    })

  it('has all messages, and delivers due ones once, when it is the master [sweep]', async (t) => {
    await using store = await copied(t)
    await checkPlaces(store, new Set(ledger.messages.map(({ topic }) => topic)))
    await checkKeys(store)
    await checkDeliveries(store)
    await checkPoppedInOrder(store)
    await checkOrdered(store)
  })

  it('has topics, groups, offsets and open transactions, and detects messages that are sent again [sweep]', async (t) => {
    await using store = await copied(t)
    await checkTables(store)
    await checkRepetitions(store)
    await checkTransactions(store)
  })
})

/** Properties set by the senders, without those of the protocol. */
const ownProperties = new Set(
  [...ledger.messages, ...ledger.delayed].flatMap(({ properties = {} }) => Object.keys(properties)),
)

function contentOf({ topic, body, tag, keys, flag, properties }: ReceivedMessage): Content {
  const own = [...properties].filter(([name]) => ownProperties.has(name))
  return { topic, body: bodyText(body), tag, keys, flag, properties: Object.fromEntries(own) }
}

/** Adds the default values that the ledger omits. */
function whole({ topic, body, tag, keys = [], flag = 0, properties = {} }: Content): Content {
  return { topic, body, tag, keys, flag, properties }
}

function sorted<Entry>(entries: readonly Entry[]): Entry[] {
  return entries.toSorted((one, other) => (JSON.stringify(one) < JSON.stringify(other) ? -1 : 1))
}

/** Checks that topics have exactly the expected messages, each at its place. */
async function checkPlaces(store: OpenedStore, topics: ReadonlySet<string>): Promise<void> {
  const found = (await store.messagesOf(...topics)).map((message) => {
    const { topic, queueId } = message.queue
    const { messageId, queueOffset } = message
    return [`${topic} ${queueId} ${queueOffset}`, { ...contentOf(message), messageId }] as const
  })
  const expected = ledger.messages
    .filter(({ topic }) => topics.has(topic))
    .map((message) => {
      const { topic, queueId, queueOffset, messageId } = message
      return [`${topic} ${queueId} ${queueOffset}`, { ...whole(message), messageId }] as const
    })
  assert.deepEqual(Object.fromEntries(found), Object.fromEntries(expected))
}

async function checkKeys({ broker, client }: OpenedStore): Promise<void> {
  const offsets = new Map<string, number[]>()
  for (const { topic, keys = [], commitLogOffset } of ledger.messages) {
    for (const name of keys.map((key) => `${topic} ${key}`)) {
      if (commitLogOffset !== undefined) offsets.set(name, [...(offsets.get(name) ?? []), commitLogOffset])
    }
  }
  for (const [name, expected] of offsets) {
    const [topic = '', key = ''] = name.split(' ')
    const extFields = { topic, key, maxNum: '64', beginTimestamp: '0', endTimestamp: String(Date.now()) }
    const { body } = await client.admin.ask(broker, { code: QUERY_MESSAGE, extFields })
    const found: number[] = []
    // each record begins with its length and contains its log offset
    for (let at = 0; at < body.length; at += body.readInt32BE(at))
      found.push(Number(body.readBigInt64BE(at + 28)))
    assert.deepEqual(sorted(found), sorted(expected), name)
  }
}

async function checkTables(store: OpenedStore): Promise<void> {
  const { broker, client } = store
  const { cluster, offsetChanges } = ledger
  const file = JSON.stringify(cluster)
  assert.deepEqual(await store.run(['diff', 'cluster.json', '--prune'], { 'cluster.json': file }), [])
  const offsets = await committedOffsets(client, Object.keys(cluster.groups), Object.keys(cluster.topics))
  assert.deepEqual(sorted(offsets), sorted(ledger.offsets))
  const changes = await store.run<{ kind: string; group: string; topic: string }[]>(['offset', 'changes'])
  assert.deepEqual(
    changes.map(({ kind, group, topic }) => ({ kind, group, topic })),
    offsetChanges,
  )

  const { readable } = await store.run<{ readable: boolean }>(['group', 'readable', 'pricing', 'archive'])
  assert.equal(readable, false)
  const modes = await client.admin.ask(broker, { code: GET_ALL_MESSAGE_REQUEST_MODE })
  assert.equal(JSON.parse(modes.body.toString()).messageRequestModeMap.jobs.workers.mode, 'POP')
  await assert.rejects(client.admin.queues('gone'), { code: 'topicNotExist' })
}

/** Checks what belongs to one broker and to the NameServer. */
async function checkSettings(store: OpenedStore): Promise<void> {
  const { changedSettings, keyValues } = ledger
  const rows = await store.run<{ name: string; value: string }[]>(['broker', 'config'])
  const settings = new Map(rows.map(({ name, value }) => [name, value]))
  for (const [name, value] of Object.entries(changedSettings)) assert.equal(settings.get(name), value, name)
  for (const namespace of new Set(keyValues.map((each) => each.namespace))) {
    const found = await store.run<{ key: string; value: string }[]>(['namesrv', 'list', namespace])
    const expected = keyValues.filter((each) => each.namespace === namespace)
    assert.deepEqual(sorted(found), sorted(expected.map(({ key, value }) => ({ key, value }))))
  }
}

/** Checks that users can log in with their passwords and have their permissions. */
async function checkUsers(store: OpenedStore): Promise<void> {
  const clientOf = (user: string) => store.connect(user, ledger.cluster.users[user]?.password ?? '')
  const order = { topic: 'orders', body: 'x' }
  const noPermission = { code: 'noPermission' }
  const writer = (await clientOf('writer')).producer()
  assert.equal((await writer.send(order)).status, 'SEND_OK')
  await assert.rejects(writer.send({ topic: 'events', body: 'x' }), noPermission)
  const reader = await clientOf('reader')
  assert.equal((await reader.admin.queues('orders')).length, 4)
  await assert.rejects(reader.producer().send(order), noPermission)
  await assert.rejects((await clientOf('former')).admin.queues('orders'), noPermission)
}

async function checkRepetitions({ client }: OpenedStore): Promise<void> {
  const producer = client.producer({ group: 'shop' })
  const keyed = [...ledger.messages, ...ledger.delayed].filter(({ properties }) => properties?.TERN_DEDUP_KEY)
  assert.equal(keyed.length, 4)
  for (const { topic, properties = {}, commitLogOffset } of keyed) {
    const { offsetMessageId } = await producer.send({ topic, body: 'again', properties })
    assert.equal(commitLogOffsetOf(offsetMessageId), commitLogOffset)
  }
}

async function checkTransactions(store: OpenedStore): Promise<void> {
  const { broker, client } = store
  const outcomes = new Map(ledger.transactions.map(({ body, outcome }) => [body, outcome]))
  const asked = new Set<string>()
  const producer = client.transactionProducer({
    group: 'tills',
    check: ({ text }) => {
      asked.add(text)
      return outcomes.get(text) ?? 'unknown'
    },
  })
  // a broker only knows a producer after its first message
  await producer.send({ topic: 'payments', body: 'new' }, () => 'commit')
  const parked = await store.run<{ offsetId: string; body: string }[]>(['transaction', 'parked'])
  const expected = ledger.transactions.filter(({ state }) => state === 'parked')
  assert.deepEqual(
    parked.map(({ body }) => body),
    expected.map(({ body }) => body),
  )
  for (const { offsetId } of parked)
    await client.admin.ask(broker, { code: RESUME_CHECK_HALF_MESSAGE, extFields: { msgId: offsetId } })

  const committed = ledger.transactions.filter(({ outcome }) => outcome === 'commit')
  const paid = ledger.messages.filter(({ topic }) => topic === 'payments')
  const all = [...paid, { topic: 'payments', body: 'new' }, ...committed].map(whole)
  await until(async () => asked.size === outcomes.size && (await store.countOf('payments')) >= all.length)
  assert.deepEqual(sorted((await store.messagesOf('payments')).map(contentOf)), sorted(all))
}

async function checkDeliveries(store: OpenedStore): Promise<void> {
  const nowMs = Date.now()
  const dueOf = (pending: readonly Pending[]): Pending[] => pending.filter(({ dueMs }) => dueMs <= nowMs)
  await checkGivenBack(store, dueOf(ledger.retries))
  await checkPopped(store, dueOf(ledger.popped))
  // a repeated delivery would have added a record to a retry topic
  assert.equal(await store.countOf('%RETRY%billing'), ledger.retries.length)
  const timesPopped = dueOf(ledger.popped).reduce((sum, { reconsumeTimes = 0 }) => sum + reconsumeTimes, 0)
  assert.equal(await store.countOf('%RETRY%workers_jobs'), timesPopped)
  const reminders = dueOf(ledger.delayed)
  await until(async () => (await store.countOf('reminders')) >= reminders.length)
  const found = await store.messagesOf('reminders')
  assert.deepEqual(sorted(found.map(contentOf)), sorted(reminders.map(whole)))
  for (const { storedMs, text } of found) {
    const dueMs = reminders.find(({ body }) => body === text)?.dueMs ?? 0
    assert(storedMs >= dueMs, `${text} was delivered ${dueMs - storedMs} ms early`)
  }
}

/** Checks that a group continues at its committed offsets and receives its retries. */
async function checkGivenBack({ client }: OpenedStore, retries: readonly Pending[]): Promise<void> {
  const committed = new Map(
    ledger.offsets
      .filter(({ group, topic }) => group === 'billing' && topic === 'orders')
      .map(({ queueId, offset }) => [queueId, offset]),
  )
  const rest = ledger.messages.filter(
    ({ topic, queueId, queueOffset }) => topic === 'orders' && queueOffset >= (committed.get(queueId) ?? 0),
  )
  assert(rest.length > 0 && retries.length > 0)
  const expected = [
    ...rest.map((message) => ({ ...whole(message), reconsumeTimes: 0 })),
    ...retries.map((message) => ({ ...whole(message), reconsumeTimes: message.reconsumeTimes })),
  ]
  const seen: object[] = []
  void client.consumer({ group: 'billing', topic: 'orders', from: 'earliest' }).run((message) => {
    seen.push({ ...contentOf(message), reconsumeTimes: message.reconsumeTimes })
  })
  await until(() => seen.length >= expected.length)
  assert.deepEqual(sorted(seen), sorted(expected))
}

async function checkPopped({ client }: OpenedStore, popped: readonly Pending[]): Promise<void> {
  const consumer = client.pop({ group: 'workers', topic: 'jobs' })
  const seen: object[] = []
  await until(async () => {
    for (const message of await consumer.pull({ waitMs: 0 })) {
      seen.push({ body: message.text, reconsumeTimes: message.reconsumeTimes })
      await consumer.ack(message)
    }
    return seen.length >= popped.length
  })
  const expected = popped.map(({ body, reconsumeTimes }) => ({ body, reconsumeTimes }))
  assert.deepEqual(sorted(seen), sorted(expected))
  assert.deepEqual(await consumer.pull({ waitMs: 0 }), [])
}

/** Checks that messages that were popped in order are delivered again, before later ones. */
async function checkPoppedInOrder({ client }: OpenedStore): Promise<void> {
  const { queueOffsets, ...place } = ledger.poppedInOrder
  const all = ledger.messages
    .filter(({ topic }) => topic === place.topic)
    .map(({ queueOffset }) => queueOffset)
  const answer = await popInOrder(client, place, { max: 32, invisibleMs: 60_000 })
  assert.equal(answer.msgOffsetInfo, `0 0 ${all.join(',')}`)
  // the last entry is for the whole queue
  const counts = answer.orderCountInfo?.split(';').slice(0, -1)
  assert.deepEqual(
    counts,
    queueOffsets.map((offset) => `0 qo0%${offset} 1`),
  )
}

/** Checks that a group can continue in a queue that it had locked when the broker ended. */
async function checkOrdered({ client }: OpenedStore): Promise<void> {
  const seen: string[] = []
  const options = { group: 'stepping', topic: 'steps', from: 'earliest', ordered: true } as const
  void client.consumer(options).run(({ text }) => {
    seen.push(text)
  })
  await client.producer().send({ topic: 'steps', body: 'one more step' })
  await until(() => seen.length > 0)
  assert.deepEqual(seen, ['one more step'])
}
