import { setMaxListeners } from 'node:events'
import { connect } from '#ternmq/client/index.ts'
import { interrupted, pause, poll } from '../peer/interruption.ts'
import { Remoting } from '../peer/remoting.ts'
import { type Cost, expectCount, type GrownServer, topicOf } from './grown-server.ts'

/** Longer than the 5 s between two savings of the tables. */
const NEW_TOPICS_MS = 6000
const NEW_TOPIC_EVERY_MS = 1000
const SEND_EVERY_MS = 2
const BATCH = 500

/** A member requests the list of its group at most this often, and the next one joins after this time. */
const LIST_EVERY_MS = 20
const JOIN_EVERY_MS = 10

/** The group counts as stable after this time without a notification. */
const STABLE_MS = 1200

/** The figure is the slowest send of another client, while one topic per second is created. */
export async function newTopic(server: GrownServer, size: number): Promise<Cost> {
  await server.growTopics(size)
  const other = await Remoting.open(server.brokerPort)
  const send = async (): Promise<number> => {
    const beganMs = performance.now()
    const { code, remark } = await other.send(topicOf(0), Buffer.alloc(128, 'a'))
    if (code !== 0) throw new Error(`a send failed: ${code} ${remark}`)
    return performance.now() - beganMs
  }
  for (let warmUp = 0; warmUp < 200; warmUp++) await send()
  let slowestMs = 0
  const cost = await server.costOf(async () => {
    const endMs = performance.now() + NEW_TOPICS_MS
    const sending = async (): Promise<void> => {
      for (; performance.now() < endMs; await pause(SEND_EVERY_MS))
        slowestMs = Math.max(slowestMs, await send())
    }
    const creating = async (): Promise<void> => {
      for (let count = 0; performance.now() < endMs; await pause(NEW_TOPIC_EVERY_MS))
        await server.connection.createTopic(`new-${size}-${count++}`, 8)
    }
    await Promise.all([sending(), creating()])
  })
  other.close()
  return { ...cost, ms: slowestMs }
}

/** Finds the one message with a key that is older than `size` others with the same key. */
export async function keySearch(server: GrownServer, size: number): Promise<Cost> {
  const message = { topic: topicOf(0), body: 'later', keys: `customer-${size}` }
  await server.growTopics(1)
  const client = await connect({ namesrv: server.namesrv })
  const producer = client.producer()
  await producer.send({ ...message, body: 'earlier' })
  const endMs = Date.now()
  // the index has times in seconds
  await pause(2000)
  for (let sent = 0; sent < size; sent += BATCH) await producer.sendBatch(Array(BATCH).fill(message))
  await client.close()
  return server.costOf(async () => {
    const period = { beginTimestamp: String(endMs - 3_600_000), endTimestamp: String(endMs) }
    const { body } = await server.ask(12, {
      topic: message.topic,
      key: message.keys,
      maxNum: '32',
      ...period,
    })
    expectCount('messages of the period', body.toString('latin1').match(/earlier/g)?.length ?? 0, 1)
  })
}

/** The figure is the CPU time of the broker until each member knows all others. */
export async function joiningMembers(server: GrownServer, size: number): Promise<Cost> {
  await server.growTopics(1)
  const members: Member[] = []
  // each member pauses
  setMaxListeners(2 * size, interrupted)
  const cost = await server.costOf(async () => {
    for (; members.length < size; await pause(JOIN_EVERY_MS)) {
      const member = new Member(await Remoting.open(server.brokerPort), `joining-${size}`)
      await member.join(`10.0.0.1@member-${members.push(member)}`)
    }
    const isStable = (): boolean => members.every(({ activeMs }) => performance.now() - activeMs >= STABLE_MS)
    await poll(isStable, { what: 'a stable group', withinMs: 600_000, everyMs: 100 })
  })
  expectCount('members that know all', members.filter((member) => member.knownCount === size).length, size)
  for (const { connection } of members) connection.close()
  return { ...cost, ms: cost.brokerCpuMs }
}

/** A consumer that responds to each notification with a request for the members of its group. */
class Member {
  readonly connection: Remoting
  /** Time of its last notification or list. */
  activeMs = 0
  readonly #group: string
  #list: Buffer = Buffer.alloc(0)
  #isDue = false
  #isListing = false
  #failure: unknown

  constructor(connection: Remoting, group: string) {
    this.connection = connection
    this.#group = group
    connection.onRequest = () => this.#notified()
  }

  /** @throws the error of a request for the list */
  get knownCount(): number {
    if (this.#failure) throw this.#failure
    return this.#list.toString().split('@member-').length - 1
  }

  async join(clientID: string): Promise<void> {
    const consumer = {
      groupName: this.#group,
      consumeType: 'CONSUME_PASSIVELY',
      messageModel: 'CLUSTERING',
      consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET',
      subscriptionDataSet: [{ topic: topicOf(0), subString: '*', expressionType: 'TAG', subVersion: 1 }],
    }
    const heartbeat = Buffer.from(JSON.stringify({ clientID, consumerDataSet: [consumer] }))
    const { code, remark } = await this.connection.call(34, {}, 30_000, heartbeat)
    if (code !== 0) throw new Error(`a heartbeat failed: ${code} ${remark}`)
    this.#notified()
  }

  #notified(): void {
    this.activeMs = performance.now()
    this.#isDue = true
    if (this.#isListing) return
    this.#isListing = true
    this.#requestLists().catch((error: unknown) => {
      this.#failure = error
    })
  }

  async #requestLists(): Promise<void> {
    for (; this.#isDue; await pause(LIST_EVERY_MS)) {
      this.#isDue = false
      this.#list = (await this.connection.call(38, { consumerGroup: this.#group }, 30_000)).body
      this.activeMs = performance.now()
    }
    this.#isListing = false
  }
}
