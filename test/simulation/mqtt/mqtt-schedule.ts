import assert from 'node:assert/strict'
import { MqError } from '#ternmq/base/errors.ts'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { TestPacket } from '#ternmq/modules/mqtt/gateway/test-kit/test-client.ts'
import { mqttModel } from '#ternmq/modules/mqtt/model/mqtt-model.ts'
import { topicConfig } from '#ternmq/protocol/model/topic-config.ts'
import { EngineSite, type Program } from '../queues/engine-site.ts'
import type { Notes } from '../schedule-kind.ts'
import {
  ALL,
  MQTT_FLAGS,
  PUBLISHERS,
  SLEEPER,
  SUBSCRIBERS,
  type Subscriber,
  TOPIC,
  WILL_GRACE_MS,
} from './devices.ts'
import { leavingWills, type MqttStage, PublishingClient, SubscribingClient } from './mqtt-clients.ts'
import { MqttLedger } from './mqtt-ledger.ts'
import { MqttLink } from './mqtt-link.ts'

/** Begins the bodies of the RocketMQ producer. */
const PRODUCED = 'produced'

/** Simulates MQTT clients, and a producer of the topic into which their messages cross. */
export class MqttSchedule {
  readonly #site: EngineSite
  readonly #stage: MqttStage
  readonly #publishers = PUBLISHERS.map((device) => new PublishingClient(device))
  readonly #subscribers = SUBSCRIBERS.map((device) => new SubscribingClient(device))
  readonly #sleeper = new SubscribingClient(SLEEPER)
  #producedCount = 0

  constructor(seed: number, notes: Notes) {
    const clients = [...this.#publishers, ...this.#subscribers, { run: leavingWills }]
    const programs = clients.map(
      (client): Program =>
        (_, machine) =>
          client.run(machine, this.#stage),
    )
    this.#site = new EngineSite(seed, notes, {
      name: 'mqtt',
      settings: MQTT_FLAGS,
      programs: [...programs, this.#produce],
    })
    this.#stage = Object.assign(this.#site.stage, {
      ledger: new MqttLedger(() => this.#site.servers.hasLost || this.#site.servers.hasLostLate === true),
    })
  }

  /** @throws an error if an invariant is violated */
  async run(): Promise<void> {
    const site = this.#site
    await site.start()
    await this.#prepare()
    await site.runFaults()
    await this.#runCalmly()
    // under load, so that the states have backlogs and packet ids
    await site.killClients()
    await site.steps.until(
      () => site.leader.feature(mqttModel).sessions.counts.connected === 0,
      'all connections have ended',
    )
    await site.steps.advance(WILL_GRACE_MS)
    await site.compareStates()
    await this.#drain()
    await this.#audit()
    await site.killClients()
    await site.close()
  }

  async #prepare(): Promise<void> {
    const site = this.#site
    site.leader.topics.put(topicConfig(TOPIC, { readQueueNums: 1, writeQueueNums: 1 }))
    for (const { use } of this.#publishers) await site.atLeader(use, () => Promise.resolve())
    for (const subscriber of [...this.#subscribers, this.#sleeper])
      await site.atLeader(subscriber.use, (link) => {
        subscriber.subscribe(link)
        return link.response('suback')
      })
  }

  readonly #produce: Program = async (client, machine) => {
    const producer = client.producer()
    for (
      const { process } = machine;
      this.#stage.isSending && !process.isDead;
      await machine.pause(randomBelow(machine.random, 1000))
    )
      await producer.send({ topic: TOPIC, body: `${PRODUCED} ${this.#producedCount++}` }).catch((error) => {
        if (!(error instanceof MqError)) this.#stage.failure ??= error
      })
  }

  async #runCalmly(): Promise<void> {
    const { ledger } = this.#stage
    ledger.endFaults()
    await this.#site.becomeCalm()
    const { length } = ledger.sent
    for (const { clientId } of PUBLISHERS)
      await this.#site.steps.until(
        () => ledger.sent.slice(length).some((sent) => sent.clientId === clientId && sent.isConfirmed),
        `${clientId} publishes again`,
      )
    await this.#untilDelivered(SUBSCRIBERS, ledger.sent.length)
  }

  async #drain(): Promise<void> {
    const { clients, leader, steps } = this.#site
    this.#stage.isSending = false
    for (const client of clients) client.start()
    await steps.until(() => this.#publishers.every(({ isIdle }) => isIdle), 'all messages are confirmed')
    await this.#untilDelivered(SUBSCRIBERS)
    for (const { clientId } of SUBSCRIBERS) {
      const isEmpty = (): boolean => {
        const session = leader.feature(mqttModel).sessions.reports.session(clientId)
        return session?.link !== undefined && session.backlog + session.backlogBytes + session.inFlight === 0
      }
      await steps.until(isEmpty, `the session of ${clientId} is empty (I13)`)
    }
  }

  async #audit(): Promise<void> {
    const [site, { ledger, tally }] = [this.#site, this.#stage]
    const bodies = await site.bodiesOf(TOPIC)
    ledger.checkTopic(bodies)
    // this must take no body from the sleeper or the retained messages
    site.leader.deletions.deleteTopic(TOPIC)
    await site.steps.advance(2000)
    const produced = await site.atLeader(this.#sleeper.use, (link) => this.#wakeSleeper(link))
    await this.#untilDelivered([SLEEPER])
    ledger.checkRetained(
      await site.atLeader(
        MqttLink.using(() => ({})),
        retainedMessages,
      ),
    )
    const expected = bodies.filter((body) => body.startsWith(PRODUCED))
    assert(String(produced) === String(expected), `I48: a session got ${produced} instead of ${expected}`)
    tally.add('message of a producer', produced.length)
    tally.add('repeated delivery', ledger.repeatCount)
    tally.add('will', ledger.wills.filter(({ isConfirmed }) => isConfirmed).length)
  }

  /** @returns the bodies that came from the producer */
  async #wakeSleeper(link: MqttLink): Promise<string[]> {
    const produced: string[] = []
    while (this.#site.leader.feature(mqttModel).sessions.reports.session(SLEEPER.clientId)?.backlog)
      for (const packet of await link.packets(200)) {
        if (packet.topic === TOPIC) {
          produced.push(packet.payload.toString())
          link.client.ack('puback', packet.packetId)
        } else this.#sleeper.answer(link, packet, this.#stage)
      }
    return produced
  }

  async #untilDelivered(subscribers: readonly Subscriber[], end?: number): Promise<void> {
    const firstDue = (): string | undefined => this.#stage.ledger.firstDue(subscribers, end)
    for (let due = firstDue(); due; due = firstDue())
      await this.#site.steps.until(() => firstDue() !== due, `${due} (I44)`, 30_000)
  }
}

async function retainedMessages(link: MqttLink): Promise<TestPacket[]> {
  const messages: TestPacket[] = []
  link.client.subscribe(ALL)
  await link.response('suback')
  for (let more = await link.packets(); more.length > 0; more = await link.packets()) messages.push(...more)
  return messages
}
