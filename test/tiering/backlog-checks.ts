import assert from 'node:assert/strict'
import { messageOf } from '#ternmq/base/errors.ts'
import type { BrokerProcess } from '../harness/broker-process.ts'
import { startCluster } from '../harness/cluster.ts'
import { until } from '../harness/eventually.ts'
import { freePorts } from '../harness/free-ports.ts'
import { print } from '../harness/report.ts'
import { type TestEnd, testFolder } from '../harness/test-end.ts'
import { type Clients, startClients } from './java-clients.ts'
import type { S3Server } from './s3-server.ts'
import type { Scenarios, Sizes } from './scenarios.ts'
import { tierMetric } from './tier-probes.ts'

const MIB = 2 ** 20
const DISK_MIB = 16
const PROTOCOLS = 5
/** Messages of each protocol in one command. */
const STEP = 25
const OUTAGE_SENDS = 2
const STALL_MS = 120_000

/** The long outage outlasts the request timeouts of all clients. */
const FORMS = {
  short: { disks: 8, outageMs: 3000 },
  full: { disks: 20 * PROTOCOLS, outageMs: 35_000 },
}

type Form = typeof FORMS.short

export function backlogChecks(server: S3Server, { isFull }: Sizes): Scenarios {
  // a broker refuses Garage
  if (server.kind === 'garage') return {}
  const form = isFull ? FORMS.full : FORMS.short
  return {
    [`five protocols read a backlog of ${form.disks} disks, with an outage`]: (t) =>
      checkBacklog(t, server, form),
  }
}

async function checkBacklog(t: TestEnd, server: S3Server, form: Form): Promise<string> {
  const { broker: amqpListenPort, spare: mqttListenPort } = await freePorts()
  const dir = testFolder(t)
  const mount = `mount -t tmpfs -o size=${DISK_MIB}m tmpfs "$0" && exec "$@"`
  const cluster = await startCluster({
    t,
    shape: 'single',
    each: () => ({ dir }),
    prefix: ['unshare', '--map-root-user', '--mount', 'sh', '-c', mount, dir],
    protocols: ['kafka'],
    environment: server.environment,
    settings: {
      ...{ tieredStoreUrl: server.newUrl(), amqpListenPort, mqttListenPort },
      mappedFileSizeCommitLog: (DISK_MIB * MIB) / 8,
      ...{ mappedFileSizeConsumeQueue: 20_000, maxHashSlotNum: 1000, maxIndexNum: 4000 },
    },
  })
  const broker = cluster.broker()
  const { admin } = await cluster.client()
  for (const topic of ['remoting', 'grpc', 'kafka']) await admin.createTopic({ topic, queueCount: 1 })
  const { grpc, kafka, namesrv } = broker.ports
  const clients = await startClients(t, [namesrv, grpc, kafka, amqpListenPort, mqttListenPort])
  try {
    return await new Backlog({ broker, clients, form, server }).run()
  } catch (cause) {
    const warnings = broker.process.log().filter(({ level }) => level >= 40)
    throw new Error(
      [messageOf(cause), ...warnings.slice(-8).map((line) => JSON.stringify(line))].join('\n'),
      { cause },
    )
  }
}

interface Parts {
  readonly server: S3Server
  readonly broker: BrokerProcess
  readonly clients: Clients
  readonly form: Form
}

class Backlog {
  readonly #parts: Parts
  /** Messages of each protocol. */
  #count = 0

  constructor(parts: Parts) {
    this.#parts = parts
  }

  async run(): Promise<string> {
    const { broker, clients, form } = this.#parts
    let bytes = 0
    while (bytes < form.disks * DISK_MIB * MIB) bytes = await this.#send(STEP)
    print(`backlog: ${Math.round(bytes / MIB)} MiB are sent`)
    for (const command of ['query 10', 'send-back 200', 'reset 250', 'consume']) await clients(command)
    // the rest must be more than the caches of broker and clients
    const fifth = Math.round(this.#count / 5)
    await clients(`permit ${fifth}`)
    await this.#receive(fifth)
    await this.#outage()
    await this.#receive(this.#count)
    assert.equal(await tierMetric(broker, 'damaged_objects'), 0)
    const downloaded = await tierMetric(broker, 'transferred_bytes_total', 'get')
    return `${this.#count} messages each, on a disk of ${DISK_MIB} MiB. ${Math.round(downloaded / MIB)} MiB downloaded`
  }

  async #send(count: number): Promise<number> {
    this.#count += count
    return (await this.#parts.clients(`send ${count}`)).sentBytes
  }

  async #outage(): Promise<void> {
    const { broker, clients, form, server } = this.#parts
    await server.kill()
    try {
      await clients(`permit ${this.#count}`)
      const received = await this.#progress(this.#count, form.outageMs)
      for (const [name, count] of received) assert.ok(count < this.#count, `${name} has not met the outage`)
      await until(async () => (await tierMetric(broker, 'request_failures_total', 'get')) > 0)
      await this.#send(OUTAGE_SENDS)
      await clients(`pull ${this.#count - 1}`)
    } finally {
      await server.start()
    }
  }

  async #receive(end: number): Promise<void> {
    const behind = (await this.#progress(end, STALL_MS)).filter(([, count]) => count !== end)
    assert.equal(behind.length, 0, `consumers have stopped before message ${end}: ${behind.join(' ')}`)
  }

  /** Waits until all consumers have reached `end`, or none has got a message for `quietMs`. */
  async #progress(end: number, quietMs: number): Promise<[string, number][]> {
    let last: [string, number][] = []
    let movedMs = 0
    const isOver = async (): Promise<boolean> => {
      const counts = Object.entries((await this.#parts.clients('status')).received)
      if (String(counts) !== String(last)) movedMs = performance.now()
      last = counts
      return counts.every(([, count]) => count >= end) || performance.now() - movedMs > quietMs
    }
    await until(isOver, { what: 'the consumers', withinMs: 1_800_000, everyMs: 200 })
    return last
  }
}
