import { MqError } from '../../../../base/errors.ts'
import type { Disk } from '../../../../base/host.ts'
import { CATALOGUE_FEATURE } from '../../../../base/release.ts'
import { withTimeout } from '../../../../base/with-timeout.ts'
import { ModuleFixture } from '../../../../modules/test-kit/module-fixture.ts'
import { testHost } from '../../../test-kit/broker-fixture.ts'
import { CatalogueApplier } from '../catalogue-applier.ts'
import { CatalogueServer } from '../catalogue-server.ts'
import { SharedChanges } from '../shared-changes.ts'

/** A keeper that has crashed never responds. */
const CALL_MS = 6000

type Options = NonNullable<Parameters<typeof ModuleFixture.open>[0]> & { readonly disk?: Disk }

interface Running {
  readonly fixture: ModuleFixture
  readonly keeper: CatalogueServer
  readonly applier: CatalogueApplier
}

/** Test brokers with one clock, which share a catalogue by direct calls. They get no entries in `GROUPS`. */
export class TestCatalogue {
  readonly #host = testHost()
  readonly clock = this.#host.clock
  /** The groups that the others can reach. */
  readonly running = new Map<string, Running>()
  /** Called for each opened broker before it applies entries. */
  prepare: (fixture: ModuleFixture) => void = () => undefined
  /** With which the catalogue is founded. */
  level = CATALOGUE_FEATURE.level
  readonly #disks = new Map<string, Disk>()
  #starts = 0

  /** Starts a group, on its earlier disk if it has one. The first one founds the catalogue. */
  async start(brokerName: string, { disk, ...options }: Options = {}): Promise<ModuleFixture> {
    const random = this.#host.random.fork(`start ${this.#starts++}`)
    const host = options.host ?? { ...testHost(disk ?? this.#disks.get(brokerName), this.clock), random }
    const fixture = ModuleFixture.open({ ...options, host, settings: { ...options.settings, brokerName } })
    const { broker } = fixture
    const keeper = new CatalogueServer(broker)
    this.prepare(fixture)
    this.#disks.set(brokerName, host.disk)
    this.running.set(brokerName, { fixture, keeper, applier: new CatalogueApplier(broker) })
    const ask = <Result>(call: (decider: CatalogueServer) => Promise<Result>): Promise<Result> =>
      withTimeout(broker.host.clock, this.#thenCopy(call), CALL_MS)
    broker.catalogue.changes = new SharedChanges(broker, {
      head: () => ask((decider) => decider.head()),
      commit: (commit) => ask((decider) => decider.commit(commit)),
      reach: () => this.#applied(),
    })
    if (this.#starts === 1) await this.run(keeper.createCatalogue([], this.level))
    await this.settle()
    return fixture
  }

  async stop(group: string): Promise<void> {
    const closing = this.running.get(group)?.fixture.broker.close()
    this.running.delete(group)
    await this.run(closing)
  }

  /** Lets time pass until the work is done. */
  run<Result>(work: Result | Promise<Result>): Promise<Result> {
    return this.clock.advanceUntilSettled(Promise.resolve(work), 60_000)
  }

  /** Lets all running groups copy and apply the catalogue, if the keeper runs. */
  async settle(): Promise<void> {
    if (this.#keeping) await this.run(this.#thenCopy((keeper) => keeper.head()).then(() => this.#applied()))
  }

  get #keeping(): Running | undefined {
    return [...this.running.values()].find(({ fixture }) => fixture.broker.catalogue.isKeeper)
  }

  async #thenCopy<Result>(call: (keeper: CatalogueServer) => Promise<Result>): Promise<Result> {
    const keeping = this.#keeping
    if (!keeping) throw new MqError('busy', 'the catalogue is down')
    const result = await call(keeping.keeper)
    for (const { fixture } of this.running.values()) {
      const { catalogue } = fixture.broker
      while (catalogue.table.fetchFrom.revision < keeping.fixture.broker.catalogue.position.revision)
        catalogue.table.addPage(await keeping.keeper.page(catalogue.table.fetchFrom))
    }
    return result
  }

  async #applied(): Promise<void> {
    for (const { fixture } of this.running.values()) {
      const { catalogue } = fixture.broker
      await catalogue.until(() => catalogue.applied === catalogue.position.revision, 2500)
    }
  }
}
