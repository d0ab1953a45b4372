import { type ErrorKind, MqError, messageOf } from '../../../../base/errors.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import type { WrittenFile } from '../../../../base/written/text.ts'
import type { Actor } from '../../../../broker/exchanges/model/clients.ts'
import { JsonFields } from '../../../../protocol/json/json-fields.ts'
import { type DefinitionsReport, itemTitle } from '../../../../protocol/model/definitions-report.ts'
import { readJson } from '../items/json-input.ts'
import type { Target } from '../items/target.ts'
import { UserEditor } from '../items/user-editor.ts'
import { SECTIONS, type Section } from './sections.ts'

/** Clients see no part of definitions up to this size before the whole. */
const ATOMIC_ITEMS = 5000

/** The faults of one item. Any other error ends the import. */
const ITEM_FAULTS: readonly ErrorKind[] = [
  'badBody',
  'invalidParameter',
  'noPermission',
  'notFound',
  'notSupported',
]

/** The entries of a file, by the name of their list. */
export type Definitions = ReadonlyMap<string, readonly JsonFields[]>

type Lists = Record<string, object[]>

interface Importer {
  /** See `UserEditor`. */
  readonly by: string | undefined
  readonly actor: Actor
  /** The virtual host for all items, in place of their own. */
  readonly vhost?: string | undefined
  /** The group of new virtual hosts. Default: as `HostDirectory.put`. */
  readonly group?: string | undefined
  /** Imports the items of another group there. Default: they are left out, with a warning. */
  readonly forward?: (group: string, lists: Lists) => Promise<DefinitionsReport>
}

/** @throws MqError of the file's kind */
export function readDefinitions(file: WrittenFile): Definitions {
  const { whole } = readJson(file)
  const lists = new Map<string, JsonFields[]>()
  for (const [name, value] of Object.entries(whole)) {
    const isList =
      Array.isArray(value) && value.every((item) => item instanceof Object && !Array.isArray(item))
    if (isList)
      lists.set(
        name,
        value.map((item, index) => new JsonFields(item, `${name}[${index}]`)),
      )
    else if (value !== null && isSection(name))
      throw new MqError(file.kind, `${file.path}: ${name} must be a list of objects`)
  }
  if (Object.keys(whole).length > 0 && !Object.keys(whole).some(isSection))
    throw new MqError(
      file.kind,
      `${file.path} has no section of RabbitMQ's definitions, such as queues or users`,
    )
  return lists
}

export function hasUsers(file: Definitions): boolean {
  return file.get('users')?.[0] !== undefined
}

/** One import. It takes all that it can, deletes nothing, and can be repeated. */
export class DefinitionsImport {
  readonly #target: Target
  readonly #importer: Importer
  readonly #users: UserEditor
  readonly #leftUsers = new Set<string>()
  /** The items for the virtual hosts of other groups, by group. */
  readonly #foreign = new Map<string, Lists>()
  readonly #report: DefinitionsReport = { taken: {}, problems: [] }

  constructor({ accounts, broker, cluster }: Target, importer: Importer) {
    this.#target = { accounts, broker, cluster }
    this.#importer = importer
    this.#users = new UserEditor(this.#target, importer.by)
  }

  /** Resolves when the changes are synced. Outside a catalogue, users are taken before the first pause. */
  async run(files: readonly Definitions[]): Promise<DefinitionsReport> {
    const { broker } = this.#target
    const slices = new WorkSlices(broker.host.clock)
    let count = 0
    for (const section of SECTIONS) {
      const committed = !section.isGlobal && this.#users.commit()
      if (committed) await this.#after(committed)
      for (const fields of files.flatMap((file) => file.get(section.name) ?? [])) {
        const isDue = ++count > ATOMIC_ITEMS && !section.isGlobal && slices.isDue()
        const wait = this.#take(section, fields) ?? (isDue && slices.pause())
        if (wait) await this.#after(wait)
      }
    }
    for (const [group, lists] of this.#foreign) await this.#forward(group, lists)
    this.#conclude(files)
    await broker.queues.stored(true)
    return this.#report
  }

  async #after(wait: Promise<void>): Promise<void> {
    const { queues } = this.#target.broker
    let isReset = false
    const reset = (): void => {
      isReset = true
    }
    await wait.finally(queues.listen({ reset }))
    if (isReset) throw new MqError('busy', 'the broker has loaded its queues again; repeat the import')
  }

  /** @returns whether the item belongs to another group */
  #setAside({ isGlobal, name }: Section, { whole }: JsonFields): boolean {
    const vhost = this.#importer.vhost ?? whole.vhost
    const group = !isGlobal && typeof vhost === 'string' && this.#target.broker.hostDirectory.elsewhere(vhost)
    if (!group) return false
    const lists = this.#foreign.get(group) ?? {}
    lists[name] ??= []
    lists[name].push(whole)
    this.#foreign.set(group, lists)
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

  #take(section: Section, fields: JsonFields): Promise<void> | undefined {
    if (this.#setAside(section, fields)) return undefined
    const { actor, group, vhost } = this.#importer
    const { problems, taken } = this.#report
    const note = (reason: string, isFailure = false): void =>
      void problems.push({ item: titleOf(section, fields, vhost), reason, isFailure })
    const count = (): void => {
      taken[section.name] = (taken[section.name] ?? 0) + 1
    }
    const leave = (error: unknown): void => {
      if (!(error instanceof MqError) || !ITEM_FAULTS.includes(error.kind)) throw error
      note(error.message, true)
    }
    try {
      if (section.isGlobal && vhost !== undefined)
        throw new MqError('invalidParameter', 'it is no part of the definitions of one vhost')
      const hostName = (): string => this.#existing(vhost ?? fields.optionalText('vhost'))
      const result = section.take({
        ...this.#target,
        actor,
        fields,
        group,
        hostName,
        host: () => this.#target.broker.hosts.get(hostName()),
        users: this.#users,
        leftUsers: this.#leftUsers,
        warn: note,
      })
      if (result instanceof Promise) return result.then(count, leave)
      if (!section.isIgnored) count()
    } catch (error) {
      leave(error)
    }
    return undefined
  }

  #existing(name: string | undefined): string {
    if (name !== undefined && this.#target.broker.hostDirectory.has(name)) return name
    if (name !== undefined) throw new MqError('notFound', `vhost ${name} not found`)
    throw new MqError(
      'invalidParameter',
      'it has no vhost. Import the export of one vhost with ternmq definitions import --vhost',
    )
  }

  #conclude(files: readonly Definitions[]): void {
    const { accounts } = this.#target
    const { problems } = this.#report
    for (const [name, { length }] of files.flatMap((file) => [...file]))
      if (length > 0 && !isSection(name))
        problems.push({ item: itemTitle('section', name), reason: 'it is unknown', isFailure: true })
    if (!files.some(hasUsers)) return
    const warnings = accounts.isOpen
      ? ['it has no users, so guest can log in from any address']
      : accounts.warnings()
    for (const reason of warnings) problems.push({ item: 'the broker', reason, isFailure: false })
  }
}

function isSection(name: string): boolean {
  return SECTIONS.some((section) => section.name === name)
}

/** Also for an item with wrong fields. */
function titleOf({ kind }: Section, { whole }: JsonFields, vhost: string | undefined): string {
  const textOf = (value: unknown): string | undefined =>
    typeof value === 'string' ? value.slice(0, 255) : undefined
  const names = [whole.name, whole.user, whole.source, whole.destination].flatMap(
    (each) => textOf(each) ?? [],
  )
  return itemTitle(kind, names.join("' to '"), vhost ?? textOf(whole.vhost))
}
