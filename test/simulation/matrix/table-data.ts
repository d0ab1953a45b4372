import { type Client, sql } from '#ternmq/client/index.ts'
import { deviceCalls } from '#ternmq/modules/mqtt/admin/calls.ts'
import { encodeLockBatch } from '#ternmq/protocol/body/lock-batch.ts'
import { encodeMessageRequestMode } from '#ternmq/protocol/body/message-request-mode.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { fastJsonBytes } from '#ternmq/protocol/json/fastjson-writer.ts'
import { isSystemGroup } from '#ternmq/protocol/model/names.ts'
import type { ServerMachine } from '../cluster/server-machine.ts'
import { DAY_MS, type Replicas } from './replicas.ts'
import { ROUNDS, resumedAt } from './rocketmq-data.ts'

/** The user whom a round creates. */
export function userOf(round: number): { accessKey: string; secretKey: string } {
  return { accessKey: `user-${round}`, secretKey: `password-${round}` }
}

/** Changes users, settings, and the tables that messages alone would leave empty. */
export async function fillTables(client: Client, replicas: Replicas, round: number): Promise<void> {
  const ask = (
    code: number,
    extFields: Record<string, string>,
    body: Buffer = Buffer.alloc(0),
  ): Promise<unknown> => client.admin.ask(`${replicas.leading?.address}:10911`, { code, extFields, body })
  const { accessKey: username, secretKey: password } = userOf(round)
  const subject = `User:${username}`
  const entries = ['Topic:*', 'Group:*'].map((resource) => ({
    resource,
    actions: ['All'],
    decision: 'Allow',
  }))
  const [topic, consumerGroup] = ['Plain', `idle-${round}`]
  await ask(
    RequestCode.AUTH_CREATE_USER,
    { username },
    fastJsonBytes({ username, password, userType: 'Normal' }),
  )
  await ask(
    RequestCode.AUTH_CREATE_ACL,
    { subject },
    fastJsonBytes({ subject, policies: [{ entries, policyType: 'Custom' }] }),
  )
  await ask(deviceCalls.TERN_SET_DEVICE_PASSWORD.code, { username, password })
  await ask(deviceCalls.TERN_IMPORT_DEVICES.code, { kind: 'rules' }, Buffer.from(`user ${username}\ntopic #`))
  await ask(RequestCode.UPDATE_BROKER_CONFIG, {}, Buffer.from(`timerMaxDelaySec=${100_000 + round}`))
  await ask(RequestCode.INVOKE_BROKER_TO_RESET_OFFSET, {
    topic,
    group: consumerGroup,
    timestamp: '0',
    isForce: 'true',
    isKnownGroup: 'true',
  })
  await ask(
    RequestCode.SET_MESSAGE_REQUEST_MODE,
    {},
    encodeMessageRequestMode({ topic, consumerGroup, mode: 'POP', popShareQueueNum: 0 }),
  )
  await ask(RequestCode.POP_MESSAGE, {
    ...{ topic, consumerGroup, queueId: '0', maxMsgNums: '1', order: 'true', initMode: '0' },
    ...{ invisibleTime: String(DAY_MS / 2), pollTime: '0', bornTime: String(replicas.clock.nowMs()) },
  })
  const queues = [{ topic, brokerName: 'matrix', queueId: 0 }]
  await ask(
    RequestCode.LOCK_BATCH_MQ,
    {},
    encodeLockBatch({ consumerGroup, clientId: 'holder', onlyThisBroker: true, queues }),
  )
  await ask(RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, {}, fastJsonBytes({ groupName: 'resumed' }))
  await ask(RequestCode.UPDATE_CONSUMER_OFFSET, {
    topic,
    consumerGroup: 'resumed',
    queueId: '0',
    commitOffset: String(resumedAt(round)),
  })
  const filtering = client.consumer({
    group: `filtered-${round}`,
    topic,
    filter: sql`number = ${round}`,
    from: 'earliest',
  })
  await new Promise((resolve, reject) => void filtering.run(resolve).catch(reject))
  await filtering.close()
  await deleteSome(client, ask, round)
}

/** Deletes a single dead letter, and a topic. */
async function deleteSome(
  client: Client,
  ask: (code: number, fields: Record<string, string>, body?: Buffer) => Promise<unknown>,
  round: number,
): Promise<void> {
  const letters = { topic: `%DLQ%letters-${round}`, queueId: '0' }
  await client.admin.createTopic({ topic: letters.topic, queueCount: 1 })
  await client.producer().send({ topic: letters.topic, body: 'deleted alone' })
  await ask(RequestCode.TERN_DELETE_GROUP_LETTERS, letters, fastJsonBytes({ offsets: [0] }))
  await client.admin.createTopic({ topic: 'Gone', queueCount: 1 })
  await client.producer().send({ topic: 'Gone', body: 'deleted with its topic' })
  await ask(RequestCode.DELETE_TOPIC_IN_BROKER, { topic: 'Gone' })
}

/** The users and the replicated tables of a replica, with one line for each value. */
export function tablesOf({ system }: ServerMachine): string[] {
  const tables = system?.broker?.metadata.tables.filter(({ isOwn, isUnused }) => !isOwn && !isUnused) ?? []
  // a Raft member creates these when it leads
  const isPredefined = (line: string): boolean | undefined => {
    const [file, , name = ''] = line.split('/', 3)
    if (file === 'topics.json') return system?.broker?.topics.isSystem(name)
    return file === 'subscriptionGroup.json' && isSystemGroup(name)
  }
  return [
    ...ROUNDS.map((round) => `user ${system?.users?.principal(userOf(round).accessKey)?.secret}`),
    ...tables.flatMap((table) => {
      // fastjson writes integer keys without quotes
      const text = String(fastJsonBytes(table.content())).replace(/([{,])(-?\d+):/g, '$1"$2":')
      return linesOf(table.fileName, JSON.parse(text)).filter((line) => !isPredefined(line))
    }),
  ]
}

function linesOf(path: string, value: unknown): string[] {
  if (typeof value !== 'object' || value === null) return [`${path} = ${value}`]
  if (Array.isArray(value))
    return value.flatMap((item) =>
      item?.key === undefined
        ? `${path} has ${linesOf('', item).sort()}`
        : linesOf(`${path}/${item.key}`, item),
    )
  return Object.entries(value).flatMap(([key, inner]) =>
    key === 'dataVersion' ? [] : linesOf(`${path}/${key}`, inner),
  )
}
