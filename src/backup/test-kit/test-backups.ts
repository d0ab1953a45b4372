import assert from 'node:assert/strict'
import { FileCatalogue } from '../../base/file-catalogue.ts'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import type { Disk, Host } from '../../base/host.ts'
import { StoreFile } from '../../base/store-file.ts'
import type { FeatureFactory } from '../../broker/broker.ts'
import { brokerFiles } from '../../broker/broker-files.ts'
import { type StoreSettings, TEST_START_MS, testHost } from '../../broker/test-kit/broker-fixture.ts'
import { ModuleFixture } from '../../modules/test-kit/module-fixture.ts'
import { replicationFiles } from '../../replication/replication-files.ts'
import { storeFiles } from '../../store/store-files.ts'
import { testSettings } from '../../store/test-kit/test-store.ts'
import { BackupFolder } from '../backup-folder.ts'
import type { BackupSettings } from '../backup-settings.ts'
import { type CheckResult, checkBackups } from '../check-backup.ts'
import { DiskTarget } from '../disk-target.ts'
import { Job } from '../job.ts'
import { type BackupOptions, type BackupResult, makeBackup } from '../make-backup.ts'
import { type RestoreOptions, type RestoreResult, restoreBackup } from '../restore-backup.ts'

export const BACKUPS = '/backups'

interface Others extends Partial<BackupSettings> {
  readonly cleanForciblyRatio?: number
}

/** Settings that fit the small store of `testSettings`, except for the size of log files: a backup must find that. */
export function configOf(rootDir: string, others: Others = {}): BackupSettings {
  const { cleanForciblyRatio = 0.85, storePathCommitLog = '' } = others
  const writable = (storePathCommitLog || `${rootDir}/commitlog`).split(',')
  const store = testSettings({
    rootDir,
    commitLogDir: writable[0] ?? '',
    ...(writable.length > 1 && { commitLogDirs: { writable, readOnly: [] } }),
    commitLogFileBytes: 1024 ** 3,
    retention: { ...testSettings().retention, cleanForciblyRatio },
  })
  const files = new FileCatalogue([...storeFiles, ...replicationFiles, ...brokerFiles, TEST_AUTH_FOLDER])
  return {
    files,
    storePathRootDir: rootDir,
    storePathCommitLog,
    namedFiles: {},
    storeAt: () => store,
    ...others,
  }
}

/** As the layer `security` declares it. */
export const TEST_AUTH_FOLDER = new StoreFile('auth/', {
  about: 'users',
  secrets: /\/secret\.key/,
  detectedBy: 'twin',
  repairedFrom: 'twin',
})

export function shardsAt(root: string): BackupSettings {
  return configOf(root, { storeAt: (dir) => configOf(dir ? `${root}/${dir}` : root).storeAt('') })
}

/** A simulated machine with stores and a folder of backups. */
export class TestMachine {
  readonly clock = new VirtualClock(TEST_START_MS)
  disk = new FaultyDisk({ clock: this.clock })
  /** Runs wherever a backup lets other work run. */
  meanwhile: () => Promise<void> = () => Promise.resolve()
  readonly #features: readonly FeatureFactory[]

  constructor(features: readonly FeatureFactory[] = []) {
    this.#features = features
  }

  get host(): Host & { clock: VirtualClock } {
    return testHost(this.disk, this.clock)
  }

  get folder(): BackupFolder {
    return new BackupFolder(new DiskTarget(this.disk, BACKUPS))
  }

  /** A broker with the topic `t`. */
  broker(store: Partial<StoreSettings> = {}): ModuleFixture {
    const test = this.open('/store', store)
    test.topic('t', 2)
    return test
  }

  open(rootDir: string, store: Partial<StoreSettings> = {}): ModuleFixture {
    const place = { rootDir, commitLogDir: `${rootDir}/commitlog` }
    return ModuleFixture.open({
      host: this.host,
      features: this.#features,
      store: { ...place, ...store },
      settings: { dedupWindowMs: 3_600_000 },
    })
  }

  backup(order: Partial<BackupOptions> = {}, disk: Disk = this.disk): Promise<BackupResult> {
    const job = new Job({ clock: this.clock, yieldToEventLoop: () => this.meanwhile() })
    const usual = { config: configOf('/store'), configFile: undefined, dir: BACKUPS, keep: 7 }
    return makeBackup({ ...this.host, disk }, job, { ...usual, ...order })
  }

  check(folder: BackupFolder = this.folder): Promise<CheckResult> {
    return checkBackups(folder, this.#quietJob)
  }

  restore(rootDir: string, order: Partial<RestoreOptions> = {}): Promise<RestoreResult> {
    const usual = { config: configOf(rootDir), configFile: undefined, dir: BACKUPS }
    const all = { ...usual, number: undefined, acceptsDamage: false, ...order }
    return this.clock.advanceUntilSettled(restoreBackup(this.host, this.#quietJob, all), 60_000)
  }

  /** Restores a backup, and returns the bodies of `t/0`. */
  async restoredBodies(rootDir: string, order: Partial<RestoreOptions> = {}): Promise<string[]> {
    await this.restore(rootDir, order)
    const restored = this.open(rootDir)
    const bodies = await restored.bodies('t')
    await restored.close()
    return bodies
  }

  get #quietJob(): Job {
    return new Job({ clock: this.clock, yieldToEventLoop: () => Promise.resolve() })
  }
}

/** Sends messages to `t/0`, eight per file of the log. @returns their bodies */
export async function sendSome(test: ModuleFixture, stem: string, count: number): Promise<string[]> {
  const bodies = Array.from({ length: count }, (_, index) => `${stem}-${index}`.padEnd(280, '.'))
  for (const body of bodies) test.put({ topic: 't', body })
  await test.clock.settle()
  assert.equal((await test.bodies('t')).at(-1), bodies.at(-1))
  return bodies
}
