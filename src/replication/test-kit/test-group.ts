import { MqError } from '../../base/errors.ts'
import { MemoryDisk } from '../../base/host/simulated/memory-disk.ts'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '../../base/host/simulated/simulated-net.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import type { Disk } from '../../base/host.ts'
import { RELEASE } from '../../base/release.ts'
import type { StoreSettings } from '../../store/store-settings.ts'
import { silentLog, TEST_START_MS, TestStore, testSettings } from '../../store/test-kit/test-store.ts'
import { Epochs } from '../epochs.ts'
import { HaMaster, type MasterSettings } from '../master/ha-master.ts'
import type { ReplicaTables } from '../replica-tables.ts'
import { HaSlave } from '../slave/ha-slave.ts'
import type { HaIdentity } from '../stream/handshake.ts'

export const HA_PORT = 10_912
/** Address of the master. */
export const MASTER_HOST = '10.0.0.1'

const noTables: ReplicaTables = {
  contents: () => [],
  follow: () => () => undefined,
  *prepare() {
    yield
    return () => undefined
  },
  check: () => undefined,
  apply: () => undefined,
  ownCommits: () => [],
  ownCommitsSent: () => undefined,
  takeCommits: () => undefined,
}

const settings: MasterSettings = {
  secret: 'secret',
  isTrusted: () => false,
  isRocketmqAllowed: () => true,
  copiesNeeded: 1,
  slaveTimeoutMs: 3000,
  frameBytesMax: 32 * 1024,
}

/** Brokers of one name on a simulated network, with their stores in memory. */
export class TestGroup {
  readonly clock = new VirtualClock(TEST_START_MS)
  /** Size of the files of the log. */
  readonly #fileBytes: number
  readonly random = new SeededRandom(7)
  /** Warnings and errors of all brokers. */
  readonly warnings: string[] = []
  readonly network = new SimulatedNetwork(this.clock, this.random.fork('net'))

  constructor(fileBytes = 4096) {
    this.#fileBytes = fileBytes
  }

  /** Starts a master on this disk. */
  async master(
    given: Partial<MasterSettings> = {},
    disk: Disk = new MemoryDisk({ clock: this.clock }),
  ): Promise<{ test: TestStore; master: HaMaster; epochs: Epochs; disk: Disk }> {
    const { host, test } = this.#store(MASTER_HOST, disk)
    const epochs = new Epochs(disk, '/store')
    const master = new HaMaster({
      host,
      store: test.store,
      epochs,
      tables: noTables,
      settings: { ...settings, ...given },
      self: this.#member(0),
    })
    test.store.copyRule = master
    test.store.open()
    epochs.begin(test.store.log.end, host.random.bytes(8).toString('hex'))
    await master.listen({ host: MASTER_HOST, port: HA_PORT })
    return { test, master, epochs, disk }
  }

  /** Starts a slave of the master on this disk. */
  slave(
    id = 1,
    given: {
      readonly secret?: string
      readonly isTrusted?: () => boolean
      readonly isTernmq?: boolean
      readonly disk?: Disk
      readonly flushDiskType?: StoreSettings['flushDiskType']
      /** Start of the log of a RocketMQ master. */
      readonly logStart?: number
      /** Whether the master does not respond to the request for it. */
      readonly isLogStartUnknown?: boolean
      /** Size of the files of its log. Default: that of the slave. */
      readonly logFileBytes?: number
      readonly masterHost?: string
    } = {},
  ): { test: TestStore; slave: HaSlave; disk: Disk } {
    const disk = given.disk ?? new MemoryDisk({ clock: this.clock })
    const { flushDiskType = 'ASYNC_FLUSH', masterHost = MASTER_HOST } = given
    const { host, test } = this.#store(`10.0.0.${id + 1}`, disk, { flushDiskType })
    const slave = new HaSlave({
      host,
      store: test.store,
      epochs: new Epochs(disk, '/store'),
      tables: noTables,
      settings: {
        ...settings,
        secret: given.secret ?? settings.secret,
        isTrusted: given.isTrusted ?? settings.isTrusted,
      },
      self: this.#member(id),
      requests: {
        isTernmq: async () => given.isTernmq ?? true,
        logStart: async () => {
          if (given.isLogStartUnknown) throw new MqError('timeout', 'no response in time')
          return given.logStart ?? 0
        },
        logFileBytes: async () => given.logFileBytes,
      },
      findMaster: async () => ({ address: `${masterHost}:10911`, ha: { host: masterHost, port: HA_PORT } }),
      onPlainMaster: () => undefined,
    })
    test.store.copyRule = slave
    test.store.open()
    slave.start()
    return { test, slave, disk }
  }

  /** Opens the store of a slave without its master, as if the slave had been one. */
  alone(disk: Disk): TestStore {
    const { test } = this.#store('10.0.0.9', disk)
    test.store.open()
    return test
  }

  async close({ store }: TestStore): Promise<void> {
    const closed = store.close()
    await this.clock.advance(5000)
    await closed
  }

  readonly #warn = (_: object, text: string): void => {
    this.warnings.push(text)
  }

  #member(brokerId: number): HaIdentity {
    const address = `10.0.0.${brokerId + 1}:10911`
    return { clusterName: 'c', brokerName: 'b', brokerId, address, processId: 1, release: RELEASE }
  }

  #store(
    address: string,
    disk: Disk,
    settings: Partial<StoreSettings> = {},
  ): { host: TestStore['host']; test: TestStore } {
    const host = {
      clock: this.clock,
      random: this.random.fork(address),
      disk,
      net: this.network.net(address),
      log: { ...silentLog, warn: this.#warn, error: this.#warn },
      memoryBytes: 8 * 1024 ** 3,
    }
    return {
      host,
      test: new TestStore(host, testSettings({ commitLogFileBytes: this.#fileBytes, ...settings })),
    }
  }
}

/** The bytes of a log up to its end. */
export function logBytes({ store }: TestStore): Buffer {
  const { log } = store
  const bytes = Buffer.alloc(log.end - log.minOffset)
  log.files.readSync(bytes, log.minOffset)
  return bytes
}
