// Connects devices in four steps on the simulated network, which needs no file descriptors, and prints the costs as
// JSON. They include the network and the devices. Arguments: the folder of the store, and the devices per step.
import assert from 'node:assert/strict'
import { generate, type Packet } from 'mqtt-packet'
import { realHost } from '#ternmq/base/host/real/real-host.ts'
import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import type { Connection, ConnectionEvents } from '#ternmq/base/host.ts'
import { loadConfig } from '#ternmq/server/config/load-config.ts'
import { System } from '#ternmq/server/system/system.ts'
import { FaultLog } from '../../test/harness/test-system.ts'

const BROKER = { host: '127.0.0.1', port: 1883 }
const STEPS = 4
const AT_ONCE = 200
const [storePathRootDir = '', perStep] = [process.argv[2], Number(process.argv[3])]

class Device implements ConnectionEvents {
  readonly #connection: Connection
  #missing = ''
  #done: (() => void) | undefined

  constructor(connection: Connection) {
    this.#connection = connection
    connection.start(this)
  }

  /** @param response in hexadecimal digits. Default: the packet itself */
  exchange(packet: Packet, response?: string): Promise<void> {
    const bytes = generate(packet)
    this.#missing = response ?? bytes.toString('hex')
    this.#connection.write(bytes)
    return new Promise((resolve) => {
      this.#done = resolve
    })
  }

  data(chunk: Buffer): void {
    assert.equal(chunk.toString('hex'), this.#missing.slice(0, 2 * chunk.length))
    this.#missing = this.#missing.slice(2 * chunk.length)
    if (this.#missing !== '') return
    this.#done?.()
    this.#done = undefined
  }

  drained(): void {}

  closed(): void {
    assert.fail('a device has lost its connection')
  }
}

const real = realHost(new FaultLog())
const net = new SimulatedNetwork(real.clock, real.random, { slowShare: 0, cutShare: 0 }).net(BROKER.host)
const host = { ...real, net, socketFilesMax: Number.POSITIVE_INFINITY }
const flags = {
  ...{ storePathRootDir, mqttListenPort: `${BROKER.port}` },
  ...{ connectionsMax: '1000000', connectionsPerAddressMax: '1000000', connectionsPerSecondMax: '1000000' },
}
const config = await loadConfig(host, { flags, file: undefined, isInsecureOpen: false, environment: {} })
await new System({ host, config, processId: process.pid, hasNamesrv: true, hasBroker: true }).start()

const devices: Device[] = []
const [bytes, connectUs, messageUs]: [number[], number[], number[]] = [[], [], []]
for (let step = 1, before = usedBytes(); step <= STEPS; step++) {
  connectUs.push(await cpuUsOf(perStep, connect))
  messageUs.push(await cpuUsOf(perStep / 5, (index) => echo(index * 5 * step)))
  const after = usedBytes()
  bytes.push(Math.round((after - before) / perStep))
  before = after
}
const figures = {
  'live bytes per device': bytes,
  'CPU us per new device': connectUs,
  'CPU us per message': messageUs,
}
process.stdout.write(JSON.stringify(figures), () => process.exit())

async function connect(): Promise<void> {
  const device = new Device(await net.connect(BROKER, 60_000))
  const index = devices.push(device) - 1
  await device.exchange(
    { cmd: 'connect', clientId: `device-${index}`, clean: false, keepalive: 600 },
    '20020000',
  )
  await device.exchange(
    { cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: topicOf(index), qos: 1 }] },
    '9003000101',
  )
}

async function echo(index: number): Promise<void> {
  await devices[index]?.exchange({
    cmd: 'publish',
    topic: topicOf(index),
    payload: 'on',
    qos: 0,
    dup: false,
    retain: false,
  })
}

function topicOf(index: number): string {
  return `devices/${index}/state`
}

async function cpuUsOf(count: number, work: (index: number) => Promise<void>): Promise<number> {
  const before = process.cpuUsage()
  for (let from = 0; from < count; from += AT_ONCE)
    await Promise.all(Array.from({ length: AT_ONCE }, (_, index) => work(from + index)))
  const { system, user } = process.cpuUsage(before)
  return (system + user) / count
}

function usedBytes(): number {
  globalThis.gc?.()
  const { arrayBuffers, heapUsed } = process.memoryUsage()
  return heapUsed + arrayBuffers
}
