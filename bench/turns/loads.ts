import { pause } from '../peer/interruption.ts'
import { type Remoting, sendFields } from '../peer/remoting.ts'
import { ask, askMany, type BenchRequest, connectTo } from './bench-client.ts'
import type { ProbedBrokers } from './probed-brokers.ts'
import {
  commit,
  putGroupList,
  putTopicList,
  putTopics,
  type Sizes,
  sendToQueue,
  usedQueueCount,
} from './tables.ts'

/** What a load works with. Each load has its own connection. */
export interface LoadParts {
  readonly connection: Remoting
  readonly brokers: ProbedBrokers
  readonly sizes: Sizes
  /** Counts the rounds of this load, from 0. */
  readonly round: number
}

/** Work for the broker that is repeated in rounds. */
export interface Load {
  /** Pause between two rounds. */
  readonly pauseMs: number
  readonly run: (parts: LoadParts) => Promise<unknown>
}

/** The load whose turns do not count for the limits. */
export const LARGE_MESSAGES = 'large-messages'

/** All loads, by name. */
export const LOADS: Readonly<Record<string, Load>> = {
  topics: { pauseMs: 100, run: createAndDelete },
  commits: { pauseMs: 10, run: commitOffsets },
  saving: { pauseMs: 10, run: changeTables },
  checkpoints: { pauseMs: 20, run: sendToManyQueues },
  retention: { pauseMs: 100, run: fillAndExpire },
  metrics: { pauseMs: 1000, run: readMetrics },
  'whole-tables': { pauseMs: 500, run: readTables },
  sql: { pauseMs: 200, run: pullWithFilter },
  batches: { pauseMs: 500, run: sendBatch },
  accounts: { pauseMs: 4000, run: async ({ brokers, round }) => brokers.changeAccounts(round + 1) },
  pops: { pauseMs: 100, run: popManyQueues },
  members: { pauseMs: 500, run: joinAndLeave },
  [LARGE_MESSAGES]: {
    pauseMs: 200,
    run: ({ connection }) => ask(connection, [310, sendFields('large', 0), Buffer.alloc(4_000_000, 'l')]),
  },
}

const POLLING_TIMEOUT = 210
/** Found, not found, try again at once, offset moved. */
const PULL_CODES = [0, 19, 20, 21]
const BATCH_MESSAGES = 20_000
const HEAVY_FILTER = Array(150).fill("b CONTAINS 'qqqqqx'").join(' OR ')

async function createAndDelete({ connection, round }: LoadParts): Promise<void> {
  const [topic, group] = [`job-${round}`, `worker-${round}`]
  await ask(connection, putTopics([topic]))
  await ask(connection, [200, {}, { groupName: group }])
  await ask(connection, [310, sendFields(topic, 0), Buffer.from('job')])
  await ask(connection, [15, { consumerGroup: group, topic, queueId: 0, commitOffset: 1 }])
  await ask(connection, [215, { topic }])
  await ask(connection, [207, { groupName: group, cleanOffset: 'true' }])
}

/** Moves offsets back and forth, so that each commit is a change. */
function commitOffsets({ connection, sizes, round }: LoadParts): Promise<void> {
  const [count, queues] = [100, usedQueueCount(sizes)]
  return askMany(connection, { count, window: count }, (index) => {
    const step = round * count + index
    return commit(sizes, step % queues, (Math.floor(step / queues) + 1) % 2)
  })
}

/** Changes so many entries that the broker writes its tables. */
async function changeTables({ connection, sizes, round }: LoadParts): Promise<void> {
  await ask(connection, putTopicList(sizes, round))
  await ask(connection, putGroupList(sizes, round))
}

function sendToManyQueues({ connection, sizes, round }: LoadParts): Promise<void> {
  const count = 50
  return askMany(connection, { count, window: count }, (index) =>
    sendToQueue((round * count + index) % usedQueueCount(sizes)),
  )
}

export async function fillAndExpire({ connection, round }: LoadParts): Promise<void> {
  const request: BenchRequest = [310, sendFields('bulk', 0), Buffer.alloc(128 * 1024, 'b')]
  await askMany(connection, { count: 8, window: 1 }, () => request)
  if (round % 10 === 9) await ask(connection, [329, {}])
}

export async function readMetrics({ brokers }: LoadParts): Promise<void> {
  const response = await fetch(`http://127.0.0.1:${brokers.master.httpPort}/metrics`)
  await response.arrayBuffer()
  if (!response.ok) throw new Error(`/metrics responds with ${response.status}`)
}

/** Topics, a page of them, offsets, groups, request modes, runtime info, a page of progress. */
async function readTables({ connection }: LoadParts): Promise<void> {
  await ask(connection, [21, { topicSeq: 0, maxTopicNum: 2000, dataVersion: '' }])
  for (const code of [21, 43, 201, 402, 28]) await ask(connection, [code, {}])
  await ask(connection, [317, { isOrder: 'false', isPaged: 'true' }])
}

async function pullWithFilter({ connection }: LoadParts): Promise<void> {
  const [topic, consumerGroup, count] = ['filtered', 'filtering', 400]
  const send: BenchRequest = [
    310,
    { ...sendFields(topic, 0), i: `b\u0001${'q'.repeat(1000)}\u0002` },
    Buffer.from('x'),
  ]
  const first = Number((await ask(connection, send)).fields.queueOffset)
  await askMany(connection, { count, window: 50 }, () => send)
  const filter = { expressionType: 'SQL92', subVersion: 1 }
  await ask(connection, heartbeat('filter', consumerGroup, { topic, subString: HEAVY_FILTER, ...filter }))
  const pull = { consumerGroup, topic, queueId: 0, maxMsgNums: 32, sysFlag: 0, commitOffset: 0, ...filter }
  for (let queueOffset = first; queueOffset < first + count; ) {
    const { fields } = await ask(
      connection,
      [11, { ...pull, queueOffset, suspendTimeoutMillis: 0 }],
      PULL_CODES,
    )
    queueOffset = Number(fields.nextBeginOffset)
  }
}

function sendBatch({ connection }: LoadParts): Promise<unknown> {
  // size, magic, CRC, flag, length of the body, the body, length of the properties
  const message = Buffer.alloc(23)
  message.writeInt32BE(message.length, 0)
  message.writeInt32BE(1, 16)
  const body = Buffer.alloc(BATCH_MESSAGES * message.length, message)
  return ask(connection, [320, { ...sendFields('batches', 0), m: 'true' }, body])
}

/** Pops wait at a topic with many queues, and messages arrive one by one. */
async function popManyQueues({ connection, sizes, round }: LoadParts): Promise<void> {
  const [topic, count] = ['wide', 10]
  if (round === 0) await ask(connection, putTopics([topic], sizes.popQueues))
  const pop = { consumerGroup: 'popping', topic, queueId: -1, maxMsgNums: 1, invisibleTime: 600_000 }
  const wait = { pollTime: 1000, bornTime: Date.now(), initMode: 0 }
  const pops = Array.from({ length: count }, () =>
    ask(connection, [200050, { ...pop, ...wait }], [0, POLLING_TIMEOUT]),
  )
  const sends = askMany(connection, { count, window: 1 }, (index) => [
    310,
    sendFields(topic, ((round * count + index) * 37) % sizes.popQueues),
    Buffer.from('x'),
  ])
  await Promise.all([...pops, sends])
}

/** Members join one after the other, and leave all at once. */
async function joinAndLeave({ brokers, sizes }: LoadParts): Promise<void> {
  const members: Remoting[] = []
  try {
    for (let index = 0; index < sizes.members; index++) {
      const member = await connectTo(brokers.master.listenPort)
      members.push(member)
      await ask(
        member,
        heartbeat(`member-${index}`, 'crowd', { topic: 'quiet', subString: '*', subVersion: 1 }),
      )
      await ask(member, [38, { consumerGroup: 'crowd' }])
    }
    await pause(100)
  } finally {
    for (const member of members) member.close()
  }
}

export function heartbeat(clientID: string, groupName: string, subscription: object): BenchRequest {
  const consumer = {
    groupName,
    consumeType: 'CONSUME_PASSIVELY',
    messageModel: 'CLUSTERING',
    consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET',
    subscriptionDataSet: [{ tagsSet: [], codeSet: [], ...subscription }],
  }
  return [34, {}, { clientID, producerDataSet: [], consumerDataSet: [consumer] }]
}
