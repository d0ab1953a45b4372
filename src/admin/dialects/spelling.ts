import { MqError } from '../../base/errors.ts'
import { shellWord } from '../../base/written/shell-word.ts'
import type { Dialect, NameKind } from '../../protocol/model/dialect.ts'
import { DLQ_TOPIC_PREFIX, dlqTopicOf, isDlqTopic } from '../../protocol/model/names.ts'
import type { OptionTable } from '../option.ts'
import type { Dialects } from './dialects.ts'

const KINDS_BY_FORM: Readonly<Record<string, NameKind>> = { '<topic>': 'topic', '<group>': 'group' }

/** A word of a sentence that can be a stored name. */
export const STORED_NAME = /[\w%|-]+/g

/** Clients choose names. One that people could not read or type keeps its alias. */
const READABLE = /^[^\p{C}\s]+( [^\p{C}\s]+)*$/u

/** Sentences contain commands, which are quoted for the alias. So they get only names that need no quotes. */
const SAFE_IN_COMMANDS = /^[\p{L}\p{N}_%][\p{L}\p{N}_%@+:./=-]*$/u

/**
 * Translates between the names that users know and the aliases that brokers store, for one command. Verbs see only
 * stored names. A name is shown as the user has typed it. Otherwise a dialect applies only if the cluster serves its
 * protocol, because RocketMQ's names can look like aliases.
 */
export class Spelling {
  readonly #dialects: Dialects
  readonly #warn: (text: string) => void
  /** The shown names that this command has used, by their stored names. */
  readonly #known = new Map<string, string>()
  readonly #warned = new Set<string>()
  /** Undefined while unknown. */
  #served: readonly Dialect[] | undefined

  constructor(dialects: Dialects, warn: (text: string) => void) {
    this.#dialects = dialects
    this.#warn = warn
  }

  /** Asks which protocols the cluster serves. Most commands meet no alias, and need not ask. */
  async load(): Promise<void> {
    this.#served = await this.#dialects.served()
  }

  /** The input of a verb, with the stored names of its topics and groups. */
  async storedInput(
    options: OptionTable,
    typed: Readonly<Record<string, unknown>>,
  ): Promise<Record<string, unknown>> {
    const input = { ...typed }
    for (const kind of Object.values(KINDS_BY_FORM))
      if (typeof typed[kind] === 'string') this.#dialects.subject[kind] = this.#aliasOf(kind, typed[kind])
    for (const [option, name] of Object.entries(typed)) {
      const kind = KINDS_BY_FORM[options[option]?.form ?? '']
      if (!kind || typeof name !== 'string') continue
      if (this.dialectOf(kind, name)) await this.load()
      input[option] = this.stored(kind, name)
    }
    return input
  }

  /** The dialect that has an alias for a name. */
  dialectOf(kind: NameKind, name: string): Dialect | undefined {
    return this.#dialects.all.find(({ names }) => translated(names?.aliasOf, kind, name))
  }

  /** A name of a protocol that the cluster does not serve stays as it is, so that a typing error creates nothing. */
  stored(kind: NameKind, typed: string): string {
    const dialect = this.dialectOf(kind, typed)
    const alias = this.#aliasOf(kind, typed)
    if (!dialect || (this.#served?.includes(dialect) ?? true)) {
      this.#known.set(alias, typed)
      return alias
    }
    if (!this.#warned.has(typed))
      this.#warn(
        `No broker reports a port for ${dialect.title} clients. If you mean their ${kind} ${shellWord(typed)}, use its alias ${shellWord(alias)}.`,
      )
    this.#warned.add(typed)
    return typed
  }

  #aliasOf(kind: NameKind, typed: string): string {
    return translated(this.dialectOf(kind, typed)?.names?.aliasOf, kind, typed) ?? typed
  }

  /** Whether `shown` needs `load` for this name. */
  mayBeAlias(kind: NameKind, stored: string): boolean {
    return !this.#known.has(stored) && nameIn(this.#dialects.all, kind, stored) !== undefined
  }

  /** For verbs that print names while they run. */
  async loadFor(kind: NameKind, names: readonly unknown[]): Promise<void> {
    if (names.some((name) => this.mayBeAlias(kind, String(name)))) await this.load()
  }

  shown(kind: NameKind, stored: string): string {
    const known = this.#known.get(stored)
    // a topic and a group can have the same stored name, and most group ids are no names of topics
    if (known !== undefined) return this.#aliasOf(kind, known) === stored ? known : stored
    const name = nameIn(this.#served ?? [], kind, stored)
    if (name !== undefined) this.#known.set(stored, name)
    return name ?? stored
  }

  /** A name as `stored` or `shown` has seen it. Other words stay. */
  known(word: string): string {
    return this.#known.get(word) ?? word
  }

  /** Whether an answer is the typed name, or its alias. */
  confirms(answer: string | undefined, typed: string): boolean {
    return answer !== undefined && (answer === typed || this.known(answer) === typed)
  }

  /** Replaces the known names in a sentence. */
  inText(text: string): string {
    return text.replace(STORED_NAME, (word) => {
      const name = this.known(word)
      return name === word || SAFE_IN_COMMANDS.test(name) ? name : word
    })
  }

  /** Replaces them in the message of an error and of its cause. */
  inError(error: unknown): unknown {
    for (const each of [error, error instanceof Error && error.cause])
      if (each instanceof MqError) each.message = this.inText(each.message)
    return error
  }
}

/** The name must lead back to its alias, because users type what they see. */
function nameIn(dialects: readonly Dialect[], kind: NameKind, alias: string): string | undefined {
  for (const { names } of dialects) {
    const name = translated(names?.nameOf, kind, alias)
    if (name && READABLE.test(name) && translated(names?.aliasOf, kind, name) === alias) return name
  }
  return undefined
}

/** The topic of dead letters is named after its group. */
function translated(
  translate: ((kind: NameKind, name: string) => string | undefined) | undefined,
  kind: NameKind,
  name: string,
): string | undefined {
  if (kind === 'group' || !isDlqTopic(name)) return translate?.(kind, name)
  const group = translate?.('group', name.slice(DLQ_TOPIC_PREFIX.length))
  return group && dlqTopicOf(group)
}
