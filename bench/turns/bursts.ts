import { poll } from '../peer/interruption.ts'
import { type Remoting, sendFields } from '../peer/remoting.ts'
import { ask, askMany, connectTo } from './bench-client.ts'
import { useEveryTopic } from './every-topic.ts'
import { askAboutWideTopic, sendLists } from './lists.ts'
import { heartbeat, type Load, type LoadParts } from './loads.ts'
import { putTopics, QUEUES, topicName } from './tables.ts'

const ONCE_MS = 3_600_000
/** Longer than a broker keeps a silent client. */
const SILENT_MS_MAX = 150_000
const WINDOW = 50
const BODY = Buffer.alloc(100, 'b')

/** Loads in which very much work arrives at the same time. They run only if they are named. */
export const BURSTS: Readonly<Record<string, Load>> = {
  timers: { pauseMs: ONCE_MS, run: timersInOneSecond },
  redeliveries: { pauseMs: ONCE_MS, run: popWithoutAck },
  transactions: { pauseMs: ONCE_MS, run: leaveTransactionsOpen },
  failures: { pauseMs: ONCE_MS, run: failAll },
  'every-topic': { pauseMs: ONCE_MS, run: useEveryTopic },
  lists: { pauseMs: ONCE_MS, run: sendLists },
  'wide-topic': { pauseMs: ONCE_MS, run: askAboutWideTopic },
  silence: { pauseMs: ONCE_MS, run: lockAndFallSilent },
}

async function timersInOneSecond({ connection, sizes }: LoadParts): Promise<void> {
  const dueMs = Date.now() + 2000 + sizes.burst / 4
  await sendMany(connection, 'timed', sizes.burst, { i: `TIMER_DELIVER_MS\u0001${dueMs}\u0002` })
  await untilEnd(connection, 'timed', sizes.burst)
}

async function popWithoutAck({ connection, sizes }: LoadParts): Promise<void> {
  const [topic, consumerGroup] = ['popped', 'forgetful']
  await sendMany(connection, topic, sizes.burst, {})
  const dueMs = Date.now() + 2000 + sizes.burst / 10
  const pop = { consumerGroup, topic, queueId: -1, maxMsgNums: 32, pollTime: 0, initMode: 0 }
  await askMany(connection, { count: Math.floor(sizes.burst / 32), window: 1 }, () => [
    200050,
    { ...pop, bornTime: Date.now(), invisibleTime: Math.max(dueMs - Date.now(), 1000) },
  ])
  await untilEnd(connection, `%RETRY%${consumerGroup}_${topic}`, sizes.burst - 32)
}

/** Waits until the broker has checked each of them once, which stores a copy. */
async function leaveTransactionsOpen({ connection, sizes }: LoadParts): Promise<void> {
  const producerDataSet = [{ groupName: 'silent' }]
  await ask(connection, [34, {}, { clientID: 'silent', producerDataSet, consumerDataSet: [] }])
  await sendMany(connection, 'open', sizes.burst, {
    f: 4,
    i: 'TRAN_MSG\u0001true\u0002PGROUP\u0001silent\u0002',
  })
  await untilEnd(connection, 'RMQ_SYS_TRANS_HALF_TOPIC', 2 * sizes.burst)
}

/** A group returns each message for a retry, and then as a dead letter. */
async function failAll({ connection, sizes }: LoadParts): Promise<void> {
  const [topic, group] = ['failed', 'failing']
  await ask(connection, putTopics([topic]))
  await ask(connection, [200, {}, { groupName: group }])
  const offsets: number[] = []
  while (offsets.length < sizes.burst) {
    const sends = Array.from({ length: WINDOW }, () => ask(connection, [310, sendFields(topic, 0), BODY]))
    // the id of a message ends with its offset in the log
    for (const { fields } of await Promise.all(sends)) offsets.push(Number(`0x${fields.msgId?.slice(-16)}`))
  }
  for (const delayLevel of [2, -1]) {
    await askMany(connection, { count: offsets.length, window: WINDOW }, (index) => [
      36,
      { group, offset: offsets[index] ?? 0, delayLevel },
    ])
  }
  await untilEnd(connection, `%RETRY%${group}`, offsets.length)
}

/** Clients lock one queue for each offset, and then send nothing until the broker has removed them. */
async function lockAndFallSilent({ brokers, connection, sizes }: LoadParts): Promise<void> {
  const count = Math.ceil(sizes.burst / 10)
  const length = Math.ceil(sizes.offsets / count)
  const groupOf = (index: number): string => `silent-${Math.floor(index / 10)}`
  const clients: Remoting[] = []
  try {
    while (clients.length < count) clients.push(await connectTo(brokers.master.listenPort))
    for (const [index, client] of clients.entries()) {
      const [clientId, consumerGroup] = [`client-${index}`, groupOf(index)]
      const mqSet = Array.from({ length }, (_, at) => index * length + at).map((queue) => ({
        topic: topicName(Math.floor(queue / QUEUES) % sizes.topics),
        brokerName: 'broker-a',
        queueId: queue % QUEUES,
      }))
      await ask(client, heartbeat(clientId, consumerGroup, { topic: 'quiet', subString: '*', subVersion: 1 }))
      await ask(client, [41, {}, { consumerGroup, clientId, mqSet }])
    }
    const last = { consumerGroup: groupOf(count - 1) }
    const isThere = async (): Promise<boolean> => (await ask(connection, [203, last], [0, 206])).code === 0
    const options = { what: 'the removal of the silent clients', withinMs: SILENT_MS_MAX, everyMs: 1000 }
    await poll(async () => !(await isThere()), options)
  } finally {
    for (const client of clients) client.close()
  }
}

async function sendMany(connection: Remoting, topic: string, count: number, fields: object): Promise<void> {
  await ask(connection, putTopics([topic]))
  await askMany(connection, { count, window: WINDOW }, () => [
    310,
    { ...sendFields(topic, 0), ...fields },
    BODY,
  ])
}

/** Waits until the first queue of a topic has so many messages. */
async function untilEnd(connection: Remoting, topic: string, count: number): Promise<void> {
  const hasAll = async (): Promise<boolean> =>
    Number((await ask(connection, [30, { topic, queueId: 0 }])).fields.offset) >= count
  await poll(hasAll, { what: `${count} messages in ${topic}`, withinMs: 300_000, everyMs: 200 })
}
