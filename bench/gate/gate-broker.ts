import assert from 'node:assert/strict'
import { setImmediate as turn } from 'node:timers/promises'
import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import { RealRandom } from '#ternmq/base/host/real/real-random.ts'
import type { MemoryDisk } from '#ternmq/base/host/simulated/memory-disk.ts'
import type { Host } from '#ternmq/base/host.ts'
import { SILENT_LOG } from '#ternmq/base/silent-log.ts'
import { topicConfig } from '#ternmq/protocol/model/topic-config.ts'
import { loadConfig } from '#ternmq/server/config/load-config.ts'
import { System } from '#ternmq/server/system/system.ts'
import { type LoopConnection, LoopNet } from './loop-net.ts'
import { RingDisk } from './ring-disk.ts'

export const TOPIC = 'gate-topic'
export const QUEUES = 4
export const LARGE_BODY: Buffer = Buffer.alloc(1024, 0x62)

/** Sends reuse a little memory, and a backlog of some MiB is read from the files each time. */
export const LITTLE_MEMORY: Readonly<Record<string, string>> = {
  flushIntervalCommitLog: '1',
  tailMemoryBytes: String(2 * 1024 ** 2),
  cacheMemoryBytes: String(1024 ** 2),
}

export const PORTS = { remoting: 10_911, grpc: 8081, kafka: 9092, mqtt: 1883 }
const WAIT_MS_MAX = 60_000

/** Loads that share a broker, and run in turns. Each returns its CPU time per message, in microseconds. */
export interface LoadGroup {
  readonly gate: GateBroker
  /** Rounds until V8 has compiled the code that runs once per request. */
  readonly warmRounds: number
  readonly loads: Readonly<Record<string, () => Promise<number>>>
}

/** A broker in this process, with one topic. */
export class GateBroker {
  readonly broker: NonNullable<System['broker']>
  readonly #system: System
  readonly #net: LoopNet
  #queueCount = 0

  private constructor(system: System, net: LoopNet) {
    this.broker = system.broker ?? assert.fail('the broker has not started')
    this.#system = system
    this.#net = net
    this.setQueueCount(QUEUES)
  }

  static async start(
    settings: Readonly<Record<string, string>> = {},
    Disk: typeof MemoryDisk = RingDisk,
  ): Promise<GateBroker> {
    const clock = new RealClock()
    const net = new LoopNet()
    const disk = new Disk({ clock })
    const host: Host = { clock, net, disk, log: SILENT_LOG, random: new RealRandom(), memoryBytes: 1024 ** 3 }
    const flags = {
      namesrvPort: '0',
      listenPort: String(PORTS.remoting),
      grpcServerPort: String(PORTS.grpc),
      kafkaListenPort: String(PORTS.kafka),
      storePathRootDir: '/store',
      messageIndexEnable: 'true',
      scrubBytesPerSecond: '0',
      ...settings,
    }
    const config = await loadConfig(host, { flags, file: undefined, isInsecureOpen: false, environment: {} })
    const system = new System({ host, config, processId: 1, hasNamesrv: false, hasBroker: true })
    await system.start()
    return new GateBroker(system, net)
  }

  setQueueCount(count: number): void {
    this.#queueCount = count
    this.broker.topics.put(topicConfig(TOPIC, { readQueueNums: count, writeQueueNums: count }))
  }

  connect(protocol: keyof typeof PORTS): LoopConnection {
    return this.#net.open(PORTS[protocol])
  }

  endOf(queueId: number): number {
    return this.broker.store.queues.existing(TOPIC, queueId)?.maxOffset ?? 0
  }

  /** Returns the CPU time per message until the broker has stored what `send` sends. */
  storing(count: number, send: () => unknown): Promise<number> {
    return cpuUsOf(count, send, () => this.#storedCount())
  }

  /** Returns the CPU time per message until the broker has delivered what `ask` asks for. */
  delivering(count: number, ask: () => unknown): Promise<number> {
    return cpuUsOf(count, ask, () => this.broker.counters.fetched)
  }

  /** Drops the newest messages from memory, as a restart does. */
  async leaveOnlyFiles(): Promise<void> {
    const { log } = this.broker.store
    await log.datasync()
    log.open(log.end, log.durableEnd)
  }

  async stop(): Promise<void> {
    await this.#system.close()
  }

  #storedCount(): number {
    let count = 0
    for (let queueId = 0; queueId < this.#queueCount; queueId++) count += this.endOf(queueId)
    return count
  }
}

/**
 * Returns the CPU time until `progress` has grown by `count`, divided by that.
 * @throws Error if it grows by another number, which makes the measurement invalid
 */
export async function cpuUsOf(count: number, run: () => unknown, progress: () => number): Promise<number> {
  const end = progress() + count
  const before = process.cpuUsage()
  await run()
  await until(() => progress() >= end)
  const { user, system } = process.cpuUsage(before)
  assert.equal(progress(), end)
  return (user + system) / count
}

/** Waits at least for the turn in which the broker writes and responds. */
export async function until(isDone: () => boolean): Promise<void> {
  const endMs = performance.now() + WAIT_MS_MAX
  do {
    assert.ok(performance.now() < endMs, 'the broker has not completed the requests of a load')
    await turn()
  } while (!isDone())
}
