import { NEW_BUFFERS } from '../../../../base/buffers.ts'
import type { Connection } from '../../../../base/host.ts'
import { NO_BYTES } from '../../../../protocol/bytes/byte-reader.ts'
import { readCode, readTrailingProperties } from '../codec/acks.ts'
import { FieldReader, lengthPrefixed, uint16 } from '../codec/fields.ts'
import { DUP, headerOf, PacketSplitter, type ProtocolLevel, packet, RETAIN } from '../codec/packets.ts'
import { type Properties, propertiesField, propertiesIn } from '../codec/properties.ts'
import { connectPacket, publishPacket, type TestConnect, type TestMessage } from './client-packets.ts'

const TYPES = [
  ...(['reserved', 'connect', 'connack', 'publish', 'puback', 'pubrec', 'pubrel', 'pubcomp'] as const),
  ...(['subscribe', 'suback', 'unsubscribe', 'unsuback', 'pingreq', 'pingresp', 'disconnect'] as const),
]

type PacketType = (typeof TYPES)[number]

/** A packet of the broker. Fields that its type lacks are empty. */
export class TestPacket {
  readonly type: PacketType
  readonly qos: number
  readonly isRetained: boolean
  readonly isDuplicate: boolean
  readonly isResumed: boolean
  readonly topic: string
  readonly packetId: number
  readonly properties: Properties
  readonly payload: Buffer = NO_BYTES
  readonly codes: readonly number[] = []

  constructor(header: number, reader: FieldReader, level: ProtocolLevel) {
    const type = TYPES[header >> 4] ?? 'reserved'
    const place = type === 'connack' || type === 'publish' || type === 'disconnect' ? type : 'ack'
    this.type = type
    this.qos = (header >> 1) & 3
    this.isRetained = (header & RETAIN) !== 0
    this.isDuplicate = (header & DUP) !== 0
    this.isResumed = type === 'connack' && reader.byte() === 1
    this.topic = type === 'publish' ? reader.text() : ''
    this.packetId = this.qos > 0 || (place === 'ack' && reader.hasMore) ? reader.uint16() : 0
    if (type === 'publish' || type.endsWith('suback')) {
      this.properties = propertiesIn(reader, level, place)
      this.payload = reader.buffer.subarray(reader.at, reader.end)
      if (type !== 'publish') this.codes = [...this.payload]
    } else {
      this.codes = [readCode(reader, 5)]
      this.properties = readTrailingProperties(reader, level, place)
    }
  }

  /** Such as `publish a/b hello` and `puback 0x87`. */
  toString(): string {
    if (this.type === 'publish') return `publish ${this.topic} ${this.payload.subarray(0, 20)}`.trimEnd()
    const codes = this.codes.some(Boolean) ? this.codes : []
    return [this.type, ...codes.map((code) => `0x${code.toString(16)}`)].join(' ')
  }
}

/** Sends any packets without waiting, and acknowledges nothing by itself. It throws if the broker sends a bad packet. */
export class TestMqttClient {
  readonly connection: Connection
  readonly packets: TestPacket[] = []
  level: ProtocolLevel = 5
  isClosed = false
  onPacket = (packet: TestPacket): void => void this.packets.push(packet)
  onClosed = (): void => undefined
  #takenCount = 0

  constructor(connection: Connection) {
    const [splitter, reader] = [new PacketSplitter(NEW_BUFFERS), new FieldReader()]
    this.connection = connection
    connection.start({
      data: (chunk) => {
        splitter.push(Buffer.from(chunk))
        while (splitter.next()) this.onPacket(new TestPacket(splitter.open(reader), reader, this.level))
      },
      drained: () => undefined,
      closed: () => {
        this.isClosed = true
        this.onClosed()
      },
    })
  }

  connect(options: TestConnect = {}): void {
    this.level = options.level ?? 5
    this.connection.write(connectPacket(options))
  }

  publish(...messages: TestMessage[]): void {
    this.connection.write(Buffer.concat(messages.map((message) => publishPacket(this.level, message))))
  }

  /** @param options the byte of the specification, whose lowest bits are the QoS */
  subscribe(filter: string, options = 0, properties?: Properties): void {
    this.send(
      'subscribe',
      uint16(1),
      propertiesField(this.level, properties),
      lengthPrefixed(filter),
      Buffer.of(options),
    )
  }

  unsubscribe(filter: string): void {
    this.send('unsubscribe', uint16(1), propertiesField(this.level), lengthPrefixed(filter))
  }

  ack(type: 'puback' | 'pubrec' | 'pubrel' | 'pubcomp', packetId: number): void {
    this.send(type, uint16(packetId))
  }

  /** Returns the packets since the last call as texts, and then `closed` if the socket is. */
  take(): string[] {
    const texts = this.packets.slice(this.#takenCount).map(String)
    this.#takenCount = this.packets.length
    return this.isClosed ? [...texts, 'closed'] : texts
  }

  send(type: PacketType, ...fields: Buffer[]): void {
    this.connection.write(packet(headerOf(TYPES.indexOf(type)), ...fields))
  }
}
