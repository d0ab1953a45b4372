import { MqError } from '../../../../base/errors.ts'
import { copiedString } from '../../../../base/own-memory.ts'
import type { Scope } from '../../../../base/scope.ts'
import type { StepRunner } from '../../../../base/steps.ts'
import { QUEUES } from '../../../../broker/queues/journal/queue-topic.ts'
import type { Catalogue } from '../../../../broker/tables/catalogue/catalogue.ts'
import type { Draft, Reach, Section } from '../../../../broker/tables/catalogue/section.ts'
import type { PasswordFeature } from '../../../../broker/tables/lifecycle/password-feature.ts'
import { KeyedTable, type TableSpec } from '../../../../broker/tables/metadata/keyed-table.ts'
import { jsonEntries } from '../../../../broker/tables/metadata/table-codec.ts'
import { DEVICE_RULES, DEVICE_USERS, type TextKind } from '../../../../protocol/catalogue/access-kinds.ts'

const ENTRIES_MAX = 250_000
const ENTRIES_PER_COMMIT = 500

/** The key of the entry that puts a table in force. Its text is `fileStamp`. */
const IN_FORCE = ''

/** Three for each file: digest, time and group. */
const FORMER_STAMP_WORDS_MAX = 150

const codec = jsonEntries<string>({ read: (fields) => fields.text('text'), write: (text) => ({ text }) })

export type ImportCounts = Record<'changed' | 'deleted', number>

type Text = { readonly text: string }

interface Import {
  readonly prunes: boolean
  readonly fileStamp: string | undefined
  readonly reach: Reach
}

interface Parts {
  readonly catalogue: Catalogue
  readonly scope: Scope
}

/** Texts by name. The layer `auth` defines their meaning. */
export class DeviceTable extends KeyedTable<string> implements Section<Text> {
  /** Grows with each change. */
  revision = 0
  /** Called after each change, also at a replica. */
  onRevision: () => void = () => undefined
  readonly kind: TextKind
  readonly #parts: Parts

  constructor(
    parts: Parts,
    kind: TextKind,
    spec: Pick<TableSpec<string>, 'about' | 'fileName' | 'journalKind'>,
  ) {
    super({ ...spec, codec, syncsAtOnce: true, requires: QUEUES })
    this.onLoaded = () => {
      this.revision++
      this.onRevision()
    }
    this.kind = kind
    this.#parts = parts
    parts.catalogue.add(this)
  }

  /** Stays true when the last entry is deleted, so that a deletion never opens the broker. */
  get isInForce(): boolean {
    return this.fileStamp !== undefined
  }

  /** Identifies the file of the settings that was imported last. In a catalogue, its group and the earlier stamps follow. */
  get fileStamp(): string | undefined {
    return this.get(IN_FORCE)
  }

  /** Whether the catalogue has recorded the deletion of an entry. */
  wasDeleted(name: string): boolean {
    const entry = this.#parts.catalogue.table.log.entry(this.kind.name, name)
    return entry !== undefined && entry.text === undefined
  }

  *names(): Iterable<string> {
    for (const name of this.all.keys()) if (name !== IN_FORCE) yield name
  }

  keys(): Iterable<string> {
    return this.all.keys()
  }

  local(name: string): Text | undefined {
    const text = this.get(name)
    return text === undefined ? undefined : { text }
  }

  /** The copies of one file have different times. */
  compared({ text }: Text): Text {
    return { text: /^[0-9a-f]{64}(?= )/.exec(text)?.[0] ?? text }
  }

  /** Unlike `set`, it does not ask for the feature level: a group with a Java slave must apply entries too. */
  apply(name: string, value: Text | undefined): void {
    if (this.get(name) === value?.text) return
    const line = codec.encodeLine(name, value?.text ?? '', !value)
    this.replay(copiedString(line))
    this.onChange(line)
  }

  /** An empty table of this format, whose changes have no effect. */
  detached(): KeyedTable<string> {
    const { fileName, journalKind, syncsAtOnce } = this
    return new KeyedTable({ fileName, journalKind, syncsAtOnce, codec })
  }

  /**
   * @param edit returns undefined to delete the entry
   * @returns whether the entry has changed
   * @throws MqError invalidParameter if the table is full; notSupported; as `Catalogue.change`
   */
  change(name: string, edit: (before: string | undefined) => string | undefined): boolean | Promise<boolean> {
    return this.#parts.catalogue.change((draft) => {
      const text = edit(draft.get(this.kind, name)?.text)
      if (text !== undefined && !draft.get(this.kind, IN_FORCE)) this.#write(draft, IN_FORCE, '')
      return this.#write(draft, name, text)
    })
  }

  /** A first import takes effect at its end, so it refuses no client whose entry is yet to come. */
  async import(
    given: ReadonlyMap<string, string>,
    { fileStamp, prunes, reach }: Import,
  ): Promise<ImportCounts> {
    const deleted = prunes ? await this.#writeAll([...this.names()], given, false) : 0
    const changed = await this.#writeAll([...given.keys()], given, true)
    await this.#parts.catalogue.change(
      (draft) =>
        this.#write(draft, IN_FORCE, this.#stampAfter(draft.get(this.kind, IN_FORCE)?.text ?? '', fileStamp)),
      { reach },
    )
    return { changed, deleted }
  }

  #stampAfter(before: string, stamp = ''): string {
    if (before.startsWith(stamp)) return before
    const { group, isJoined } = this.#parts.catalogue
    return isJoined ? [stamp, group, ...before.split(' ', FORMER_STAMP_WORDS_MAX)].join(' ').trim() : stamp
  }

  /** Writes those of the names that `given` has, or deletes the others. @returns how many have changed */
  async #writeAll(
    names: readonly string[],
    given: ReadonlyMap<string, string>,
    isGiven: boolean,
  ): Promise<number> {
    const { catalogue, scope } = this.#parts
    let count = 0
    for (let at = 0; at < names.length; at += ENTRIES_PER_COMMIT) {
      if (at > 0) await scope.sleep(0)
      if (scope.isClosed) throw new MqError('shuttingDown', 'the broker has stopped during the import')
      const part = names.slice(at, at + ENTRIES_PER_COMMIT).filter((name) => given.has(name) === isGiven)
      count += await catalogue.change(
        (draft) => part.filter((name) => this.#write(draft, name, given.get(name))).length,
        { reach: 'here' },
      )
    }
    return count
  }

  #write(draft: Draft, name: string, text: string | undefined): boolean {
    const before = draft.get(this.kind, name)?.text
    if (text === undefined) draft.delete(this.kind, name)
    else {
      if (before === undefined && name !== IN_FORCE && this.all.size > ENTRIES_MAX)
        throw new MqError('invalidParameter', `${this.fileName} already has ${ENTRIES_MAX} entries`)
      this.beforeSet()
      draft.set(this.kind, name, { text })
    }
    return before !== text
  }
}

/**
 * The users and rules of devices. They are apart from the other users, whose replicas get a whole copy after each
 * change: that does not scale to one user per device.
 */
export class DeviceTables implements PasswordFeature {
  readonly passwords: DeviceTable
  readonly rules: DeviceTable
  readonly tables: readonly DeviceTable[]
  /** Logins wait for the import of the files in the settings. It never rejects. */
  startupImport: Promise<unknown> | undefined
  readonly #runner: StepRunner
  #last: Promise<unknown> = Promise.resolve()

  constructor(parts: Parts) {
    this.passwords = new DeviceTable(parts, DEVICE_USERS, {
      fileName: 'deviceUsers.json',
      about: 'password hashes of devices',
      journalKind: 'D',
    })
    this.rules = new DeviceTable(parts, DEVICE_RULES, {
      fileName: 'deviceRules.json',
      about: 'topics that devices may read and write',
      journalKind: 'R',
    })
    this.tables = [this.passwords, this.rules]
    this.#runner = parts.scope.runner()
  }

  /** Runs an import after the earlier ones. */
  run<Result>(work: (runner: StepRunner) => Promise<Result>): Promise<Result> {
    const result = this.#last.then(() => work(this.#runner))
    this.#last = Promise.allSettled([result])
    return result
  }
}
