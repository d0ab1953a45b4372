import { setTimeout as pause } from 'node:timers/promises'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Random } from '#ternmq/base/host.ts'
import type { AdminRequest } from '#ternmq/client/index.ts'
import { decodeLockedQueues, encodeLockBatch } from '#ternmq/protocol/body/lock-batch.ts'
import type { RemotingCommand } from '#ternmq/protocol/frame/remoting-command.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { ResponseCode } from '#ternmq/protocol/frame/response-code.ts'
import { decodeTopicConfig } from '#ternmq/protocol/model/topic-config.ts'
import { until } from '../../harness/eventually.ts'
import type { Group } from './group.ts'
import type { Loops } from './loops.ts'
import { nowUs, type Operation } from './operations.ts'
import { PATIENCE_MS } from './patience.ts'
import type { Requests } from './requests.ts'
import { LOAD } from './sequence-load.ts'

/** The topic whose configuration changes, and the one whose queues are locked. */
export const CHANGED = { topic: 'changed', queueCount: 1 } as const
export const LOCKED = { topic: 'locked', queueCount: 1024 } as const

const GROUP = 'probes'
const REST_MS = 60
const RESPONSE_MS_MAX = 2000

/**
 * Each lock is used for this long: far less than the minute after which it expires. Together with the rest after
 * an error, this limits the operations without a result, each of which doubles the search of the checker.
 */
const LOCK_USED_US = 5_000_000
const ERROR_REST_MS = 700

/** The lowest bits of `topicSysFlag` have a meaning. The others hold the value. */
const FLAG_FACTOR = 4

interface Probe extends Pick<Operation, 'model' | 'key' | 'kind'> {
  /** Of a request that changes something. */
  readonly value?: number
  readonly request: AdminRequest
  /** What the response adds. Undefined if it is an error. Default: nothing. */
  readonly resultOf?: (response: RemotingCommand) => Partial<Pick<Operation, 'kind' | 'value'>> | undefined
}

/** Reads and changes the state of a group through each member at the same time, and records the history. */
export class Probes {
  readonly operations: Operation[] = []
  readonly #brokerName: string
  readonly #random: Random
  readonly #requests: Requests
  /** Each write has a value of its own, so that a read names its write. */
  readonly #lastValues = { offset: 0, topic: 0 }
  /** Brokers refuse to commit an offset after the end of the queue. */
  #queueEnd = 0

  constructor(loops: Loops, group: Group, requests: Requests, random: Random) {
    this.#brokerName = group.brokerName
    this.#random = random
    this.#requests = requests
    for (const [index, { address }] of group.members.entries()) {
      loops.add(REST_MS, () => this.#run(address, this.#read()))
      loops.add(2 * REST_MS, () => this.#run(address, this.#write()))
      loops.add(2 * REST_MS, () => this.#run(address, this.#lock(index + 1)))
    }
  }

  async #run(address: string, { request, resultOf, value, ...probe }: Probe): Promise<void> {
    if (!this.#requests.isConnected(address)) return
    const callUs = nowUs()
    const response = await this.#requests.ask(address, request, RESPONSE_MS_MAX)
    const returnUs = nowUs()
    const result = response && (resultOf ?? ifSuccess(() => ({})))(response)
    if (probe.model === 'queue' && probe.key === '0') this.#queueEnd = result?.value ?? this.#queueEnd
    if (result) this.operations.push({ ...probe, value: value ?? 0, ...result, callUs, returnUs })
    else if (value !== undefined) {
      this.operations.push({ ...probe, value, callUs })
      await pause(ERROR_REST_MS)
    }
  }

  #read(): Probe {
    const choice = randomBelow(this.#random, 3)
    const key = String(randomBelow(this.#random, LOAD.queueCount))
    const offsetOf = ifSuccess(({ extFields }) => ({ value: Number(extFields.offset) }))
    if (choice === 0) {
      const request = { code: RequestCode.GET_MAX_OFFSET, extFields: { topic: LOAD.topic, queueId: key } }
      return { model: 'queue', key, kind: 'read', request, resultOf: offsetOf }
    }
    if (choice === 1) {
      return {
        model: 'offset',
        key: '0',
        kind: 'read',
        request: offsetQuery(GROUP, 0),
        resultOf: (response) =>
          response.code === ResponseCode.QUERY_NOT_FOUND ? { value: 0 } : offsetOf(response),
      }
    }
    return {
      model: 'topic',
      key: '0',
      kind: 'read',
      request: { code: RequestCode.GET_TOPIC_CONFIG, extFields: { topic: CHANGED.topic } },
      resultOf: ifSuccess(({ body }) => ({ value: decodeTopicConfig(body).topicSysFlag / FLAG_FACTOR })),
    }
  }

  #write(): Probe {
    const isCommit = this.#lastValues.offset < this.#queueEnd && randomBelow(this.#random, 3) > 0
    const value = ++this.#lastValues[isCommit ? 'offset' : 'topic']
    const write = { key: '0', kind: 'write', value } as const
    if (isCommit) {
      const extFields = { consumerGroup: GROUP, topic: LOAD.topic, queueId: '0', commitOffset: String(value) }
      return { ...write, model: 'offset', request: { code: RequestCode.UPDATE_CONSUMER_OFFSET, extFields } }
    }
    const extFields = {
      topic: CHANGED.topic,
      defaultTopic: 'TBW102',
      readQueueNums: '1',
      writeQueueNums: '1',
      perm: '6',
      topicFilterType: 'SINGLE_TAG',
      topicSysFlag: String(value * FLAG_FACTOR),
      order: 'false',
    }
    return { ...write, model: 'topic', request: { code: RequestCode.UPDATE_AND_CREATE_TOPIC, extFields } }
  }

  #lock(client: number): Probe {
    const period = Math.floor(nowUs() / LOCK_USED_US)
    const queue = { topic: LOCKED.topic, brokerName: this.#brokerName, queueId: period % LOCKED.queueCount }
    const batch = {
      consumerGroup: 'lockers',
      clientId: `client-${client}`,
      onlyThisBroker: false,
      queues: [queue],
    }
    const body = encodeLockBatch(batch)
    const probe = { model: 'lock', key: String(period), value: client } as const
    if (randomBelow(this.#random, 4) === 0)
      return { ...probe, kind: 'unlock', request: { code: RequestCode.UNLOCK_BATCH_MQ, body } }
    return {
      ...probe,
      kind: 'lock',
      request: { code: RequestCode.LOCK_BATCH_MQ, body },
      resultOf: ifSuccess((response) =>
        decodeLockedQueues(response.body).length > 0 ? {} : { kind: 'denied' },
      ),
    }
  }
}

/** Creates the consumer group whose offset the probes commit. */
export async function createProbesGroup(group: Group, requests: Requests): Promise<void> {
  const body = Buffer.from(JSON.stringify({ groupName: GROUP }))
  const request = { code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body }
  const isCreated = async (): Promise<boolean> =>
    (await requests.ask(group.leader.address, request, RESPONSE_MS_MAX))?.code === ResponseCode.SUCCESS
  await until(isCreated, { what: `the creation of group ${GROUP}`, withinMs: PATIENCE_MS })
}

/** Request for the committed offset of a queue of the load. */
export function offsetQuery(consumerGroup: string, queueId: number): AdminRequest {
  const extFields = { consumerGroup, topic: LOAD.topic, queueId: String(queueId), setZeroIfNotFound: 'false' }
  return { code: RequestCode.QUERY_CONSUMER_OFFSET, extFields }
}

function ifSuccess(read: NonNullable<Probe['resultOf']>): NonNullable<Probe['resultOf']> {
  return (response) => (response.code === ResponseCode.SUCCESS ? read(response) : undefined)
}
