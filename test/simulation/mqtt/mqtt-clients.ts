import assert from 'node:assert/strict'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { TestPacket } from '#ternmq/modules/mqtt/gateway/test-kit/test-client.ts'
import type { ClientMachine } from '../cluster/client-machine.ts'
import { repeat, type Stage, stays, type Use } from '../queues/stage.ts'
import { type Device, FOREVER_SECONDS, filterOf, RECEIVE_MAX, type Subscriber } from './devices.ts'
import type { MqttLedger, Sent } from './mqtt-ledger.ts'
import { MqttLink } from './mqtt-link.ts'

export interface MqttStage extends Stage {
  readonly ledger: MqttLedger
}

const WINDOW = 40

/** The ledger does not know this will, whose delay never ends. */
const LATE_WILL = {
  topic: 'plain/late',
  payload: 'an early will',
  qos: 1,
  properties: { willDelay: 2 ** 30 },
}

/** A client whose half of the session survives the crashes of its machine. */
abstract class SessionClient<Kind extends Device> {
  readonly use: Use<MqttLink>
  protected readonly device: Kind

  constructor(device: Kind) {
    const { clientId, isClean = false, level } = device
    const properties = { sessionExpiry: FOREVER_SECONDS, receiveMaximum: RECEIVE_MAX }
    this.device = device
    this.use = MqttLink.using(() => ({
      clientId,
      level,
      isCleanStart: isClean,
      ...(level === 5 && { properties, will: LATE_WILL }),
    }))
  }

  /** The session must exist, unless it is clean. */
  run(machine: ClientMachine, stage: MqttStage): Promise<void> {
    const { clientId, isClean } = this.device
    return repeat(machine, stage, this.use, async (link) => {
      assert(link.isResumed || isClean, `I44: the session of ${clientId} is lost`)
      this.begin(link)
      for (; stays(machine, stage); await machine.pause(randomBelow(machine.random, 200)))
        for (const packet of await this.exchange(link, machine, stage)) {
          stage.log.debug(
            { clientId, packetId: packet.packetId, isDuplicate: packet.isDuplicate },
            `${packet}`,
          )
          stage.trail.count(packet.packetId)
          this.answer(link, packet, stage)
        }
    })
  }

  protected abstract begin(link: MqttLink): void
  protected abstract exchange(link: MqttLink, machine: ClientMachine, stage: MqttStage): Promise<TestPacket[]>
  protected abstract answer(link: MqttLink, packet: TestPacket, stage: MqttStage): void
}

/** Uses a packet id again as soon as it is free. */
export class PublishingClient extends SessionClient<Device> {
  readonly #flights = new Map<number, Sent>()

  get isIdle(): boolean {
    return this.#flights.size === 0
  }

  protected begin({ client }: MqttLink): void {
    for (const [packetId, sent] of this.#flights)
      if (sent.isConfirmed) client.ack('pubrel', packetId)
      else client.publish({ ...sent, packetId, isDuplicate: true })
  }

  protected exchange(
    link: MqttLink,
    machine: ClientMachine,
    { isSending, ledger }: MqttStage,
  ): Promise<TestPacket[]> {
    const count = isSending ? randomBelow(machine.random, machine.happens(0.02) ? WINDOW : 2) : 0
    for (let left = Math.min(count, WINDOW - this.#flights.size); left > 0; left--) {
      const sent = ledger.add(this.device)
      // a broker that has lost a PUBREL takes the next message with its id for a repetition
      let packetId = ledger.hasLost ? WINDOW + 1 + sent.index : 1
      while (this.#flights.has(packetId)) packetId++
      this.#flights.set(packetId, sent)
      link.client.publish({ ...sent, packetId })
    }
    return link.packets(400)
  }

  protected answer({ client }: MqttLink, { packetId, type }: TestPacket, { tally }: MqttStage): void {
    const sent = this.#flights.get(packetId)
    assert(sent?.isConfirmed === (type === 'pubcomp'), `I12: a surplus ${type} ${packetId}`)
    sent.isConfirmed = true
    tally.add(type)
    if (type === 'pubrec') client.ack('pubrel', packetId)
    else this.#flights.delete(packetId)
  }
}

/** Takes a message of QoS 2 at its PUBLISH. mqtt.js does that at PUBREL. */
export class SubscribingClient extends SessionClient<Subscriber> {
  /** Payloads by packet id. */
  readonly #unreleased = new Map<number, Buffer>()

  subscribe({ client }: MqttLink): void {
    client.subscribe(filterOf(this.device), this.device.qos)
  }

  answer({ client }: MqttLink, packet: TestPacket, { ledger }: MqttStage): void {
    const { packetId, payload, qos, type } = packet
    if (type === 'pubrel') {
      this.#unreleased.delete(packetId)
      client.ack('pubcomp', packetId)
    } else if (type === 'publish') {
      const isRepeated = this.#unreleased.get(packetId)?.equals(payload)
      assert(isRepeated !== false || ledger.hasLost, `I46: ${packet} has the unreleased id ${packetId}`)
      ledger.arrived(this.device, packet, packet)
      if (!isRepeated) ledger.delivered(this.device, packet)
      if (qos === 2) this.#unreleased.set(packetId, payload)
      client.ack(qos === 2 ? 'pubrec' : 'puback', packetId)
    }
  }

  protected begin(link: MqttLink): void {
    if (this.device.isClean) this.subscribe(link)
  }

  protected exchange(link: MqttLink): Promise<TestPacket[]> {
    return link.packets()
  }
}

/** Connects with ever new client ids and wills, and drops each connection after a while. */
export function leavingWills(machine: ClientMachine, stage: MqttStage): Promise<void> {
  let will: Sent | undefined
  const use = MqttLink.using(() => {
    will = stage.isSending ? stage.ledger.addWill() : undefined
    if (!will) return {}
    const properties = { sessionExpiry: randomBelow(machine.random, 2) }
    return { clientId: will.clientId, properties, will: { ...will, properties: { willDelay: 1 } } }
  })
  return repeat(machine, stage, use, async (link) => {
    if (will) will.isConfirmed = true
    await link.packets(randomBelow(machine.random, 4000))
  })
}
