import assert from 'node:assert/strict'
import { Socket } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import { connect, type IClientOptions, type IPublishPacket, type MqttClient } from 'mqtt'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Random } from '#ternmq/base/host.ts'
import { eventually } from '../../harness/eventually.ts'
import type { TestEnd } from '../../harness/test-end.ts'
import {
  ALL,
  type Device,
  FOREVER_SECONDS,
  filterOf,
  MQTT_FLAGS,
  MQTT_PORT,
  PUBLISHERS,
  RECEIVE_MAX,
  SLEEPER,
  SUBSCRIBERS,
  type Subscriber,
  TOPIC,
} from '../../simulation/mqtt/devices.ts'
import { MqttLedger } from '../../simulation/mqtt/mqtt-ledger.ts'
import type { Group } from './group.ts'
import type { Loops } from './loops.ts'
import { createTopic } from './nameserver.ts'
import { PATIENCE_MS } from './patience.ts'
import type { QueueLoad } from './queue-kills.ts'

const REST_MS = 30
const BURST = 6

/** The clients of the simulation's part `mqtt`, with mqtt.js, which reconnects and repeats packets by itself. */
export class MqttLoad implements QueueLoad {
  static readonly flags = MQTT_FLAGS
  readonly promise = 'no confirmed message or will is lost, and QoS 2 arrives once and in order'
  readonly #ledger = new MqttLedger()
  readonly #group: Group
  readonly #random: Random
  readonly #clients = new Set<MqttClient>()
  #unansweredCount = 0
  #lastError: unknown
  #violation: unknown

  constructor(group: Group, random: Random, cleanup: TestEnd) {
    this.#group = group
    this.#random = random
    cleanup.after(() => {
      for (const client of this.#clients) client.end(true)
    })
  }

  async start(loops: Loops, namesrv: string): Promise<void> {
    await createTopic([namesrv], [this.#group], { topic: TOPIC, queueCount: 2 })
    for (const subscriber of [...SUBSCRIBERS, SLEEPER]) {
      const client = this.#receiver(subscriber)
      await client.subscribeAsync(filterOf(subscriber), { qos: subscriber.qos })
      if (subscriber === SLEEPER) await client.endAsync()
    }
    for (const device of PUBLISHERS) this.#publish(device, loops)
    loops.add(REST_MS, () => this.#leaveWill())
  }

  /** Waits for this many more confirmed messages, with one of each publisher. */
  untilAcked(count: number): Promise<void> {
    const { sent } = this.#ledger
    const { length } = sent
    return this.#eventually('confirms', () => {
      const names = sent
        .slice(length)
        .filter(({ isConfirmed }) => isConfirmed)
        .map(({ clientId }) => clientId)
      assert(
        names.length >= count && PUBLISHERS.every(({ clientId }) => names.includes(clientId)),
        `only ${[...new Set(names)]} publish`,
      )
    })
  }

  async audit(loops: Loops): Promise<string> {
    const ledger = this.#ledger
    await loops.stop()
    this.#receiver(SLEEPER)
    await this.#eventually('all confirms', () => assert.equal(this.#unansweredCount, 0))
    // the backlog grows with the run, so only a stall fails
    const firstDue = (): string | undefined => ledger.firstDue([...SUBSCRIBERS, SLEEPER])
    for (let due = firstDue(); due; due = firstDue()) {
      await pause(1000)
      await this.#eventually(`I44: ${due}`, () => assert.notEqual(firstDue(), due))
    }
    const retained: IPublishPacket[] = []
    const reader = this.#connect({}).on(
      'message',
      (_topic, _payload, packet) => packet.retain && retained.push(packet),
    )
    await reader.subscribeAsync(ALL)
    await this.#eventually('the retained messages', () => ledger.checkRetained(retained))
    const { confirmedCount, deliveryCount, repeatCount, sent, wills } = ledger
    return (
      `${confirmedCount} of ${sent.length} messages confirmed, ${wills.filter(({ isConfirmed }) => isConfirmed).length} of them wills, ` +
      `${deliveryCount} deliveries, ${repeatCount} packets repeated with their id, ${retained.length} retained messages`
    )
  }

  #publish(device: Device, loops: Loops): void {
    const client = this.#session(device)
    let [isReady, openCount] = [false, 0]
    // mqtt.js reports the connection after its repetitions
    client
      .on('connect', () => {
        isReady = true
      })
      .on('close', () => {
        isReady = false
      })
    loops.add(REST_MS, async () => {
      for (let left = randomBelow(this.#random, BURST); left > 0 && isReady && openCount < BURST; left--) {
        const sent = this.#ledger.add(device)
        openCount++
        this.#unansweredCount++
        client.publish(
          sent.topic,
          sent.payload,
          { qos: sent.qos, retain: sent.isRetained },
          (error, packet) => {
            // a repeated PUBREL finds no packet id
            if (error && packet?.cmd !== 'pubcomp') this.#violation ??= error
            sent.isConfirmed = true
            openCount--
            this.#unansweredCount--
          },
        )
      }
    })
  }

  #receiver(subscriber: Subscriber): MqttClient {
    return this.#session(subscriber)
      .on('packetreceive', (packet) => {
        if (packet.cmd !== 'publish') return
        const { dup, messageId = 0 } = packet
        this.#note(() => this.#ledger.arrived(subscriber, packet, { isDuplicate: dup, packetId: messageId }))
      })
      .on('message', (topic, payload) =>
        this.#note(() => this.#ledger.delivered(subscriber, { topic, payload })),
      )
  }

  async #leaveWill(): Promise<void> {
    const will = this.#ledger.addWill()
    const { clientId, isRetained, payload, qos, topic } = will
    const client = this.#connect({
      clientId,
      reconnectPeriod: 0,
      will: { topic, payload, qos, retain: isRetained },
    })
    client.on('connect', () => {
      will.isConfirmed = true
    })
    await pause(randomBelow(this.#random, 1000))
    this.#clients.delete(client.end(true))
  }

  #session({ clientId, isClean = false, level }: Device): MqttClient {
    const properties = { sessionExpiryInterval: FOREVER_SECONDS, receiveMaximum: RECEIVE_MAX }
    return this.#connect({
      clientId,
      protocolVersion: level,
      clean: isClean,
      resubscribe: isClean,
      ...(level === 5 && { properties }),
    })
  }

  /** Begins at any member, and tries them in turn. */
  #connect(options: IClientOptions): MqttClient {
    const servers = this.#group.members.map(({ machine }) => ({ host: machine.host, port: MQTT_PORT }))
    servers.push(...servers.splice(0, randomBelow(this.#random, servers.length)))
    const client = connect({
      servers,
      protocol: 'mqtt',
      keepalive: 2,
      connectTimeout: 5000,
      reconnectPeriod: 100,
      reconnectOnConnackError: true,
      ...options,
    })
    this.#clients.add(client)
    // each step of QoS 2 would wait for a delayed TCP ack
    client.on('connect', () => client.stream instanceof Socket && client.stream.setNoDelay())
    return client.on('error', (error) => {
      this.#lastError = error
    })
  }

  /** An error must not reach mqtt.js. */
  #note(check: () => void): void {
    try {
      check()
    } catch (error) {
      this.#violation ??= error
    }
  }

  async #eventually(what: string, check: () => void): Promise<void> {
    await eventually(() => this.#violation ?? check(), { what, withinMs: PATIENCE_MS }).catch(
      (cause: Error) => {
        throw new Error(`${cause.message}. Last error of a client: ${this.#lastError}`, { cause })
      },
    )
    if (this.#violation) throw this.#violation
  }
}
