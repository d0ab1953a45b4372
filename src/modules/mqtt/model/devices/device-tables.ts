import { MqError } from '../../../../base/errors.ts'
import { copiedString } from '../../../../base/own-memory.ts'
import type { Scope } from '../../../../base/scope.ts'
import type { StepRunner } from '../../../../base/steps.ts'
import { QUEUES_FORMAT_FEATURE } from '../../../../broker/queues/journal/queue-topic.ts'
import type { Catalogue } from '../../../../broker/tables/catalogue/catalogue.ts'
import type {
  ApplyScope,
  CatalogueDraft,
  CatalogueSection,
} from '../../../../broker/tables/catalogue/section.ts'
import type { ListedRight, PasswordFeature } from '../../../../broker/tables/lifecycle/password-feature.ts'
import { KeyedTable, type TableSpec } from '../../../../broker/tables/metadata/keyed-table.ts'
import { jsonEntries } from '../../../../broker/tables/metadata/table-codec.ts'
import { DEVICE_RULES, DEVICE_USERS, type TextKind } from '../../../../protocol/catalogue/access-kinds.ts'
import {
  ownDenialsIn,
  PATTERNS_SECTION,
  REVOCATION_RULES,
  ruleLine,
  rulesIn,
  sectionOf,
} from './device-rules.ts'

const ENTRIES_MAX = 250_000
const ENTRIES_PER_COMMIT = 500

/** The key of the special entry that marks a table as active. Its value identifies the last imported file. */
const IN_FORCE_KEY = ''

/** The limit for the history of imported files. Each file takes three words: digest, time and group. */
const FORMER_STAMP_WORDS_MAX = 150

const RULE_ACTIONS = {
  read: ['Sub'],
  write: ['Pub'],
  readwrite: ['Pub', 'Sub'],
  deny: ['Pub', 'Sub'],
} as const

const codec = jsonEntries<string>({ read: (fields) => fields.text('text'), write: (text) => ({ text }) })

export type ImportCounts = Record<'changed' | 'deleted', number>

type Text = { readonly text: string }

interface ImportOptions {
  readonly prunes: boolean
  readonly fileStamp: string | undefined
  readonly reach: ApplyScope
}

interface DeviceTableParts {
  readonly catalogue: Catalogue
  readonly scope: Scope
}

/** A replicated table of strings by name: the password hashes or the ACL rules of MQTT devices. */
export class DeviceTable extends KeyedTable<string> implements CatalogueSection<Text> {
  /** Grows with each change. */
  revision = 0
  /** Called after each change, also at a replica. */
  onRevision: () => void = () => undefined
  readonly kind: TextKind
  readonly #parts: DeviceTableParts

  constructor(
    parts: DeviceTableParts,
    kind: TextKind,
    spec: Pick<TableSpec<string>, 'about' | 'fileName' | 'journalKind'>,
  ) {
    super({ ...spec, codec, syncsAtOnce: true, requires: QUEUES_FORMAT_FEATURE })
    this.onLoaded = () => {
      this.revision++
      this.onRevision()
    }
    this.kind = kind
    this.#parts = parts
    parts.catalogue.add(this)
  }

  /** Whether the table is active. Stays true after the last entry is deleted, so a deletion never opens the broker. */
  get isInForce(): boolean {
    return this.fileStamp !== undefined
  }

  /** The digest and time of the last imported file. In a catalogue, the importing group and earlier imports follow. */
  get fileStamp(): string | undefined {
    return this.get(IN_FORCE_KEY)
  }

  /** Whether the catalogue has recorded the deletion of an entry. */
  wasDeleted(name: string): boolean {
    const entry = this.#parts.catalogue.table.log.entry(this.kind.name, name)
    return entry !== undefined && entry.text === undefined
  }

  *names(): Iterable<string> {
    for (const name of this.all.keys()) if (name !== IN_FORCE_KEY) yield name
  }

  keys(): Iterable<string> {
    return this.all.keys()
  }

  local(name: string): Text | undefined {
    const text = this.get(name)
    return text === undefined ? undefined : { text }
  }

  /** Returns the part of an entry to compare. For a file stamp that is the digest, because copies differ in time. */
  compared({ text }: Text): Text {
    return { text: /^[0-9a-f]{64}(?= )/.exec(text)?.[0] ?? text }
  }

  /** Applies a catalogue entry at any feature level, because groups with a Java RocketMQ slave must apply it too. */
  apply(name: string, value: Text | undefined): void {
    if (this.get(name) === value?.text) return
    const line = codec.encodeLine(name, value?.text ?? '', !value)
    this.replay(copiedString(line))
    this.onChange(line)
  }

  /** Returns an empty table of the same format, whose changes have no effect. */
  detached(): KeyedTable<string> {
    const { fileName, journalKind, syncsAtOnce } = this
    return new KeyedTable({ fileName, journalKind, syncsAtOnce, codec })
  }

  /**
   * Edits one entry.
   * @param edit returns undefined to delete the entry
   * @returns whether the entry has changed
   * @throws MqError invalidParameter if the table is full; notSupported; as `Catalogue.change`
   */
  change(name: string, edit: (before: string | undefined) => string | undefined): boolean | Promise<boolean> {
    return this.#parts.catalogue.change((draft) => {
      const text = edit(draft.get(this.kind, name)?.text)
      if (text !== undefined && !draft.get(this.kind, IN_FORCE_KEY)) this.#write(draft, IN_FORCE_KEY, '')
      return this.#write(draft, name, text)
    })
  }

  /** Imports entries. A first import takes effect at its end, so no client is refused whose entry is yet to come. */
  async import(
    given: ReadonlyMap<string, string>,
    { fileStamp, prunes, reach }: ImportOptions,
  ): Promise<ImportCounts> {
    const deleted = prunes ? await this.#writeAll([...this.names()], given, false) : 0
    const changed = await this.#writeAll([...given.keys()], given, true)
    await this.#parts.catalogue.change(
      (draft) =>
        this.#write(
          draft,
          IN_FORCE_KEY,
          this.#stampAfter(draft.get(this.kind, IN_FORCE_KEY)?.text ?? '', fileStamp),
        ),
      { reach },
    )
    return { changed, deleted }
  }

  #stampAfter(before: string, stamp = ''): string {
    if (before.startsWith(stamp)) return before
    const { group, isJoined } = this.#parts.catalogue
    return isJoined ? [stamp, group, ...before.split(' ', FORMER_STAMP_WORDS_MAX)].join(' ').trim() : stamp
  }

  /** Writes the names that `given` has or, without `isGiven`, deletes those it lacks. @returns the change count */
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

  #write(draft: CatalogueDraft, name: string, text: string | undefined): boolean {
    const before = draft.get(this.kind, name)?.text
    if (text === undefined) draft.delete(this.kind, name)
    else {
      if (before === undefined && name !== IN_FORCE_KEY && this.all.size > ENTRIES_MAX)
        throw new MqError('invalidParameter', `${this.fileName} already has ${ENTRIES_MAX} entries`)
      this.beforeSet()
      draft.set(this.kind, name, { text })
    }
    return before !== text
  }
}

/**
 * The users and ACL rules of MQTT devices. They are separate from the other users, which are replicated as a whole
 * after each change. That would not scale to one user per device.
 */
export class DeviceTables implements PasswordFeature {
  readonly passwords: DeviceTable
  readonly rules: DeviceTable
  readonly tables: readonly DeviceTable[]
  /** The import of the configured files, which logins wait for. It never rejects. */
  startupImport: Promise<unknown> | undefined
  readonly #runner: StepRunner
  #lastImport: Promise<unknown> = Promise.resolve()

  constructor(parts: DeviceTableParts) {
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

  rightsOf(username: string): ListedRight[] {
    if (this.#isDevice(username)) return []
    return [sectionOf(username), PATTERNS_SECTION].flatMap((section) =>
      rulesIn(this.rules.get(section)).map(({ access, filter }) => ({
        resource: `Mqtt:${filter}`,
        actions: [...RULE_ACTIONS[access]],
        decision: access === 'deny' ? 'Deny' : 'Allow',
      })),
    )
  }

  revoke(username: string, isDeleted: boolean): unknown {
    if (this.#isDevice(username) || !this.rules.isInForce) return undefined
    // The rules for all clients stay for the others, so this user needs denials that cover them.
    const isOpen =
      !isDeleted && rulesIn(this.rules.get(PATTERNS_SECTION)).some(({ access }) => access !== 'deny')
    return this.rules.change(sectionOf(username), (text) => {
      const lines = [...ownDenialsIn(text).map(ruleLine), ...(isOpen ? REVOCATION_RULES : [])]
      return [...new Set(lines)].join('\n') || undefined
    })
  }

  /** A device user hides a broker user of the same name, and owns the rules for that name. */
  #isDevice(username: string): boolean {
    return this.passwords.get(username) !== undefined
  }

  /** Runs an import after all earlier imports have ended. */
  run<Result>(work: (runner: StepRunner) => Promise<Result>): Promise<Result> {
    const result = this.#lastImport.then(() => work(this.#runner))
    this.#lastImport = Promise.allSettled([result])
    return result
  }
}
