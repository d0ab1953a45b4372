import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { generate, type Packet, parser } from 'mqtt-packet'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import type { Connection, Random } from '#ternmq/base/host.ts'
import { TestMqtt } from '#ternmq/modules/mqtt/gateway/test-kit/test-mqtt.ts'
import { mqttModel } from '#ternmq/modules/mqtt/model/mqtt-model.ts'
import { damaged, oneOf } from './drawn-frames.ts'
import { DrawnPackets } from './drawn-packets.ts'

const ROUNDS = Number(process.env.FUZZ_ROUNDS ?? 100)
const SEED = Number(process.env.FUZZ_SEED ?? 1)

/** Sends random packets, of which some are damaged. mqtt-packet throws if it cannot parse what the broker sends. */
class RandomClient {
  readonly socket: Connection
  readonly #random: Random
  readonly #draw: DrawnPackets
  #usedId = 0

  constructor(socket: Connection, random: Random) {
    this.socket = socket
    this.#random = random
    this.#draw = new DrawnPackets(random)
    const oracle = parser({ protocolVersion: this.#draw.level }).on('packet', ({ messageId = 0 }) => {
      this.#usedId = messageId
    })
    // a damaged CONNECT can have another level
    const isDamaged = randomBelow(random, 5) === 0
    socket.start({
      data: (chunk) => void (isDamaged || oracle.parse(Buffer.from(chunk))),
      drained: () => undefined,
      closed: () => undefined,
    })
    this.#send(this.#draw.connect(), isDamaged)
  }

  act(): void {
    this.#send(this.#draw.any(this.#usedId), randomBelow(this.#random, 15) === 0)
  }

  #send(packet: Packet, isDamaged: boolean): void {
    const bytes = generate(packet, { protocolVersion: this.#draw.level })
    if (isDamaged) damaged(this.#random, bytes.subarray(0, 200)).copy(bytes)
    const cut = 1 + randomBelow(this.#random, bytes.length - 1)
    for (const part of [bytes.subarray(0, cut), bytes.subarray(cut)]) this.socket.write(part)
  }
}

describe('random packets in MQTT', () => {
  it(`end only their own connections, and leave no memory behind (seed ${SEED})`, async (t) => {
    const mqtt = await TestMqtt.open(t, { mqtt: { mqttSentAliasesMax: 2, mqttBacklogMax: 20 } })
    const [random, clients] = [new SeededRandom(SEED), [] as RandomClient[]]
    const bystander = await mqtt.subscriber('bystander')
    for (let round = 0; round < ROUNDS; round++) {
      if (clients.push(new RandomClient(await mqtt.socket(), random)) > 4)
        clients.shift()?.socket[oneOf(random, ['end', 'destroy'] as const)]()
      for (let step = 0; step < 20; step++) {
        oneOf(random, clients).act()
        if (randomBelow(random, 4) === 0) await mqtt.clock.advance(oneOf(random, [0, 1, 200]))
      }
      mqtt.gateway.tick()
    }
    for (const { socket } of clients) socket.destroy()
    await mqtt.pass(2)
    bystander.publish({ topic: 'bystander' })
    await mqtt.expect(bystander, 'publish bystander')
    const { counts, totals } = mqtt.test.broker.feature(mqttModel).sessions
    assert.deepEqual(
      [mqtt.errors, mqtt.gateway.connectionCount, counts.connected, mqtt.budget.memory.usedBytes],
      [[], 1, 1, 0],
    )
    assert.ok(totals.sent > ROUNDS && mqtt.counters.closed.malformedPacket)
  })
})
