import { lengthPrefixed, uint16 } from '#ternmq/modules/mqtt/gateway/codec/fields.ts'
import { headerOf, PUBACK, PUBLISH, packet, SUBSCRIBE } from '#ternmq/modules/mqtt/gateway/codec/packets.ts'
import { connectPacket, publishPacket } from '#ternmq/modules/mqtt/gateway/test-kit/client-packets.ts'
import { cpuUsOf, GateBroker, LITTLE_MEMORY, type LoadGroup, PORTS, until } from './gate-broker.ts'
import type { LoopConnection } from './loop-net.ts'

/** Messages in a run. */
const COUNT = 128

/** MQTT 3.1.1. */
const LEVEL = 4
const TOPIC = 'gate/readings'
const PAYLOAD = Buffer.alloc(256, 0x62)

/** Both clients have persistent sessions. The publisher sends a message when the previous one is acknowledged and delivered. */
export async function mqttLoads(): Promise<LoadGroup> {
  const gate = await GateBroker.start({ ...LITTLE_MEMORY, mqttListenPort: String(PORTS.mqtt) })
  const publisher = await connect(gate, 'publisher')
  const subscriber = await connect(gate, 'subscriber')
  await ask(subscriber, packet(headerOf(SUBSCRIBE), uint16(1), lengthPrefixed(TOPIC), Buffer.of(1)))
  const message = publishPacket(LEVEL, { topic: TOPIC, payload: PAYLOAD, qos: 1 })
  const ack = packet(headerOf(PUBACK), uint16(0))
  let [ackedCount, deliveredCount] = [0, 0]
  publisher.onWrite = (bytes) => {
    if (bytes.readUInt8(0) >> 4 === PUBACK) ackedCount++
  }
  subscriber.onWrite = (bytes) => {
    if (bytes.readUInt8(0) >> 4 !== PUBLISH) return
    // the packet identifier precedes the payload
    ack.writeUInt16BE(bytes.readUInt16BE(message.length - PAYLOAD.length - 2), 2)
    deliveredCount++
  }
  const flow = async (): Promise<void> => {
    for (let left = COUNT; left > 0; left--) {
      const end = deliveredCount + 1
      publisher.feed(message)
      await until(() => ackedCount === end && deliveredCount === end)
      subscriber.feed(ack)
    }
  }
  const loads = { 'MQTT QoS 1, single messages': () => cpuUsOf(COUNT, flow, () => deliveredCount) }
  return { gate, warmRounds: 100, loads }
}

async function connect(gate: GateBroker, clientId: string): Promise<LoopConnection> {
  const connection = gate.connect('mqtt')
  await ask(connection, connectPacket({ clientId, level: LEVEL, isCleanStart: false }))
  return connection
}

function ask(connection: LoopConnection, request: Buffer): Promise<void> {
  let isAnswered = false
  connection.onWrite = () => {
    isAnswered = true
  }
  connection.feed(request)
  return until(() => isAnswered)
}
