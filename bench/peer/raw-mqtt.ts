import { NEW_BUFFERS } from '#ternmq/base/buffers.ts'
import { FieldReader, lengthPrefixed, uint16 } from '#ternmq/modules/mqtt/gateway/codec/fields.ts'
import { FIRST_FAILURE_CODE } from '#ternmq/modules/mqtt/gateway/codec/mqtt-error.ts'
import { headerOf, PacketSplitter, packet, SUBSCRIBE } from '#ternmq/modules/mqtt/gateway/codec/packets.ts'
import {
  connectPacket,
  publishPacket,
  type TestConnect,
  type TestMessage,
} from '#ternmq/modules/mqtt/gateway/test-kit/client-packets.ts'
import { TestPacket } from '#ternmq/modules/mqtt/gateway/test-kit/test-client.ts'
import { RawSocket } from './raw-socket.ts'

const NO_PROPERTIES = Buffer.of(0)
const AT_LEAST_ONCE = Buffer.of(1)

/** An MQTT 5 connection. It counts replies and deliveries, and acknowledges nothing. */
export class RawMqtt extends RawSocket {
  readonly #splitter = new PacketSplitter(NEW_BUFFERS)
  readonly #reader = new FieldReader()
  #packetId = 0

  async logIn(options: TestConnect = {}): Promise<this> {
    await this.ask([connectPacket(options)])
    return this
  }

  /** Subscribes with QoS 1. */
  subscribe(filters: readonly string[]): Promise<void> {
    const fields = filters.flatMap((filter) => [lengthPrefixed(filter), AT_LEAST_ONCE])
    return this.ask([
      packet(headerOf(SUBSCRIBE), uint16(this.#nextId()), NO_PROPERTIES, Buffer.concat(fields)),
    ])
  }

  /** Publishes with QoS 1. */
  publish(messages: readonly TestMessage[]): Promise<void> {
    return this.ask(messages.map((each) => publishPacket(5, { ...each, qos: 1, packetId: this.#nextId() })))
  }

  protected read(chunk: Buffer): void {
    for (this.#splitter.push(chunk); this.#splitter.next(); ) {
      const { codes, properties, type } = new TestPacket(this.#splitter.open(this.#reader), this.#reader, 5)
      const code = codes.find((each) => each >= FIRST_FAILURE_CODE)
      if (code !== undefined)
        this.refuse(`${type} 0x${code.toString(16)} ${properties.reasonString ?? ''}`.trim())
      else if (type === 'publish') this.deliveredCount++
      else this.repliedCount++
    }
  }

  #nextId(): number {
    this.#packetId = (this.#packetId % 0xffff) + 1
    return this.#packetId
  }
}
