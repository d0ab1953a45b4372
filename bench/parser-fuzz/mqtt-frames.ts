import { generate } from 'mqtt-packet'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { packet } from '#ternmq/modules/mqtt/gateway/codec/packets.ts'
import { DrawnPackets } from '../../test/gateways/drawn-packets.ts'
import { type Corpus, some } from './corpus.ts'
import { sometimesOverWebSocket } from './websocket-frames.ts'

export const mqtt: Corpus = {
  port: 'mqtt',
  frames(random) {
    const draw = new DrawnPackets(random)
    // connections with the same client id would end each other
    const connect = { ...draw.connect(), clientId: `fuzzer-${randomBelow(random, 200)}` }
    const packets = [connect, ...some(random, 20, () => draw.any(1 + randomBelow(random, 5)))]
    return packets.map((each) => generate(each, { protocolVersion: draw.level }))
  },
  reframed(frame, change) {
    const lengthEnd = 1 + frame.findIndex((byte, index) => index > 0 && byte < 0x80)
    return packet(frame.readUInt8(), change(frame.subarray(lengthEnd)))
  },
  wrapped: sometimesOverWebSocket('/mqtt', 'mqtt'),
}
