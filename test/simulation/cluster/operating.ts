import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { type Client, ClientError } from '#ternmq/client/index.ts'
import { decodeLockedQueues, encodeLockBatch } from '#ternmq/protocol/body/lock-batch.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { SystemTopic } from '#ternmq/protocol/model/names.ts'
import { decodeTopicConfig } from '#ternmq/protocol/model/topic-config.ts'
import { draw } from '../draw.ts'
import type { ClientMachine } from './client-machine.ts'
import { type Stage, UNKNOWN } from './programs.ts'

const TOPICS = ['SettingsA', 'SettingsB'] as const

/** Group of the clients that lock a queue. They consume nothing. */
const GROUP = 'lockers'

const requests = { put: 2, delete: 0.5, read: 3, lock: 4, unlock: 1 } as const

/** Parameters of a request. */
interface RequestContext {
  readonly client: Client
  readonly machine: ClientMachine
  readonly broker: string
}

/**
 * Changes and reads topic settings, and locks a queue. `Histories` checks the results (I16).
 * @param broker returns `host:port` of the broker
 */
export function operating(stage: Stage, broker: () => string, pauseMsMax = 2000) {
  return async (client: Client, machine: ClientMachine): Promise<void> => {
    while (!machine.isStopped) {
      await machine.pause(randomBelow(machine.random, pauseMsMax))
      if (!stage.isSending && !stage.isOperating) continue
      const request = draw(machine.random, requests)
      const context = { client, machine, broker: broker() }
      if (request === 'lock' || request === 'unlock') await askLock(stage, context, request)
      // no changes while the disk is full: the journal has no room for them, so a kill may undo
      // them
      else if (request === 'read' || !stage.isDiskFull) await askTopic(stage, context, request)
    }
  }
}

async function askTopic(
  stage: Stage,
  { broker, client, machine }: RequestContext,
  request: 'put' | 'delete' | 'read',
): Promise<void> {
  const topic = TOPICS[randomBelow(machine.random, TOPICS.length)] ?? TOPICS[0]
  // a unique number, and others derived from it, so that a mixture of two settings is detected
  const number = stage.histories.nextNumber()
  const settings = { topicSysFlag: number, readQueueNums: 1 + (number % 3), writeQueueNums: 1 + (number % 2) }
  const put = request === 'put' ? textOf(settings) : request === 'delete' ? '' : undefined
  const onResult = stage.histories.requestRegister(topic, put)
  await recorded(stage, `topic ${request}`, onResult, async () => {
    if (request === 'read') return readSettings(client, broker, topic)
    const numbers = Object.entries(settings).map(([name, value]) => [name, String(value)])
    const extFields = { topic, perm: '6', order: 'false', ...Object.fromEntries(numbers) }
    const code = request === 'put' ? RequestCode.UPDATE_AND_CREATE_TOPIC : RequestCode.DELETE_TOPIC_IN_BROKER
    await client.admin.ask(broker, { code, extFields })
    return put
  })
}

/** @returns '' if the topic does not exist */
async function readSettings({ admin }: Client, broker: string, topic: string): Promise<string> {
  try {
    const { body } = await admin.ask(broker, { code: RequestCode.GET_TOPIC_CONFIG, extFields: { topic } })
    return textOf(decodeTopicConfig(body))
  } catch (error) {
    if (error instanceof ClientError && error.code === 'topicNotExist') return ''
    throw error
  }
}

async function askLock(
  stage: Stage,
  { broker, client: { admin }, machine }: RequestContext,
  request: 'lock' | 'unlock',
): Promise<void> {
  const clientId = machine.address
  const queue = { topic: SystemTopic.SELF_TEST, brokerName: '', queueId: 0 }
  const body = encodeLockBatch({ consumerGroup: GROUP, clientId, onlyThisBroker: true, queues: [queue] })
  const onResult = stage.histories.requestLock(`the lock of ${queue.topic}`, request, clientId)
  await recorded(stage, request, onResult, async () => {
    const code = request === 'lock' ? RequestCode.LOCK_BATCH_MQ : RequestCode.UNLOCK_BATCH_MQ
    const response = await admin.ask(broker, { code, body })
    return request === 'unlock' || decodeLockedQueues(response.body).length > 0
  })
}

/** Sends a request and records the result. An unknown result is not recorded. */
async function recorded<Output extends string | boolean>(
  stage: Stage,
  what: string,
  onResult: (output: Output | undefined) => void,
  ask: () => Promise<Output | undefined>,
): Promise<void> {
  let outcome: string
  try {
    const output = await ask()
    onResult(output)
    outcome = String(output)
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    outcome = error.code
    if (!UNKNOWN.has(error.code)) onResult(undefined)
  }
  stage.trail.note(`${what} ${outcome}`)
  stage.log.info({ outcome }, `ASKED ${what}`)
  stage.tally.add(
    UNKNOWN.has(outcome) ? `${what} unknown` : `${what} ${what === 'lock' ? outcome : 'confirmed'}`,
  )
}

function textOf({
  readQueueNums,
  topicSysFlag,
  writeQueueNums,
}: {
  readonly readQueueNums: number
  readonly topicSysFlag: number
  readonly writeQueueNums: number
}): string {
  return `${topicSysFlag}: ${readQueueNums} read queues, ${writeQueueNums} write queues`
}
