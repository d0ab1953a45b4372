import { Job } from '../../backup/job.ts'
import { configOf } from '../../backup/test-kit/test-backups.ts'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import type { Host } from '../../base/host.ts'
import { BROKER_NAME_FILE } from '../../broker/broker-name.ts'
import type { OpenFolder } from '../tools/broker-folders.ts'
import { describeFromStores } from '../tools/local-directories.ts'
import { restoreFromTier, type TierRestoreOptions, type TierRestoreResult } from '../tools/restore-tier.ts'
import { type TakenStore, type TakeOverOptions, takeOver } from '../tools/take-over.ts'
import { verifyTier } from '../tools/verify.ts'
import type { TestTier } from './test-tier.ts'

/** A machine that runs the commands for the bucket of a `TestTier`. */
export class TestTools {
  readonly disk: FaultyDisk
  readonly host: Host
  readonly job: Job
  readonly open: OpenFolder
  readonly #tier: TestTier

  constructor(tier: TestTier, disk: FaultyDisk = new FaultyDisk({ clock: tier.clock })) {
    this.disk = disk
    this.host = { ...tier.broker.host, disk }
    this.job = new Job({ clock: tier.clock })
    this.open = (folder) => tier.bucket.open(folder)
    this.#tier = tier
  }

  restore(order: Partial<TierRestoreOptions> = {}): Promise<TierRestoreResult> {
    const usual = { config: configOf('/store'), configFile: undefined, acceptsDamage: false, open: this.open }
    return this.#tier.done(restoreFromTier(this.host, this.job, { ...usual, ...order }))
  }

  takeOver(order: Partial<TakeOverOptions> = {}): Promise<TakenStore[]> {
    // only a whole server writes it
    BROKER_NAME_FILE.in(this.disk, '/store').replaceSync(this.#tier.broker.settings.brokerName)
    return this.#tier.done(
      takeOver(this.host, { config: configOf('/store'), acceptsLoss: false, open: this.open, ...order }),
    )
  }

  /** @returns the problems */
  async verify(isFull = false): Promise<string[]> {
    const describe = describeFromStores(this.disk, configOf('/store'))
    const all = await this.#tier.done(
      verifyTier(this.job, { open: this.open, brokerNames: [], isFull, describe }),
    )
    return all.flatMap(({ problems }) => problems)
  }

  /** Starts its broker, and waits for some rounds. */
  async start(): Promise<TestTier> {
    const started = this.#tier.beside(this.disk)
    await started.clock.advance(25_000)
    return started
  }
}
