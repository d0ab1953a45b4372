import { MqError } from '../../base/errors.ts'
import { shellWord } from '../../base/written/shell-word.ts'
import type { Dialect, NameKind } from '../../protocol/model/dialect.ts'
import { DLQ_TOPIC_PREFIX, RETRY_TOPIC_PREFIX } from '../../protocol/model/names.ts'
import type { OptionTable } from '../option.ts'
import { resourceOf } from '../resource-name.ts'
import type { Dialects } from './dialects.ts'

const KINDS_BY_FORM: Readonly<Record<string, NameKind>> = { '<topic>': 'topic', '<group>': 'group' }

const GROUP_TOPIC_PREFIXES = [DLQ_TOPIC_PREFIX, RETRY_TOPIC_PREFIX]

/** Matches a word in a sentence that could be a stored topic or group name. */
export const STORED_NAME = /[\w%|-]+/g

/** Matches where a sentence or a suggested command names something else than a topic or a group. */
const OTHER_NAMES =
  /\bternmq (?:queue|exchange|vhost|session|retained|device|mqtt) .*?(?= --topic|\)|$)|(?<![\w%|.-])(?:queue|stream|exchange|session|subscription|v?host|user|role|client|device|member)[ :=](?:'[^']*'|(?!topic |group )\S+)/gim

/** Matches names that people can read and type. Other names, which clients can choose, are shown as their alias. */
const READABLE_NAME = /^[^\p{C}\s]+( [^\p{C}\s]+)*$/u

/** Matches names that need no shell quotes. Only these are put into sentences, which can contain shell commands. */
const SAFE_IN_COMMANDS = /^[\p{L}\p{N}_%][\p{L}\p{N}_%@+:./=-]*$/u

/**
 * Translates between the names that users know and the aliases that brokers store, for one command. Verbs see only
 * stored names. A name is shown as the user has typed it. Otherwise a dialect applies only if the cluster serves its
 * protocol, because RocketMQ's names can look like aliases.
 */
export class NameTranslator {
  readonly #dialects: Dialects
  readonly #warn: (text: string) => void
  /** Maps stored names to the user-facing names that this command has seen. */
  readonly #shownByStored = new Map<string, string>()
  readonly #printedWarnings = new Set<string>()
  /** The dialects of the protocols that the cluster serves. Undefined until loaded. */
  #enabledDialects: readonly Dialect[] | undefined

  constructor(dialects: Dialects, warn: (text: string) => void) {
    this.#dialects = dialects
    this.#warn = warn
  }

  /** Fetches which protocols the cluster serves. Called only when a name may be an alias, which is rare. */
  async loadDialects(): Promise<void> {
    this.#enabledDialects = await this.#dialects.served()
  }

  /** Returns a command's input with its topic and group names translated to the names that brokers store. */
  async storedInput(
    options: OptionTable,
    typed: Readonly<Record<string, unknown>>,
  ): Promise<Record<string, unknown>> {
    const input = { ...typed }
    for (const kind of Object.values(KINDS_BY_FORM))
      if (typeof typed[kind] === 'string' && !(options[kind]?.takesResources && resourceOf(typed[kind])))
        this.#dialects.subject[kind] = this.#aliasOf(kind, typed[kind])
    for (const [option, name] of Object.entries(typed)) {
      const kind = KINDS_BY_FORM[options[option]?.form ?? '']
      if (!kind || typeof name !== 'string' || (options[option]?.takesResources && resourceOf(name))) continue
      if (this.dialectOf(kind, name)) await this.loadDialects()
      input[option] = this.stored(kind, name)
    }
    return input
  }

  /** Returns the protocol dialect under which this name would be stored as an alias, if there is one. */
  dialectOf(kind: NameKind, name: string): Dialect | undefined {
    return this.#dialects.all.find(({ names }) => translateName(names?.aliasOf, kind, name))
  }

  /** Returns the stored name for a typed one. Makes no alias for a disabled protocol, so a typo creates no topic. */
  stored(kind: NameKind, typed: string): string {
    const dialect = this.dialectOf(kind, typed)
    const alias = this.#aliasOf(kind, typed)
    if (!dialect || (this.#enabledDialects?.includes(dialect) ?? true)) {
      this.#shownByStored.set(alias, typed)
      return alias
    }
    if (!this.#printedWarnings.has(typed))
      this.#warn(
        `No broker reports a port for ${dialect.title} clients. If you mean their ${kind} ${shellWord(typed)}, use its alias ${shellWord(alias)}.`,
      )
    this.#printedWarnings.add(typed)
    return typed
  }

  #aliasOf(kind: NameKind, typed: string): string {
    return translateName(this.dialectOf(kind, typed)?.names?.aliasOf, kind, typed) ?? typed
  }

  /** Whether a stored name may be an alias, so that translating it requires the cluster's protocol list. */
  mayBeAlias(kind: NameKind, stored: string): boolean {
    return !this.#shownByStored.has(stored) && nameIn(this.#dialects.all, kind, stored) !== undefined
  }

  /** Fetches the cluster's protocols if any of these names may be an alias. For commands that stream their output. */
  async loadFor(kind: NameKind, names: readonly unknown[]): Promise<void> {
    if (names.some((name) => this.mayBeAlias(kind, String(name)))) await this.loadDialects()
  }

  shownName(kind: NameKind, stored: string): string {
    const known = this.#shownByStored.get(stored)
    // A topic and a group can share a stored name, so check that the cached name is valid for this kind.
    if (known !== undefined) return this.#aliasOf(kind, known) === stored ? known : stored
    const name = nameIn(this.#enabledDialects ?? [], kind, stored)
    if (name !== undefined) this.#shownByStored.set(stored, name)
    return name ?? stored
  }

  /** Returns the user-facing name for a stored name that was translated before. Other words stay unchanged. */
  cachedShownName(word: string): string {
    return this.#shownByStored.get(word) ?? word
  }

  /** Whether the answer to a confirmation prompt is the typed name or its alias. */
  confirms(answer: string | undefined, typed: string): boolean {
    return answer !== undefined && (answer === typed || this.cachedShownName(answer) === typed)
  }

  /** Replaces known stored names in a sentence with their user-facing names, except where they name something else. */
  translateText(text: string): string {
    const masked = withoutOtherNames(text)
    return text.replace(STORED_NAME, (word: string, at: number) => {
      const name = masked[at] === ' ' ? word : this.cachedShownName(word)
      return name === word || SAFE_IN_COMMANDS.test(name) ? name : word
    })
  }

  /** Replaces known stored names in the message of an error and of its cause. */
  translateError(error: unknown): unknown {
    for (const each of [error, error instanceof Error && error.cause])
      if (each instanceof MqError) each.message = this.translateText(each.message)
    return error
  }
}

/** Replaces the names of queues, sessions, users and the like with spaces. Such a name can look like an alias. */
export function withoutOtherNames(text: string): string {
  return text.replace(OTHER_NAMES, (found) => ' '.repeat(found.length))
}

/** Returns the user-facing name for an alias, but only if typing that name would give the same alias again. */
function nameIn(dialects: readonly Dialect[], kind: NameKind, alias: string): string | undefined {
  for (const { names } of dialects) {
    const name = translateName(names?.nameOf, kind, alias)
    if (name && READABLE_NAME.test(name) && translateName(names?.aliasOf, kind, name) === alias) return name
  }
  return undefined
}

/** Translates a name. A dead-letter or retry topic is named after its group, so the group part is translated. */
function translateName(
  translate: ((kind: NameKind, name: string) => string | undefined) | undefined,
  kind: NameKind,
  name: string,
): string | undefined {
  const prefix = kind === 'topic' && GROUP_TOPIC_PREFIXES.find((each) => name.startsWith(each))
  if (!prefix) return translate?.(kind, name)
  // In a retry topic, a plus sign separates a group from a topic.
  if (prefix === RETRY_TOPIC_PREFIX && name.includes('+')) return undefined
  const group = translate?.('group', name.slice(prefix.length))
  return group && prefix + group
}
