import type { VhostLogin } from '../../../../../access/vhost-login.ts'
import { USERS_PER_COMMIT } from '../../../../../auth/user-directory.ts'
import { GUEST } from '../../../../../auth/vhost-accounts.ts'
import { type ErrorKind, MqError, messageOf } from '../../../../../base/errors.ts'
import type { MemoryKind } from '../../../../../base/heap-budget.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../../../../base/work-slices.ts'
import { firstFew } from '../../../../../base/written/first-few.ts'
import type { UserFile } from '../../../../../base/written/text.ts'
import type { FastJsonObject } from '../../../../../protocol/json/fastjson.ts'
import type { JsonFields } from '../../../../../protocol/json/json-fields.ts'
import { amqpModel } from '../../../model/amqp-model.ts'
import type { Actor } from '../../../model/types/clients.ts'
import {
  type DefinitionProblem,
  type DefinitionsReport,
  itemTitle,
  LISTED_PROBLEMS_MAX,
} from '../../../model/types/definitions-report.ts'
import type { Table } from '../../../model/types/table.ts'
import { readJson, WatchedFields } from '../items/json-input.ts'
import type { ManagementTarget } from '../items/target.ts'
import { UserEditor } from '../items/user-editor.ts'
import { isBefore, Rabbitmq3Policies } from './rabbitmq-3.ts'
import { SECTIONS, type Section } from './sections.ts'

/** How many items are imported before the first pause, so that clients see no exchange without its bindings. */
const ATOMIC_ITEMS = { atStart: 5000, later: 1000 }

/** Without a catalogue, the import stores this many users before it yields to the event loop. */
const USERS_PER_STEP = 16

const USER_SECTIONS = SECTIONS.filter(({ memoryKind }) => memoryKind === 'users')

/** The error kinds that fail only one item. Any other error aborts the import. */
const ITEM_ERROR_KINDS: readonly ErrorKind[] = [
  'badBody',
  'invalidParameter',
  'noPermission',
  'notFound',
  'notSupported',
  'outOfMemory',
]

/** A parsed definitions file: its entries by section name, and the RabbitMQ version that wrote it. */
export type Definitions = ReadonlyMap<string, readonly Table[]> & {
  readonly version?: string | undefined
  /** Whether a single-vhost file has the vhost's own settings. Like RabbitMQ, the import ignores them. */
  readonly hasMetadata?: boolean
}

type Entry = readonly [Section, WatchedFields]

type Lists = Record<string, object[]>

interface ImportOptions {
  /** The administrator who runs the import. Undefined for the import at startup. */
  readonly by: VhostLogin | undefined
  readonly actor: Actor
  /** If set, all items go to this virtual host instead of the ones that they name. */
  readonly vhost?: string | undefined
  /** The broker group for new virtual hosts. Default: the choice of `VhostDirectory.put`. */
  readonly group?: string | undefined
  /** Sends the items of another broker group to that group. Default: they are skipped with a warning. */
  readonly forward?: (group: string, lists: Lists) => Promise<DefinitionsReport>
}

/** Parses a definitions file. @throws MqError with the error kind `file.kind` */
export function readDefinitions(file: UserFile): Definitions {
  const { whole } = readJson(file)
  const lists = new Map<string, Table[]>()
  for (const [name, value] of Object.entries(whole)) {
    const isList =
      Array.isArray(value) && value.every((item) => item instanceof Object && !Array.isArray(item))
    if (isList) lists.set(name, value as Table[])
    else if (value !== null && isSection(name))
      throw new MqError(file.kind, `${file.path}: ${name} must be a list of objects`)
  }
  if (Object.keys(whole).length > 0 && !Object.keys(whole).some(isSection))
    throw new MqError(
      file.kind,
      `${file.path} has no section of RabbitMQ's definitions, such as queues or users`,
    )
  const version = whole.rabbit_version ?? whole.rabbitmq_version
  return Object.assign(lists, {
    version: typeof version === 'string' ? version : undefined,
    hasMetadata: 'metadata' in whole,
  })
}

export function hasUsers(file: Definitions): boolean {
  return file.get('users')?.[0] !== undefined
}

export function userNamesIn(files: readonly Definitions[]): Set<string> {
  const users = files.flatMap((file) => file.get('users') ?? [])
  return new Set(users.flatMap(({ name }) => (typeof name === 'string' ? name : [])))
}

/** One import of RabbitMQ definitions. It adds every valid item, deletes nothing, and can be repeated. */
export class DefinitionsImport {
  readonly #target: ManagementTarget
  readonly #importer: ImportOptions
  readonly #users: UserEditor
  readonly #skippedUsers = new Set<string>()
  /** The items for the virtual hosts of other groups, by group. */
  readonly #otherGroupItems = new Map<string, Lists>()
  readonly #report: DefinitionsReport = { taken: {}, problems: [] }
  /** Counts failures and warnings per section. `rest` summarizes the problems beyond the report's limit. */
  readonly #problemCounts = new Map<string, { count: number; rest?: DefinitionProblem }>()
  readonly #slices: WorkSlices
  #version: string | undefined

  constructor({ accounts, broker, cluster, ignored }: ManagementTarget, importer: ImportOptions) {
    this.#target = { accounts, broker, cluster, ignored }
    this.#importer = importer
    this.#users = new UserEditor(this.#target, importer.by)
    this.#slices = new WorkSlices(broker.host.clock, 256 * STEPS_PER_CLOCK_READ)
  }

  /**
   * Resolves when the changes are synced. At startup without a catalogue, users are imported before any pause.
   * @throws MqError invalidParameter or outOfMemory if the new items do not fit. Nothing has changed then, except at
   * startup, which imports virtual hosts and users first
   */
  async run(given: readonly Definitions[]): Promise<DefinitionsReport> {
    const versions = given.flatMap(({ version }) => version || [])
    this.#version = versions.find((version) => isBefore(version, 400)) ?? versions[0]
    if (given.some(({ hasMetadata }) => hasMetadata))
      this.#target.ignored.logOnce('the metadata in the definitions of one vhost')
    const policies = new Rabbitmq3Policies(
      given,
      this.#version,
      (item, reason) => this.#reportProblem('policies', { item, reason, isFailure: false }),
      // At startup, keep existing policies unchanged: a rewrite could activate a policy that drops messages.
      (vhost, name, applyTo, isOperator) =>
        this.#importer.by === undefined &&
        this.#target.broker
          .feature(amqpModel)
          .vhosts.find(vhost)
          ?.[isOperator ? 'operatorPolicies' : 'policies'].find(name)?.applyTo === applyTo,
    )
    const files = [...given.map((file) => policies.rewritten(file)), policies.additions()]
    for (const wait of this.#importing(files)) if (wait) await this.#waitOrFailOnReload(wait)
    for (const [group, lists] of this.#otherGroupItems) await this.#forward(group, lists)
    this.#addFinalWarnings(files)
    await this.#target.broker.queues.stored(true)
    return this.#report
  }

  *#importing(files: readonly Definitions[]): Generator<Promise<void> | undefined> {
    const isAtStart = this.#importer.by === undefined
    if (this.#importer.vhost === undefined) this.#checkUserCount(files)
    if (!isAtStart) yield* this.#checkingMemory(files)
    yield* this.#importingGlobals(files)
    // At startup, check the memory after the users are imported. Otherwise nobody could log in to make room.
    if (isAtStart) yield* this.#checkingMemory(files)
    let atomicCount = ATOMIC_ITEMS[isAtStart ? 'atStart' : 'later']
    for (const entry of entriesOf(
      files,
      SECTIONS.filter(({ isGlobal }) => !isGlobal),
    ))
      yield this.#importItem(...entry) ?? (--atomicCount < 0 ? this.#pause(true) : undefined)
  }

  *#importingGlobals(files: readonly Definitions[]): Generator<Promise<void> | undefined> {
    for (const section of SECTIONS.filter(({ isGlobal }) => isGlobal)) {
      if (section === USER_SECTIONS[0]) yield* this.#importingUsers(files)
      if (USER_SECTIONS.includes(section)) continue
      for (const entry of entriesOf(files, [section])) yield this.#importItem(...entry) ?? this.#pause()
    }
  }

  #pause(isAlsoAtStart = false): Promise<void> | undefined {
    const mayPause = isAlsoAtStart || this.#importer.by !== undefined
    return mayPause && this.#slices.isDue(STEPS_PER_CLOCK_READ) ? this.#slices.pause() : undefined
  }

  #checkUserCount(files: readonly Definitions[]): void {
    const { hasOnlyGuest, tables } = this.#target.accounts
    const names = userNamesIn(files)
    if (hasOnlyGuest && names.size > 0) names.add(GUEST.name)
    tables.users.checkUserLimit([...names].filter((name) => !tables.users.get(name)).length)
  }

  *#checkingMemory(files: readonly Definitions[]): Generator<Promise<void> | undefined> {
    const { memory } = this.#target.broker
    const named = new Set(files.flatMap((file) => file.get('vhosts') ?? []).map(({ name }) => name))
    const kinds = new Set<MemoryKind>()
    let sum = 0
    for (const [section, fields] of entriesOf(files, SECTIONS)) {
      const bytes = this.#newBytesOf(section, fields, named)
      if (bytes > 0) kinds.add(section.memoryKind ?? 'definitions')
      sum += bytes
      yield this.#pause()
    }
    for (const kind of kinds)
      for (const user of [undefined, this.#importer.actor.user]) memory.checkRoomFor(kind, sum, { user })
  }

  /** Estimates an item's memory; 0 if it is invalid or for another group. @param named the file's virtual hosts */
  #newBytesOf(section: Section, fields: JsonFields, named: ReadonlySet<unknown>): number {
    const { broker } = this.#target
    const vhost = this.#importer.vhost ?? fields.whole.vhost
    const host = typeof vhost === 'string' ? broker.feature(amqpModel).vhosts.find(vhost) : undefined
    const isCreated =
      typeof vhost === 'string' && named.has(vhost) && !broker.feature(amqpModel).vhostDirectory.has(vhost)
    if (section.isGlobal ? this.#importer.vhost !== undefined : !(host || isCreated)) return 0
    try {
      return section.newBytesOf?.({ ...this.#target, fields, host }) ?? 0
    } catch (error) {
      if (isItemError(error)) return 0
      throw error
    }
  }

  /** Stores each user and its permissions at once, because a user without topic permissions is unrestricted. */
  *#importingUsers(files: readonly Definitions[]): Generator<Promise<void> | undefined> {
    const { copies, directory } = this.#target.accounts.tables
    const size = directory.isInCatalogue ? USERS_PER_COMMIT : USERS_PER_STEP
    const [parts, partByUser]: [Entry[][], Map<unknown, Entry[]>] = [[], new Map()]
    for (const entry of entriesOf(files, USER_SECTIONS)) {
      const user = entry[1].raw(entry[0] === USER_SECTIONS[0] ? 'name' : 'user')
      if (!partByUser.has(user) && partByUser.size % size === 0) parts.push([])
      const part = partByUser.get(user) ?? parts.at(-1) ?? []
      partByUser.set(user, part)
      part.push(entry)
      yield this.#pause()
    }
    const commit = (): Promise<void> | undefined => this.#users.commit()
    try {
      for (const part of parts) {
        for (const entry of part) void this.#importItem(...entry)
        yield (copies ? copies.hold(commit) : commit()) ?? this.#pause()
      }
    } finally {
      copies?.release()
    }
  }

  #reportProblem(section: string, problem: DefinitionProblem): void {
    const key = `${section} ${problem.isFailure}`
    const noted = this.#problemCounts.get(key) ?? { count: 0 }
    this.#problemCounts.set(key, noted)
    const count = ++noted.count - LISTED_PROBLEMS_MAX
    if (count <= 1) this.#report.problems.push(problem)
    if (count < 1) return
    noted.rest ??= problem
    Object.assign(noted.rest, { item: `further ${section}`, reason: `${count} are not listed`, count })
  }

  async #waitOrFailOnReload(wait: Promise<void>): Promise<void> {
    const { queues } = this.#target.broker
    let isReset = false
    const reset = (): void => {
      isReset = true
    }
    await wait.finally(queues.listen({ reset }))
    if (isReset) throw new MqError('busy', 'the broker has loaded its queues again; repeat the import')
  }

  /** Saves an item for forwarding if it belongs to another broker group. @returns whether it does */
  #deferToOtherGroup({ isGlobal, name }: Section, { whole }: JsonFields): boolean {
    const vhost = this.#importer.vhost ?? whole.vhost
    const group =
      !isGlobal &&
      typeof vhost === 'string' &&
      this.#target.broker.feature(amqpModel).vhostDirectory.otherGroupOf(vhost)
    if (!group) return false
    const lists = this.#otherGroupItems.get(group) ?? {}
    lists[name] ??= []
    lists[name].push(whole)
    this.#otherGroupItems.set(group, lists)
    return true
  }

  async #forward(group: string, lists: Lists): Promise<void> {
    const { problems, taken } = this.#report
    const item = `the content of the vhosts on ${group}`
    try {
      const report = await this.#importer.forward?.(group, lists)
      const left = {
        item,
        reason: 'only the amqpDefinitionsFile of that broker group adds it',
        isFailure: false,
      }
      for (const problem of report?.problems ?? [left]) problems.push(problem)
      for (const [name, count] of Object.entries(report?.taken ?? {}))
        taken[name] = (taken[name] ?? 0) + count
    } catch (error) {
      problems.push({ item, reason: messageOf(error), isFailure: true })
    }
  }

  #importItem(section: Section, fields: WatchedFields): Promise<void> | undefined {
    if (this.#deferToOtherGroup(section, fields)) return undefined
    const { actor, group, vhost } = this.#importer
    const { taken } = this.#report
    const note = (reason: string, isFailure = false): void => {
      const problem = { item: titleOf(section, fields, vhost), reason, isFailure }
      // Report a conflicting queue even beyond the report's limit, or `import --take` would move messages into it.
      if (isFailure && section.kind === 'queue' && this.#hasQueue(fields)) this.#report.problems.push(problem)
      else this.#reportProblem(section.name, problem)
    }
    const count = (): void => {
      if (section.isUncounted) return
      taken[section.name] = (taken[section.name] ?? 0) + 1
      const unasked = fields.unreadFields()
      if (unasked.length > 0) note(`no effect: ${firstFew(unasked).join(', ')}`)
    }
    const leave = (error: unknown): void => {
      if (!isItemError(error)) throw error
      note(error.message, true)
    }
    try {
      if (section.isGlobal && vhost !== undefined)
        throw new MqError('invalidParameter', 'it is no part of the definitions of one vhost')
      const hostName = (): string => this.#requireVhost(vhost ?? fields.optionalText('vhost'))
      const result = section.importEntry({
        ...this.#target,
        actor,
        fields,
        group,
        vhostName: hostName,
        host: () => this.#target.broker.feature(amqpModel).vhosts.get(hostName()),
        users: this.#users,
        leftUsers: this.#skippedUsers,
        version: this.#version,
        warn: note,
      })
      if (result instanceof Promise) return result.then(count, leave)
      count()
    } catch (error) {
      leave(error)
    }
    return undefined
  }

  #hasQueue({ whole: { name, vhost } }: JsonFields): boolean {
    const host = this.#target.broker.feature(amqpModel).vhosts.find(this.#importer.vhost ?? String(vhost))
    return host?.queues.find(String(name)) !== undefined
  }

  #requireVhost(name: string | undefined): string {
    if (name !== undefined && this.#target.broker.feature(amqpModel).vhostDirectory.has(name)) return name
    if (name !== undefined) throw new MqError('notFound', `vhost ${name} not found`)
    throw new MqError(
      'invalidParameter',
      'it has no vhost. Import the export of one vhost with ternmq definitions import --vhost',
    )
  }

  #addFinalWarnings(files: readonly Definitions[]): void {
    const { accounts } = this.#target
    const { problems } = this.#report
    for (const [name, { length }] of files.flatMap((file) => [...file]))
      if (length > 0 && !isSection(name))
        this.#reportProblem('sections', {
          item: itemTitle('section', name),
          reason: 'it is unknown',
          isFailure: true,
        })
    if (!files.some(hasUsers)) return
    const warnings = accounts.hasOnlyGuest
      ? ['it has no users, so guest can log in from any address']
      : accounts.warnings()
    for (const reason of warnings) problems.push({ item: 'the broker', reason, isFailure: false })
  }
}

function* entriesOf(files: readonly Definitions[], sections: readonly Section[]): Iterable<Entry> {
  for (const section of sections)
    for (const file of files)
      for (const [index, item] of (file.get(section.name) ?? []).entries())
        yield [section, new WatchedFields(item as FastJsonObject, `${section.name}[${index}]`)]
}

function isItemError(error: unknown): error is MqError {
  return error instanceof MqError && ITEM_ERROR_KINDS.includes(error.kind)
}

function isSection(name: string): boolean {
  return SECTIONS.some((section) => section.name === name)
}

/** Names an item in the report. Also works if the item's fields are invalid. */
function titleOf({ kind }: Section, { whole }: JsonFields, vhost: string | undefined): string {
  const textOf = (value: unknown): string | undefined =>
    typeof value === 'string' ? value.slice(0, 255) : undefined
  const names = [whole.name, whole.user, whole.source, whole.destination].flatMap(
    (each) => textOf(each) ?? [],
  )
  const title = whole.component === 'operator_policy' ? 'operator policy' : kind
  return itemTitle(title, names.join("' to '"), vhost ?? textOf(whole.vhost))
}
