import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { testAccess } from '../../../access/test-kit/test-access.ts'
import { testHostAccounts } from '../../../access/test-kit/test-users.ts'
import { FaultyDisk } from '../../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../../base/host/simulated/virtual-clock.ts'
import type { Connection } from '../../../base/host.ts'
import type { ValuesOf } from '../../../base/setting.ts'
import { SILENT_LOG } from '../../../base/silent-log.ts'
import { TEST_START_MS, testHost } from '../../../broker/test-kit/broker-fixture.ts'
import { CONNECTION_CAPS, ConnectionBudget } from '../../../transport/connection-budget.ts'
import type { MemoryLimits } from '../../../transport/memory-budget.ts'
import { ModuleFixture } from '../../test-kit/module-fixture.ts'
import type { Gateway, GatewayContext } from '../gateway.ts'
import type { SettingTable } from '../protocol.ts'

const ADDRESS = { host: '10.0.0.1', port: 5672 }

const MIB = 2 ** 20

export interface TestGatewayOptions extends NonNullable<Parameters<typeof ModuleFixture.open>[0]> {
  /** See `MemoryLimits`. */
  readonly memory?: Partial<MemoryLimits>
}

export function fallbacksOf<Table extends SettingTable>(table: Table): ValuesOf<Table> {
  return Object.fromEntries(
    Object.entries(table).map(([name, { fallback }]) => [name, fallback]),
  ) as ValuesOf<Table>
}

/** A gateway of a test broker, on a simulated network and in virtual time. */
export abstract class TestGateway {
  readonly clock = new VirtualClock(TEST_START_MS)
  readonly disk = new FaultyDisk({ clock: this.clock })
  readonly accounts = testHostAccounts()
  /** What the broker has logged as errors. */
  readonly errors: unknown[] = []
  readonly test: ModuleFixture
  readonly budget: ConnectionBudget
  abstract readonly gateway: Gateway

  protected constructor({ memory, ...options }: TestGatewayOptions) {
    const { clock, disk } = this
    const host = testHost(disk, clock, { ...SILENT_LOG, error: (...line) => this.errors.push(line) })
    const store = { commitLogFileBytes: 4 * MIB, consumeQueueFileBytes: 20_000, ...options.store }
    const limits = { bufferBytes: 128 * MIB, ...memory }
    this.budget = new ConnectionBudget(clock, { ...CONNECTION_CAPS, memory: limits })
    const heapBudget = this.budget.memory.heap
    this.test = ModuleFixture.open({ ...options, heapBudget, host, store })
  }

  protected get context(): Omit<GatewayContext, 'cluster'> {
    const { broker, turn } = this.test
    return { broker, turn, budget: this.budget, access: testAccess(broker) }
  }

  protected async listen(t: Pick<TestContext, 'after'>): Promise<this> {
    const { clock, gateway, test } = this
    t.after(() => gateway.abort())
    await clock.advanceUntilSettled(
      test.host.net.listen(ADDRESS, (connection) => gateway.accept(connection)),
      1000,
    )
    return this
  }

  socket(): Promise<Connection> {
    return this.clock.advanceUntilSettled(this.test.host.net.connect(ADDRESS, 1000), 1000)
  }

  /** Lets a moment pass, and compares all that the client has got since the last call. */
  async expect(client: { take(): string[] }, ...expected: string[]): Promise<void> {
    await this.clock.advance(100)
    assert.deepEqual(client.take(), expected)
  }

  async pass(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      this.gateway.tick?.()
      await this.clock.advance(1000)
    }
  }

  /** @returns a function that frees the disk */
  async fillDisk(): Promise<() => Promise<void>> {
    const { clock, disk, test } = this
    const space = disk.space.bind(disk)
    disk.space = (path) => ({ ...space(path), totalBytes: 10_000 * MIB, freeBytes: 200 * MIB })
    assert.ok(await clock.advanceUntil(() => test.broker.queues.refusal !== undefined, 120_000))
    return async () => {
      disk.space = space
      assert.ok(await clock.advanceUntil(() => test.broker.queues.refusal === undefined, 120_000))
      await this.pass(3)
    }
  }

  /** No sync ends until the result is called. */
  holdSyncs(): () => void {
    let release = (): void => undefined
    const released = new Promise<void>((resolve) => {
      release = resolve
    })
    this.disk.slowDown(
      ({ kind }) => kind === 'datasync',
      () => released,
    )
    return release
  }
}
