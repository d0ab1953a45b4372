import { MqError } from '../../base/errors.ts'
import { copiedString } from '../../base/own-memory.ts'
import type { Scope } from '../../base/scope.ts'
import { forEachInSteps, type StepRunner, type Steps } from '../../base/steps.ts'
import type { BrokerFeature } from '../lifecycle/broker-feature.ts'
import { KeyedTable, type TableSpec } from '../metadata/keyed-table.ts'
import { jsonEntries } from '../metadata/table-codec.ts'
import { QUEUES } from '../queues/journal/queue-topic.ts'

const ENTRIES_MAX = 250_000

/** The key of the entry that puts a table in force. Its text is `fileStamp`. */
const IN_FORCE = ''

const codec = jsonEntries<string>({ read: (fields) => fields.text('text'), write: (text) => ({ text }) })

export type ImportCounts = Record<'changed' | 'deleted', number>

/** Texts by name. The layer `auth` defines their meaning. */
export class DeviceTable extends KeyedTable<string> {
  /** Grows with each change. */
  revision = 0

  constructor(spec: Pick<TableSpec<string>, 'about' | 'fileName' | 'journalKind'>) {
    super({ ...spec, codec, syncsAtOnce: true, requires: QUEUES })
    this.onLoaded = () => this.revision++
  }

  /** Stays true when the last entry is deleted, so that a deletion never opens the broker. */
  get isInForce(): boolean {
    return this.fileStamp !== undefined
  }

  /** Identifies the file of the settings that was imported last. */
  get fileStamp(): string | undefined {
    return this.get(IN_FORCE)
  }

  *names(): Iterable<string> {
    for (const name of this.all.keys()) if (name !== IN_FORCE) yield name
  }

  /** @throws MqError invalidParameter if the table is full; notSupported */
  put(name: string, text: string): void {
    this.#change(name, text)
    this.#change(IN_FORCE, this.fileStamp ?? '')
  }

  override delete(name: string): void {
    super.delete(name)
    this.revision++
  }

  /** A first import takes effect at its end, so it refuses no client whose entry is yet to come. */
  *importing(given: ReadonlyMap<string, string>, prunes: boolean, fileStamp?: string): Steps<ImportCounts> {
    const counts = { changed: 0, deleted: 0 }
    yield* forEachInSteps(prunes ? this.names() : [], (name) => {
      if (given.has(name)) return
      this.delete(name)
      counts.deleted++
    })
    yield* forEachInSteps(given, ([name, text]) => {
      if (this.#change(name, text)) counts.changed++
    })
    this.#change(IN_FORCE, fileStamp ?? this.fileStamp ?? '')
    return counts
  }

  #change(name: string, text: string): boolean {
    const before = this.get(name)
    if (before === text) return false
    if (before === undefined && this.all.size > ENTRIES_MAX)
      throw new MqError('invalidParameter', `${this.fileName} already has ${ENTRIES_MAX} entries`)
    this.set(copiedString(name), copiedString(text))
    this.revision++
    return true
  }
}

/**
 * The users and rules of devices. They are apart from the other users, whose replicas get a whole copy after each
 * change: that does not scale to one user per device.
 */
export class DeviceTables implements BrokerFeature {
  readonly passwords: DeviceTable = new DeviceTable({
    fileName: 'deviceUsers.json',
    about: 'password hashes of devices',
    journalKind: 'D',
  })
  readonly rules: DeviceTable = new DeviceTable({
    fileName: 'deviceRules.json',
    about: 'topics that devices may read and write',
    journalKind: 'R',
  })
  readonly tables: readonly DeviceTable[] = [this.passwords, this.rules]
  /** Logins wait for the import of the files in the settings. It never rejects. */
  startupImport: Promise<unknown> | undefined
  readonly #runner: StepRunner
  #last: Promise<unknown> = Promise.resolve()

  constructor(scope: Scope) {
    this.#runner = scope.runner()
  }

  /** Runs an import in slices, after the earlier ones. */
  run<Result>(steps: Steps<Result>): Promise<Result> {
    const result = this.#last.then(() => this.#runner.run(steps))
    this.#last = Promise.allSettled([result])
    return result
  }
}
