import assert from 'node:assert/strict'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import type { BrokerProcess } from '../harness/broker-process.ts'
import { freePorts } from '../harness/free-ports.ts'
import { smallFiles } from './fault-store.ts'
import { KafkaLoad } from './kafka-load.ts'
import type { Lab } from './lab.ts'
import { SmallDisk } from './small-disk.ts'
import type { Suite } from './suite.ts'

const MIB = 1024 * 1024
const DISK_BYTES = 64 * MIB

/** How long the clients meet each state of the disk. */
const FULL_MS = 4000

const TIMED_OUT = 'aborted a Kafka transaction that has timed out'

export const kafkaFullDisk: Suite = {
  name: 'kafka-full-disk',
  about:
    'librdkafka meets a full tmpfs with transactions, a group and a compacted topic, also during restarts',
  needs: ['root', 'permission to mount', 'mount', 'umount', 'fallocate', 'python3'],
  async run(lab) {
    const scene = await Scene.start(lab)
    await lab.check('an abandoned transaction times out while sends are refused', () => scene.aboveLimit())
    for (let cycle = 1; cycle <= lab.cycles(1); cycle++) {
      await lab.check(`clients continue after ENOSPC, cycle ${cycle}`, () => scene.exhausted())
      for (const how of ['kill', 'stop'] as const)
        await lab.check(`also after a ${how} and a start on the full disk, cycle ${cycle}`, () =>
          scene.exhausted(how),
        )
    }
    await lab.check('no record is lost or doubled', () => scene.load.audit())
    await scene.broker.stop()
  },
}

class Scene {
  broker: BrokerProcess
  readonly load: KafkaLoad
  readonly #disk: SmallDisk
  readonly #start: () => Promise<BrokerProcess>

  private constructor(
    disk: SmallDisk,
    start: () => Promise<BrokerProcess>,
    broker: BrokerProcess,
    load: KafkaLoad,
  ) {
    this.#disk = disk
    this.#start = start
    this.broker = broker
    this.load = load
  }

  static async start(lab: Lab): Promise<Scene> {
    const disk = SmallDisk.inMemory(lab, DISK_BYTES)
    const ports = await freePorts()
    const kafkaListenPort = String(ports.kafka)
    const settings = { ...smallFiles, mappedFileSizeCommitLog: String(MIB), kafkaListenPort }
    const start = (): Promise<BrokerProcess> => lab.broker({ dir: join(disk.dir, 'store'), ports, settings })
    const broker = await start()
    return new Scene(disk, start, broker, await KafkaLoad.start(lab, `127.0.0.1:${kafkaListenPort}`))
  }

  async aboveLimit(): Promise<string> {
    await this.load.abandon()
    this.#disk.fill(DISK_BYTES / 16)
    await this.#untilRefused()
    const hasTimedOut = async (): Promise<boolean> => {
      const lines = this.broker.process.log().map(({ msg }) => msg)
      return lines.lastIndexOf(TIMED_OUT) > lines.findIndex((line) => line.startsWith('rejecting messages'))
    }
    await this.load.until('a timeout during the refusal', hasTimedOut)
    assert.equal((await this.broker.readiness()).status, 503)
    this.#disk.dropAllBallast()
    await this.load.progress()
    return `${this.#countOf('log file deleted')} log files deleted`
  }

  async exhausted(restart?: 'kill' | 'stop'): Promise<string> {
    const failedWrites = (): number => this.#countOf('messages rejected: could not write the log')
    const before = failedWrites()
    // the second round takes the reserve that the broker has freed
    for (let round = 0; round < 2; round++) {
      this.#disk.exhaust()
      await this.#untilRefused()
      await pause(FULL_MS)
    }
    const failedCount = failedWrites() - before
    assert.ok(this.broker.isAlive, 'the broker has ended')
    if (restart) {
      await this.broker[restart]()
      this.broker = await this.#start()
      await pause(FULL_MS)
    }
    this.#disk.dropAllBallast()
    await this.load.progress()
    return `${failedCount} writes of the log failed`
  }

  #untilRefused(): Promise<void> {
    return this.load.until('a refusal', async () => (await this.broker.readiness()).status === 503)
  }

  #countOf(text: string): number {
    return this.broker.process.log().filter(({ msg }) => msg === text).length
  }
}
