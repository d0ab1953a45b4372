import { groupAliasOf, topicAliasOf } from '../protocol/model/kafka-aliases.ts'
import { shellWord } from './output/shell-words.ts'
import type { Output, Verb } from './verb.ts'

export type NameKind = 'topic' | 'group'

/** Aliases of the names that only Kafka allows. */
const aliases: Readonly<Record<NameKind, (name: string) => string | undefined>> = {
  topic: (name) => (/^[\w%.-]+$/.test(name) && /\w/.test(name) ? topicAliasOf(name) : undefined),
  group: (name) => (/[%|]/.test(name) ? undefined : groupAliasOf(name)),
}

const kindsByForm: Readonly<Record<string, NameKind>> = { '<topic>': 'topic', '<group>': 'group' }

/** Longer names are too long for an alias. */
const LENGTH_MAX = 255

/**
 * Names the aliases of the topics and groups that were given with their names in Kafka. Undefined if there are none.
 * @param given texts of the options by name
 */
export function aliasHint(verb: Verb, given: Readonly<Record<string, string>>): string | undefined {
  const sentences = Object.entries(given).flatMap(([option, name]) => {
    const kind = kindsByForm[verb.options[option]?.form ?? '']
    return (kind && sentenceOf(kind, name, aliases[kind](name))) ?? []
  })
  return sentences.length > 0 ? sentences.join(' ') : undefined
}

/**
 * Adds the hint to a problem with a name from a file or a list.
 * @param parts the name, or the texts between the stars of a pattern
 */
export function withAliasHint(problem: string, kind: NameKind, ...parts: readonly string[]): string {
  const alias = parts.map((part) => aliases[kind](part) ?? part).join('*')
  const sentence = sentenceOf(kind, parts.join('*'), alias)
  return sentence === undefined ? problem : `${problem.replace(/\.$/, '')}. ${sentence}`
}

function sentenceOf(kind: NameKind, name: string, alias = name): string | undefined {
  if (alias === name || alias.length > LENGTH_MAX) return undefined
  return `If you mean Kafka's ${kind} ${shellWord(name)}, use its alias ${shellWord(alias)}.`
}

/** The hint for a verb that has found nothing, because such a name matches nothing. */
export function aliasHintAfter(
  output: Output,
  verb: Verb,
  given: Readonly<Record<string, string>>,
): string | undefined {
  return output.kind === 'table' && output.rows.length === 0 ? aliasHint(verb, given) : undefined
}
