import { MqError } from '../../base/errors.ts'
import type { UserFile } from '../../base/written/text.ts'
import { ClientError } from '../../client/client-error.ts'
import type { Dialect } from '../../protocol/model/dialect.ts'
import type { NameTranslator } from '../dialects/name-translator.ts'
import { readYaml, type YamlValue } from '../formats/yaml/yaml-value.ts'
import { type FileAcl, readRights, readUser } from './acl-file.ts'
import type { BrokerContents, TopicsAndGroups } from './broker-contents.ts'
import { entriesOf, entryOf } from './file-entries.ts'
import { readGroup } from './group-entry.ts'
import { widenedByPruning } from './pruned-denies.ts'
import { readTopic } from './topic-entry.ts'

/** Topics, groups, users and permissions of a cluster, in the format for `ternmq export`, `diff` and `apply`. */
export type ClusterFile = TopicsAndGroups & { readonly [Part in keyof FileAcl]?: FileAcl[Part] | undefined }

const PARTS = ['topics', 'groups', 'users', 'rights', 'defaultRights'] as const

/** The desired state of a broker, read from a cluster file. Fields that the file omits keep their current value. */
export class DesiredState {
  /** All parts of the file, also those of modules. */
  readonly parts: Readonly<Record<string, YamlValue>>
  readonly #fields: Record<keyof ClusterFile, YamlValue>
  readonly #nameTranslator: NameTranslator
  readonly #dialects: readonly Dialect[]

  /** @throws MqError invalidParameter with the position in the file */
  constructor(
    file: UserFile,
    spelling: NameTranslator,
    dialects: readonly Dialect[],
    moduleKeys: readonly string[],
  ) {
    this.#dialects = dialects
    this.#nameTranslator = spelling
    const content = readYaml(file)
    // Accept the key `done`, so that the output of `export --json`, which has that extra key, can be applied.
    this.parts = content.fields([...PARTS, ...moduleKeys, ...(content.table().has('done') ? ['done'] : [])])
    this.#fields = this.parts as Record<keyof ClusterFile, YamlValue>
  }

  get isEmpty(): boolean {
    return !Object.entries(this.parts).some(([key, part]) => key !== 'done' && part.given)
  }

  get hasAcl(): boolean {
    const { users, rights, defaultRights } = this.#fields
    return (users.given ?? rights.given ?? defaultRights.given) !== undefined
  }

  /**
   * Returns the state that a broker should have.
   * @param prune whether to delete everything that the file omits
   * @throws MqError invalidParameter with the position in the file, also for what the broker would refuse
   */
  of(now: BrokerContents, acl: FileAcl | undefined, prune: boolean): ClusterFile {
    const { isTernmq, knowsKafka } = now
    const fields = this.#fields
    const storedTopic = (name: string): string => this.#nameTranslator.stored('topic', name)
    const topics = entriesOf(
      fields.topics,
      now.topics,
      (entry, known, name) => {
        if (now.isSystem(name)) throw entry.error('is a system topic, which cannot be changed')
        return readTopic(entry, known, { name, isTernmq, hasSettings: knowsKafka, dialects: this.#dialects })
      },
      storedTopic,
    )
    const stays = (name: string): boolean => !(prune && entryOf(now.created.topics, name))
    const hasTopic = (name: string): boolean =>
      Object.hasOwn(topics, name) || (now.configs.has(name) && stays(name))
    const users = fields.users.given && entriesOf(fields.users, acl?.users, readUser)
    const all = prune && users ? users : { ...acl?.users, ...users }
    const rightsOf = (part: 'rights' | 'defaultRights'): FileAcl['rights'] | undefined =>
      fields[part].given && readRights(fields[part], acl?.[part], { users: all, isTernmq })
    const rights = rightsOf('rights')
    const widened =
      prune && acl && rights && !fields.defaultRights.given && widenedByPruning(acl, rights, all)
    if (widened)
      throw fields.rights.error(
        `lacks a Deny of ${widened}, whose default rights would stay. Add defaultRights, as ternmq export shows them, or {} to delete them`,
      )
    return {
      topics,
      groups: entriesOf(
        fields.groups,
        now.groups,
        (entry, known, name) => readGroup(entry, known, { name, isTernmq, hasTopic, storedTopic }),
        (name) => this.#nameTranslator.stored('group', name),
      ),
      users,
      rights,
      defaultRights: rightsOf('defaultRights'),
    }
  }

  /**
   * Applies the change for one file entry.
   * @throws MqError with the entry's position in the file if the broker refuses it
   */
  async change<Result>(part: keyof ClusterFile, name: string, make: () => Promise<Result>): Promise<Result> {
    try {
      return await make()
    } catch (error) {
      if (!isRefusal(error)) throw error
      const entry =
        this.#fields[part].table().get(this.#nameTranslator.cachedShownName(name)) ?? this.#fields[part]
      throw refusedEntryError(entry, error)
    }
  }
}

export function refusedEntryError(entry: YamlValue, error: ClientError): MqError {
  const { message } = entry.error(`was refused: ${error.message}`)
  return new MqError(
    'refused',
    `${message}\n  Other changes may have been made. ternmq diff shows those that are left.`,
  )
}

/** Whether a broker has refused the content of a request. */
export function isRefusal(error: unknown): error is ClientError {
  if (!(error instanceof ClientError) || error.responseCode === undefined) return false
  return error.code === 'invalidParameter' || error.code === 'refused'
}
