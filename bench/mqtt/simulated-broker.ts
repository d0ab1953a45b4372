// A broker with a real store, and its devices, on the simulated network of this process.
// Arguments of the process: the folder of the store, and a number of devices.
import assert from 'node:assert/strict'
import { generate, type Packet } from 'mqtt-packet'
import { realHost } from '#ternmq/base/host/real/real-host.ts'
import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import type { Connection, ConnectionEvents } from '#ternmq/base/host.ts'
import { loadConfig } from '#ternmq/server/config/load-config.ts'
import { System } from '#ternmq/server/system/system.ts'
import { FaultLog } from '../../test/harness/test-system.ts'

const BROKER = { host: '127.0.0.1', port: 1883 }
const AT_ONCE = 200
const storePathRootDir = String(process.argv[2])

export const deviceCount = Number(process.argv[3])

export class Device implements ConnectionEvents {
  readonly #connection: Connection
  #missing = ''
  #hasLeft = false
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

  leave(): void {
    this.#hasLeft = true
    this.#connection.write(generate({ cmd: 'disconnect' }))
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
    assert.ok(this.#hasLeft, 'a device has lost its connection')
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
export const system: System = new System({
  host,
  config,
  processId: process.pid,
  hasNamesrv: true,
  hasBroker: true,
})
await system.start()

/** Connects and subscribes with the names of load/loads.go. */
export async function connect(index: number): Promise<Device> {
  const device = new Device(await net.connect(BROKER, 60_000))
  await device.exchange(
    { cmd: 'connect', clientId: `device-${digitsOf(index)}`, clean: false, keepalive: 600 },
    '20020000',
  )
  await device.exchange(
    { cmd: 'subscribe', messageId: 1, subscriptions: [{ topic: topicOf(index), qos: 1 }] },
    '9003000101',
  )
  return device
}

export function topicOf(index: number): string {
  return `devices/${digitsOf(index)}/state`
}

function digitsOf(index: number): string {
  return String(index).padStart(7, '0')
}

/** Does the work for each index, and returns the average CPU time. */
export async function cpuUsOf(count: number, work: (index: number) => Promise<unknown>): Promise<number> {
  const before = process.cpuUsage()
  for (let from = 0; from < count; from += AT_ONCE)
    await Promise.all(Array.from({ length: AT_ONCE }, (_, index) => work(from + index)))
  const { system, user } = process.cpuUsage(before)
  return (system + user) / count
}
