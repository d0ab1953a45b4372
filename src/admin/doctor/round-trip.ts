import { ClientError } from '../../client/client-error.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { DOCTOR_TOPIC } from '../../protocol/model/change-scope.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import { isReadable, isWritable } from '../../protocol/model/permission.ts'
import { allowMissingTopic, type BrokerAddress, isForbidden, isUnreachableError } from '../cluster/cluster.ts'
import { QueueReader } from '../groups/queue-reader.ts'
import { pause, type VerbContext } from '../verb.ts'
import { NO_PERMISSION_REMEDY, type Report } from './report.ts'

/** Longest wait for the route of the new topic, and for a stored message. */
const WAIT_MS_MAX = 3000
const POLL_MS = 20

/** Thrown when a round-trip step did not take effect, although no request failed. */
class StalledStepError extends Error {
  readonly todo: string

  constructor(finding: string, todo: string) {
    super(finding)
    this.todo = todo
  }
}

/** Tests each master end to end, as a client would: gets a route, sends a message, and reads it. */
export async function checkRoundTrips(
  context: VerbContext,
  masters: readonly BrokerAddress[],
  report: Report,
): Promise<void> {
  const trips = masters.map((master) => new RoundTrip(context, master))
  const results = await Promise.all(trips.map((trip) => trip.run()))
  for (const [index, { finding, todo }] of results.entries())
    report(`test message of ${masters[index]?.brokerName}`, finding, todo)
  const created = masters.filter((_, index) => trips[index]?.hasCreated)
  if (created.length === 0 || trips.some(({ hasFound }) => hasFound)) return
  const fields = { topic: DOCTOR_TOPIC }
  try {
    for (const { address } of created)
      await context.cluster.broker(address, RequestCode.DELETE_TOPIC_IN_BROKER, fields)
    await context.cluster.cleanNamesrvs([[RequestCode.DELETE_TOPIC_IN_NAMESRV, fields]])
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    report(`topic ${DOCTOR_TOPIC}`, `could not be deleted after the test: ${error.message}`)
  }
}

class RoundTrip {
  /** Whether the test topic existed before (`hasFound`), and whether this test created it (`hasCreated`). */
  hasFound = false
  hasCreated = false
  readonly #context: VerbContext
  readonly #master: BrokerAddress
  readonly #queue: MessageQueue
  /** A description of the current step, for error messages. */
  #step = `get the route of topic ${DOCTOR_TOPIC}`

  constructor(context: VerbContext, master: BrokerAddress) {
    this.#context = context
    this.#master = master
    this.#queue = { topic: DOCTOR_TOPIC, brokerName: master.brokerName, queueId: 0 }
  }

  async run(): Promise<{ finding: string; todo: string }> {
    try {
      await this.#createTestTopic()
      return { finding: `was sent and received in ${(await this.#sendAndRead()).toFixed(1)} ms`, todo: '' }
    } catch (error) {
      if (error instanceof StalledStepError) return { finding: error.message, todo: error.todo }
      if (!(error instanceof ClientError)) throw error
      if (isForbidden(error))
        return {
          finding: `not tested, because the broker does not allow to ${this.#step}: ${error.message}`,
          todo: NO_PERMISSION_REMEDY,
        }
      const todo = isUnreachableError(error)
        ? `check the other findings and the log of the broker at ${this.#master.address}, and that clients can reach it`
        : 'check the other findings, and the log of the broker'
      return { finding: `could not ${this.#step}: ${error.message}`, todo }
    }
  }

  /** Creates the test topic, and waits until its queue appears in the route. */
  async #createTestTopic(): Promise<void> {
    const { brokerName } = this.#master
    this.hasFound = (await this.#routePermission()) !== undefined && !(await this.#isRouteStale())
    if (!this.hasFound) {
      this.#step = `create topic ${DOCTOR_TOPIC}`
      await this.#context.cluster.client.admin.createTopic({ topic: DOCTOR_TOPIC, queueCount: 1, brokerName })
      this.hasCreated = true
    }
    this.#step = `get the route of topic ${DOCTOR_TOPIC}`
    const perm = await this.#pollUntil(() => this.#routePermission())
    if (perm === undefined)
      throw new StalledStepError(
        `the NameServer has no route of the new topic ${DOCTOR_TOPIC}, so clients would not find new topics`,
        'check the log of the broker for errors of the registration',
      )
    if (isWritable(perm) && isReadable(perm)) return
    throw new StalledStepError(
      `the route of topic ${DOCTOR_TOPIC} does not let clients ${isWritable(perm) ? 'read from' : 'send to'} this broker`,
      `unless that is intended, run ternmq broker set brokerPermission 6 --broker ${brokerName}, and ternmq namesrv add-write ${brokerName}`,
    )
  }

  /** Whether the route of the deleted test topic still exists, as on RocketMQ after a test via another NameServer. */
  async #isRouteStale(): Promise<boolean> {
    try {
      return (await this.#context.cluster.topicConfig(this.#master.address, DOCTOR_TOPIC)) === undefined
    } catch (error) {
      if (isForbidden(error)) return false
      throw error
    }
  }

  /** Sends a test message and reads it back. Returns the elapsed time in ms. */
  async #sendAndRead(): Promise<number> {
    const { clock, cluster } = this.#context
    const queue = this.#queue
    const producer = cluster.client.producer({ group: 'ternmq-doctor', retries: 0 })
    const body = `test message of ternmq doctor, ${clock.nowMs()}`
    const beganMs = clock.monoMs()
    this.#step = `send to topic ${DOCTOR_TOPIC}`
    const { queueOffset, status } = await producer.send({ topic: DOCTOR_TOPIC, body }, { queue })
    if (status !== 'SEND_OK')
      throw new StalledStepError(
        `was stored, but its status is ${status}`,
        'check the findings about the disk and the slaves of this broker',
      )
    this.#step = `read topic ${DOCTOR_TOPIC}`
    const reader = new QueueReader(cluster, this.#master.address, { queue, offset: queueOffset })
    const message = await this.#pollUntil(async () => (await reader.next(1))[0])
    if (message?.body.toString() === body) return clock.monoMs() - beganMs
    throw new StalledStepError('was acknowledged, but consumers do not get it', 'check the log of the broker')
  }

  /** The permissions of this broker's queues in the route. Undefined if it has none. */
  async #routePermission(): Promise<number | undefined> {
    try {
      const { queueDatas } = await this.#context.cluster.client.admin.route(DOCTOR_TOPIC)
      return queueDatas.find(({ brokerName }) => brokerName === this.#master.brokerName)?.perm
    } catch (error) {
      return allowMissingTopic(error)
    }
  }

  async #pollUntil<Value>(ask: () => Promise<Value | undefined>): Promise<Value | undefined> {
    const { clock, signal } = this.#context
    const endMs = clock.monoMs() + WAIT_MS_MAX
    for (;;) {
      const value = await ask()
      if (value !== undefined || signal.aborted || clock.monoMs() >= endMs) return value
      await pause(this.#context, POLL_MS)
    }
  }
}
