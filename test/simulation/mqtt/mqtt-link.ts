import assert from 'node:assert/strict'
import type { Clock, Connection } from '#ternmq/base/host.ts'
import { FIRST_FAILURE_CODE } from '#ternmq/modules/mqtt/gateway/codec/mqtt-error.ts'
// a server loads it on demand, which would take real time
import '#ternmq/modules/mqtt/gateway/gateway-code.ts'
import type { TestConnect } from '#ternmq/modules/mqtt/gateway/test-kit/client-packets.ts'
import { TestMqttClient, type TestPacket } from '#ternmq/modules/mqtt/gateway/test-kit/test-client.ts'
import { Link, LinkLost, RESPONSE_MS_MAX, withConnection } from '../queues/link.ts'
import type { Use } from '../queues/stage.ts'
import { MQTT_PORT } from './devices.ts'

const PING_MS = 2000

/** Unavailable, busy, stopping, keep-alive, taken over by a late CONNECT, full disk, slave. No fault explains another code. */
const FAULT_CODES = [3, 0x88, 0x89, 0x8b, 0x8d, 0x8e, 0x97, 0x9c]

/** A connection of an MQTT client, after its CONNACK. */
export class MqttLink extends Link {
  readonly client: TestMqttClient
  isResumed = false
  readonly #packets: TestPacket[] = []
  #pingMs: number
  #awaitsPong = false

  private constructor(clock: Clock, connection: Connection) {
    super(clock)
    this.#pingMs = clock.monoMs()
    this.client = new TestMqttClient(connection)
    this.client.onPacket = (packet) => this.#take(packet)
    this.client.onClosed = () => this.end(new LinkLost('closed'))
  }

  /** @param connect is called for each connection */
  static using(connect: () => TestConnect): Use<MqttLink> {
    return (host, address, work) =>
      withConnection(host, { host: address, port: MQTT_PORT }, async (connection) => {
        const link = new MqttLink(host.clock, connection)
        link.client.connect({ ...connect(), keepAliveSeconds: 6 })
        link.isResumed = (await link.response('connack')).isResumed
        return work(link)
      })
  }

  async response(type: TestPacket['type']): Promise<TestPacket> {
    await this.untilAny(this.#packets, RESPONSE_MS_MAX)
    const packet = this.#packets.shift()
    if (!packet) throw new LinkLost('timeout')
    assert.equal(packet.type, type)
    return packet
  }

  /** The packets since the last call. It waits for the first one, and keeps the connection alive. */
  async packets(withinMs = PING_MS): Promise<TestPacket[]> {
    const sincePingMs = this.clock.monoMs() - this.#pingMs
    if (this.#awaitsPong && sincePingMs > RESPONSE_MS_MAX) throw new LinkLost('timeout')
    if (!this.#awaitsPong && sincePingMs >= PING_MS) {
      this.#pingMs += sincePingMs
      this.#awaitsPong = true
      this.client.send('pingreq')
    }
    await this.untilAny(this.#packets, withinMs)
    return this.#packets.splice(0)
  }

  #take(packet: TestPacket): void {
    const {
      codes: [code = 0],
      properties,
      type,
    } = packet
    const text = `${packet} ${properties.reasonString}`
    if (type === 'pingresp') this.#awaitsPong = false
    else if (type === 'disconnect' || (type === 'connack' && code > 0))
      this.end(new (FAULT_CODES.includes(code) ? LinkLost : Error)(text))
    // a repeated PUBREL finds no packet id
    else if (code >= FIRST_FAILURE_CODE && type !== 'pubcomp') this.end(new Error(text))
    else this.#packets.push(packet)
    this.wake?.()
  }
}
