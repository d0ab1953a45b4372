import type { Command } from 'commander'
import { nearestName } from '../../base/written/nearest-name.ts'
import { STANDARD_VERBS } from './standard-verbs.ts'

/** By command: the words that other tools use for it. */
const SYNONYMS: Readonly<Record<string, readonly string[]>> = {
  list: ['ls'],
  show: ['get', 'describe', 'info', 'status'],
  create: ['add', 'new', 'declare'],
  delete: ['rm', 'remove', 'del', 'drop'],
  'message send': ['send', 'publish', 'pub', 'produce'],
  send: ['publish', 'pub', 'produce'],
  tail: ['consume', 'subscribe', 'sub'],
  group: ['consumer', 'consumers'],
  client: ['connection', 'connections'],
  'context create': ['login'],
  acl: ['role', 'permission', 'permissions'],
}

/** Replaces commander's suggestions for unknown subcommands, which accept distant words: `move` for `remove`. */
export function suggestSubcommands(command: Command): Command {
  return command.on('command:*', ([word = '']: readonly string[]) => {
    const meant = meantCommand(word, command)
    command.error(`error: unknown command '${word}'${meant ? `\n(Did you mean ${meant}?)` : ''}`, {
      code: 'commander.unknownCommand',
    })
  })
}

function meantCommand(word: string, { commands, parent }: Command): string | undefined {
  const known = commands.map((each) => each.name())
  if (!parent && STANDARD_VERBS.includes(word)) return `a noun first, as in topic ${word}`
  const [synonym] =
    Object.entries(SYNONYMS).find(
      ([meant, words]) => words.includes(word) && known.includes(meant.split(' ')[0] ?? ''),
    ) ?? []
  const completions = word.length < 3 ? [] : known.filter((each) => each.startsWith(word))
  return synonym ?? nearestName(word, known) ?? completions[0]
}
