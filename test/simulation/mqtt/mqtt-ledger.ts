import assert from 'node:assert/strict'
import { ALL, type Device, type Subscriber, TOPIC } from './devices.ts'

/** A message or a will. */
export interface Sent {
  readonly index: number
  readonly clientId: string
  readonly qos: 1 | 2
  readonly topic: string
  readonly payload: string
  readonly isRetained: boolean
  /** A will is confirmed by CONNACK. */
  isConfirmed: boolean
}

interface Message {
  readonly topic: string
  readonly payload: Buffer | string
}

/** What the clients of `devices.ts` have seen (I44 to I48). The brokers can be simulated or real. */
export class MqttLedger {
  readonly sent: Sent[] = []
  readonly wills: Sent[] = []
  deliveryCount = 0
  repeatCount = 0
  /** By subscriber and message. */
  readonly #packetIds = new Map<string, number>()
  readonly #receipts = new Set<string>()
  /** The highest index, by subscriber and publisher. */
  readonly #lasts = new Map<string, number>()
  readonly #hasLost: () => boolean
  #safeFrom = Number.POSITIVE_INFINITY

  /** @param hasLost whether the settings have allowed a fault to take the end of the log */
  constructor(hasLost = (): boolean => false) {
    this.#hasLost = hasLost
  }

  get hasLost(): boolean {
    return this.#hasLost()
  }

  get confirmedCount(): number {
    return this.sent.filter(({ isConfirmed }) => isConfirmed).length
  }

  /** Half of the messages cross into the topic. Others are large, and leave log files that are worth sorting. */
  add({ clientId, qos }: Pick<Device, 'clientId' | 'qos'>): Sent {
    const index = this.sent.length
    const isRetained = index % 5 === 0
    const crosses = index % 2 === 0
    // a name gets a few retained messages, and keeps its last one through all later faults
    const topic = `${crosses ? TOPIC : 'plain'}/${clientId}-${Math.floor(index / 64)}`
    const payload = ''.padEnd(8 + ((index * 997) % (crosses || isRetained ? 200 : 8000)), `${index} `)
    const sent = { index, clientId, qos, topic, payload, isRetained, isConfirmed: false }
    this.sent.push(sent)
    return sent
  }

  /** Its client connects once, and sends no DISCONNECT. */
  addWill(): Sent {
    const will = this.add({ clientId: `mortal-${this.wills.length}`, qos: 2 })
    this.wills.push(will)
    return will
  }

  /** No loss excuses later messages. */
  endFaults(): void {
    this.#safeFrom = this.sent.length
  }

  /** Called for each PUBLISH to a subscriber. */
  arrived(
    { clientId, isClean }: Subscriber,
    message: Message,
    { isDuplicate, packetId }: { isDuplicate: boolean; packetId: number },
  ): void {
    const sent = this.#sentAs(message)
    // a publisher's repetition at QoS 1 is a new message
    if (isClean || sent.qos === 1 || this.#isExcused(sent)) return
    const key = `${clientId} gets ${sent.index}`
    const before = this.#packetIds.get(key)
    this.#packetIds.set(key, packetId)
    if (before === undefined) return
    this.repeatCount++
    assert(packetId === before, `I46: ${key} with the packet ids ${before} and ${packetId}`)
    assert(isDuplicate, `I46: ${key} again without DUP`)
  }

  /** Called when a client passes a message to its application. */
  delivered(subscriber: Subscriber, message: Message): void {
    const sent = this.#sentAs(message)
    this.deliveryCount++
    if (this.#isExcused(sent)) return
    const receipt = receiptOf(subscriber, sent)
    const isExact = sent.qos === 2 && subscriber.qos === 2
    const isFirst = !this.#receipts.has(receipt)
    assert(isFirst || !isExact, `I45: ${receipt} twice`)
    this.#receipts.add(receipt)
    if (subscriber.share ? !isExact : !isFirst) return
    const pair = `${subscriber.clientId} ${sent.clientId}`
    const last = this.#lasts.get(pair) ?? -1
    assert(sent.index > last, `I45: ${receipt} after ${last}`)
    this.#lasts.set(pair, sent.index)
  }

  /** Describes the first delivery of a confirmed message that is still due. @param end leaves out later messages */
  firstDue(subscribers: readonly Subscriber[], end?: number): string | undefined {
    for (const sent of this.#owed(end))
      for (const subscriber of subscribers) {
        const receipt = receiptOf(subscriber, sent)
        if ((subscriber.filter === ALL || crosses(sent)) && !this.#receipts.has(receipt))
          return `${receipt} from ${sent.clientId}`
      }
    return undefined
  }

  /** @param messages all that a new subscription has got */
  checkRetained(messages: readonly Message[]): void {
    const found = new Map(messages.map((message) => [message.topic, this.#sentAs(message)]))
    assert(found.size === messages.length, 'I47: a name has two retained messages')
    for (const { index, isRetained } of found.values()) assert(isRetained, `I47: ${index} is retained`)
    for (const { index, isRetained, topic } of this.#owed())
      assert(!isRetained || (found.get(topic)?.index ?? -1) >= index, `I47: ${topic} has lost ${index}`)
  }

  checkTopic(bodies: readonly string[]): void {
    const found = new Set(bodies)
    for (const { index, payload } of this.#owed().filter(crosses))
      assert(found.has(payload), `I48: the topic lacks ${index}`)
  }

  #owed(end?: number): Sent[] {
    return this.sent.slice(0, end).filter((sent) => sent.isConfirmed && !this.#isExcused(sent))
  }

  #isExcused({ index }: Sent): boolean {
    return this.hasLost && index < this.#safeFrom
  }

  #sentAs({ payload, topic }: Message): Sent {
    const text = payload.toString()
    const sent = this.sent[Number.parseInt(text, 10)]
    assert(
      sent?.payload === text && sent.topic === topic,
      `I3: ${text.slice(0, 20)} was never sent to ${topic}`,
    )
    return sent
  }
}

function crosses({ topic }: Sent): boolean {
  return topic.startsWith(TOPIC)
}

function receiptOf({ clientId, share = clientId }: Subscriber, { index }: Sent): string {
  return `${share} gets ${index}`
}
