import type { IConnectPacket, IPublishPacket, ISubscribePacket, Packet, QoS } from 'mqtt-packet'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Random } from '#ternmq/base/host.ts'
import type { ProtocolLevel } from '#ternmq/modules/mqtt/gateway/codec/packets.ts'
import { oneOf } from './drawn-frames.ts'

const TOPICS = ['a', 'a/b', '/', '$x/a', '\ufeffé/温/😀', '__proto__', 'x'.repeat(120)]
const FILTERS = [...TOPICS, '#', '+', 'a/#', '+/+', '$share/g/#', '$share/g/a', '$SYS/#']

/** Draws valid packets of a client, in the form of mqtt-packet. */
export class DrawnPackets {
  readonly level: ProtocolLevel
  readonly #random: Random

  constructor(random: Random) {
    this.#random = random
    this.level = oneOf(random, [3, 4, 5, 5] as const)
  }

  connect(): IConnectPacket {
    const { level } = this
    const willProperties = this.#properties({ ...this.#messageProperties(), willDelayInterval: 1 })
    return {
      cmd: 'connect',
      protocolId: level === 3 ? 'MQIsdp' : 'MQTT',
      protocolVersion: level,
      clientId: this.#of(...TOPICS),
      clean: this.#of(true, false),
      keepalive: this.#of(0, 1, 65_535),
      ...this.#of({}, { username: 'é' }, { username: 'u', password: this.#random.bytes(9) }),
      ...this.#of({}, { will: { ...this.#message(), ...willProperties } }),
      ...this.#properties({
        sessionExpiryInterval: this.#of(0, 1, 2 ** 32 - 1),
        receiveMaximum: this.#of(1, 65_535),
        maximumPacketSize: this.#of(100, 2 ** 32 - 1),
        topicAliasMaximum: 2,
        requestProblemInformation: false,
      }),
    }
  }

  publish(): IPublishPacket {
    const message = this.#message()
    return {
      cmd: 'publish',
      ...message,
      dup: message.qos > 0 && this.#of(true, false),
      ...(message.qos > 0 && { messageId: this.#packetId() }),
      ...this.#properties({ ...this.#messageProperties(), topicAlias: this.#of(1, 64) }),
    }
  }

  subscribe(): ISubscribePacket {
    const subscriptions = [this.#of(...FILTERS), this.#of(...FILTERS)].map((topic) => ({
      topic,
      qos: this.#of<QoS>(0, 1, 2),
      ...(this.level === 5 && {
        nl: topic[0] !== '$' && this.#of(true, false),
        rap: this.#of(true, false),
        rh: this.#of(0, 1, 2),
      }),
    }))
    const subscriptionIdentifier = this.#of(1, 128, 2 ** 28 - 1)
    return {
      cmd: 'subscribe',
      messageId: this.#packetId(),
      subscriptions,
      ...this.#properties({ subscriptionIdentifier }),
    }
  }

  /** @param usedId a packet id that the broker may have used */
  any(usedId: number): Packet {
    const messageId = this.#of(usedId || 1, this.#packetId())
    return this.#of<Packet>(
      ...[this.publish(), this.publish(), this.publish(), this.subscribe(), this.subscribe()],
      ...(['puback', 'pubrec', 'pubrel', 'pubcomp'] as const).map((cmd) => ({ cmd, messageId })),
      { cmd: 'unsubscribe', messageId, unsubscriptions: [this.#of(...FILTERS)] },
      { cmd: randomBelow(this.#random, 4) === 0 ? 'disconnect' : 'pingreq' },
    )
  }

  #message(): Pick<IPublishPacket, 'topic' | 'payload' | 'qos' | 'retain'> {
    // around the steps of the remaining length
    const bytes = this.#of(0, 1, randomBelow(this.#random, 130), 16_384 - randomBelow(this.#random, 20))
    const payload = Buffer.alloc(bytes, this.#random.bytes(7))
    return { topic: this.#of(...TOPICS), payload, qos: this.#of<QoS>(0, 1, 2), retain: this.#of(true, false) }
  }

  #messageProperties(): NonNullable<IPublishPacket['properties']> {
    return {
      payloadFormatIndicator: this.#of(true, false),
      messageExpiryInterval: this.#of(1, 2 ** 32 - 1),
      contentType: this.#of(...TOPICS),
      responseTopic: this.#of(...TOPICS),
      correlationData: this.#random.bytes(5),
      userProperties: { b: ['2', '1'], é: this.#of(...TOPICS) },
    }
  }

  /** Some of them, in any order. */
  #properties<All extends object>(all: All): { properties?: Partial<All> } {
    const entries = Object.entries(all)
    const some = Array.from({ length: this.level === 5 ? randomBelow(this.#random, 8) : 0 }, () =>
      this.#of(...entries),
    )
    return some.length > 0 ? { properties: Object.fromEntries(some) as Partial<All> } : {}
  }

  #packetId(): number {
    return this.#of(1, 2, 65_535)
  }

  #of<Item>(...items: Item[]): Item {
    return oneOf(this.#random, items)
  }
}
