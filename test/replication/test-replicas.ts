import { FaultyDisk } from '#ternmq/base/host/simulated/faulty-disk.ts'
import { PausableClock } from '#ternmq/base/host/simulated/pausable-clock.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import { VirtualClock } from '#ternmq/base/host/simulated/virtual-clock.ts'
import { RELEASE } from '#ternmq/base/release.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import { type StoreSettings, TEST_START_MS } from '#ternmq/broker/test-kit/broker-fixture.ts'
import { ModuleFixture } from '#ternmq/modules/test-kit/module-fixture.ts'
import { Epochs } from '#ternmq/replication/epochs.ts'
import { HaMaster } from '#ternmq/replication/master/ha-master.ts'
import { encodeTablesSync } from '#ternmq/replication/replica-tables.ts'
import { HaSlave } from '#ternmq/replication/slave/ha-slave.ts'

const HA_PORT = 10_912

/** A broker process on its own simulated machine. */
export interface Replica {
  readonly address: string
  readonly disk: FaultyDisk
  readonly clock: PausableClock
  readonly test: ModuleFixture
  readonly ha: HaMaster | HaSlave
}

/** Brokers of one name that replicate, with virtual time and a simulated network. */
export class TestReplicas {
  readonly clock = new VirtualClock(TEST_START_MS)
  readonly network: SimulatedNetwork
  readonly #random: SeededRandom
  readonly #store: Partial<StoreSettings>
  /** Number of copies that each message needs. */
  readonly #copiesNeeded: number
  #master = ''
  #startCount = 0

  constructor(
    given: {
      readonly copiesNeeded?: number
      readonly seed?: number
      readonly store?: Partial<StoreSettings>
    } = {},
  ) {
    const { copiesNeeded = 2, seed = 1, store = {} } = given
    this.#random = new SeededRandom(seed)
    this.network = new SimulatedNetwork(this.clock, this.#random.fork('net'))
    this.#copiesNeeded = copiesNeeded
    this.#store = store
  }

  /** Starts a master. Slaves connect to the one that was started last. */
  async master(
    address: string,
    disk = new FaultyDisk({ clock: this.clock }),
    copiesNeeded = this.#copiesNeeded,
  ): Promise<Replica> {
    const { common, parts, test } = this.#broker(address, disk, 0)
    const ha = new HaMaster({
      ...common,
      settings: {
        ...common.settings,
        copiesNeeded,
        slaveTimeoutMs: 3000,
        frameBytesMax: 32 * 1024,
      },
    })
    test.broker.store.copyRule = ha
    test.broker.open()
    common.epochs.begin(test.broker.store.log.end, parts.random.bytes(8).toString('hex'))
    await ha.listen({ host: address, port: HA_PORT })
    this.#master = address
    return { address, disk, clock: parts.clock, test, ha }
  }

  slave(address: string, disk = new FaultyDisk({ clock: this.clock })): Replica {
    const { common, parts, test } = this.#broker(address, disk, 1)
    const ha = new HaSlave({
      ...common,
      requests: { isTernmq: async () => true, logStart: async () => 0, logFileBytes: async () => undefined },
      findMaster: async () => ({
        address: `${this.#master}:10911`,
        ha: { host: this.#master, port: HA_PORT },
      }),
      onPlainMaster: () => undefined,
    })
    test.broker.store.copyRule = ha
    test.broker.open()
    ha.start()
    return { address, disk, clock: parts.clock, test, ha }
  }

  /**
   * Kills the process.
   * @returns its disk
   */
  kill({ address, clock, disk }: Replica): FaultyDisk {
    clock.pause()
    this.network.kill(address)
    return disk.afterProcessKill()
  }

  /**
   * Stops the broker in good order.
   * @returns its disk
   */
  async stop(replica: Replica): Promise<FaultyDisk> {
    const { ha, test } = replica
    if (ha instanceof HaSlave) ha.stop()
    await this.clock.advanceUntilSettled(test.close(), 60_000)
    // slaves get the last messages, as when a server stops
    await this.clock.advance(1000)
    await ha.stop()
    return this.kill(replica)
  }

  /** Waits until the slave has everything. */
  async caughtUp(master: Replica, slave: Replica): Promise<void> {
    const isSame = (): boolean => endOf(slave) === endOf(master)
    if (!(await this.clock.advanceUntil(isSame, 60_000)))
      throw new Error(`the slave has ${endOf(slave)} of ${endOf(master)} bytes`)
    await this.clock.advance(200)
  }

  #broker(
    address: string,
    disk: FaultyDisk,
    brokerId: number,
  ): {
    readonly test: ModuleFixture
    readonly parts: { readonly clock: PausableClock; readonly random: SeededRandom }
    readonly common: Pick<
      ConstructorParameters<typeof HaSlave>[0],
      'host' | 'store' | 'epochs' | 'tables' | 'self' | 'settings'
    >
  } {
    const clock = new PausableClock(this.clock)
    // a process that starts again must not get the same ids
    const random = this.#random.fork(`${address} ${this.#startCount++}`)
    const host = {
      clock: this.clock,
      random,
      disk,
      net: this.network.net(address),
      log: { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} },
      memoryBytes: 8 * 1024 ** 3,
    }
    const settings = { brokerId, isSlave: brokerId > 0 }
    const store = { commitLogFileBytes: 256 * 1024, ...this.#store }
    const test = ModuleFixture.make({ host, processClock: clock, settings, store })
    const { broker } = test
    const { brokerClusterName: clusterName, brokerName } = broker.settings
    return {
      test,
      parts: { clock, random },
      common: {
        host: { ...host, clock },
        store: broker.store,
        epochs: new Epochs(disk, broker.store.settings.rootDir),
        tables: broker.tableCopies,
        self: {
          clusterName,
          brokerName,
          brokerId,
          address: `${address}:10911`,
          release: RELEASE,
          processId: 1,
        },
        settings: { secret: 'secret', isTrusted: () => false, isRocketmqAllowed: () => true },
      },
    }
  }
}

function endOf({ test }: Replica): number {
  return test.broker.store.confirmedEnd
}

/**
 * The tables of a broker as JSON, by file. Without those of which only the log knows the present
 * state.
 */
export function tablesOf({ tableCopies }: Broker): Record<string, unknown> {
  const derived = ['deletedTopics', 'delayOffset.json', 'transactionOffset.json']
  const tables = encodeTablesSync(tableCopies.contents()).filter(([name]) => !derived.includes(name))
  return Object.fromEntries(tables.map(([name, content]) => [name, readable(content)]))
}

/** Numbers as keys have no quotes in RocketMQ's files. Lists of names have no order. */
function readable(content: Buffer): unknown {
  const text = content.toString().replaceAll(/([{,]\s*)(-?\d+):/g, '$1"$2":')
  return JSON.parse(text, (_, value) =>
    Array.isArray(value) && typeof value[0] === 'string' ? value.toSorted() : value,
  )
}
