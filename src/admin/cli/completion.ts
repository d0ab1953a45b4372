import type { Command, Option } from 'commander'
import { MqError } from '../../base/errors.ts'
import type { Verb } from '../verb.ts'
import { mqadminEntries } from './mqadmin.ts'

const SCRIPT_BY_SHELL: Readonly<Record<string, (places: readonly CompletionNode[]) => string>> = {
  bash: bashScript,
  zsh: zshScript,
  fish: fishScript,
}

/**
 * Returns a script that completes nouns, verbs, flags and their values.
 * @throws MqError invalidParameter for an unknown shell
 */
export function completionScript(program: Command, shell: string, verbs: readonly Verb[]): string {
  const script = SCRIPT_BY_SHELL[shell]
  if (script) return script(completionNodesOf(program, verbs))
  throw new MqError(
    'invalidParameter',
    `shell must be one of ${Object.keys(SCRIPT_BY_SHELL).join(', ')}, got "${shell}"`,
  )
}

/** Words that the shell can complete, with their descriptions. */
type CompletionWords = readonly (readonly [word: string, about: string])[]

/** A command with the subcommands and flags that can follow it, for shell completion. */
interface CompletionNode {
  readonly path: string
  readonly commands: CompletionWords
  readonly flags: CompletionWords
  /** The flags that take a value, each with its allowed values (empty if any value is allowed). */
  readonly values: readonly (readonly [flag: string, values: readonly string[]])[]
  /** Whether one of the command's arguments is a file or folder. */
  readonly takesPath: boolean
}

const PATH_ARGUMENT_NAMES: ReadonlySet<string> = new Set(['file', 'dir', 'target'])

/** The shell command that prints the names of the saved cluster contexts. */
const LIST_CONTEXTS_COMMAND = 'ternmq context list --names 2>/dev/null'

/** A shell `case` pattern that matches where a context name comes next: the command path plus the last word. */
const CONTEXT_NAME_PATTERN =
  "*' --context'|'context use use'|'context show show'|'context delete delete'|'context remove remove'"

function completionNodesOf(program: Command, verbs: readonly Verb[]): CompletionNode[] {
  const places: CompletionNode[] = []
  const visit = (command: Command, path: string): void => {
    const commands = command.commands.map((each) => [each.name(), each.description()] as const)
    const options = command.options.filter(({ long, hidden }) => long !== undefined && !hidden)
    places.push({
      path,
      commands:
        path === 'mqadmin' ? mqadminEntries(verbs).map(({ name, verb }) => [name, verb] as const) : commands,
      flags: options.map(({ long, description }) => [long ?? '', description] as const),
      values: options.flatMap((option) =>
        takesValue(option)
          ? [option.long, option.short].flatMap((flag) => (flag ? [[flag, valuesOf(option)] as const] : []))
          : [],
      ),
      takesPath: command.registeredArguments.some((each) => PATH_ARGUMENT_NAMES.has(each.name())),
    })
    for (const each of command.commands) visit(each, path === '' ? each.name() : `${path} ${each.name()}`)
  }
  visit(program, '')
  return places
}

function takesValue({ required, optional }: Option): boolean {
  return required || optional
}

/** The allowed values of a flag such as `--target <retry|origin>`. */
function valuesOf({ flags }: Option): readonly string[] {
  const form = /<(.*)>/.exec(flags)?.[1] ?? ''
  return form.includes('|') ? form.split('|') : []
}

function bashScript(places: readonly CompletionNode[]): string {
  const words = ({ commands, flags }: CompletionNode): string =>
    [...commands, ...flags].map(([word]) => word).join(' ')
  return `_ternmq() {
  local cur="\${COMP_WORDS[COMP_CWORD]}" at='' next='' i
  for ((i = 1; i < COMP_CWORD; i++)); do
    next="\${at:+$at }\${COMP_WORDS[i]}"
    case "$next" in
      ${commandPathPattern(places)}) at="$next" ;;
    esac
  done
  case "$at \${COMP_WORDS[COMP_CWORD-1]}" in
    ${CONTEXT_NAME_PATTERN}) COMPREPLY=()
      while read -r next; do [[ "$next" == "$cur"* ]] && COMPREPLY+=("$next"); done < <(${LIST_CONTEXTS_COMMAND})
      return 0 ;;
${valueCases(places, (values) => `COMPREPLY=(${values.length > 0 ? `$(compgen -W '${values.join(' ')}' -- "$cur")` : ''}); return`)}
  esac
  case "$at" in
    ${commandPathPattern(places.filter(({ takesPath }) => takesPath))}) [[ "$cur" == -* ]] || { COMPREPLY=(); return; } ;;
  esac
  next=''
  case "$at" in
${places.map((place) => `    '${place.path}') next='${words(place)}' ;;`).join('\n')}
  esac
  COMPREPLY=($(compgen -W "$next" -- "$cur"))
}
# without other completions, bash offers files
complete -o default -F _ternmq ternmq
`
}

function zshScript(places: readonly CompletionNode[]): string {
  const described = ({ commands, flags }: CompletionNode): string =>
    [...commands, ...flags].map(([word, about]) => quoted(`${word}:${about}`)).join(' ')
  return `#compdef ternmq
_ternmq() {
  local at='' next='' i
  local -a those
  for ((i = 2; i < CURRENT; i++)); do
    next="\${at:+$at }\${words[i]}"
    case "$next" in
      ${commandPathPattern(places)}) at="$next" ;;
    esac
  done
  case "$at \${words[CURRENT-1]}" in
    ${CONTEXT_NAME_PATTERN}) compadd -- \${(f)"$(${LIST_CONTEXTS_COMMAND})"}; return ;;
${valueCases(places, (values) => (values.length > 0 ? `compadd ${values.join(' ')}; return` : '_files; return'))}
  esac
  case "$at" in
    ${commandPathPattern(places.filter(({ takesPath }) => takesPath))}) [[ "\${words[CURRENT]}" == -* ]] || { _files; return; } ;;
  esac
  case "$at" in
${places.map((place) => `    '${place.path}') those=(${described(place)}) ;;`).join('\n')}
  esac
  _describe ternmq those
}
if [ "$funcstack[1]" = _ternmq ]; then _ternmq "$@"; else compdef _ternmq ternmq; fi
`
}

function fishScript(places: readonly CompletionNode[]): string {
  const lines = places.flatMap(({ path, commands, flags, values, takesPath }) => {
    const when = `complete -c ternmq -n 'test (__ternmq_at) = "${path}"'`
    const valuesOfFlag = new Map(values)
    return [
      ...(takesPath ? [`${when} -F`] : []),
      ...(/^context (use|show|delete|remove)$/.test(path) ? [`${when} -a '(${LIST_CONTEXTS_COMMAND})'`] : []),
      ...values.flatMap(([flag]) => (/^-\w$/.test(flag) ? [`${when} -s ${flag.slice(1)} -r -F`] : [])),
      ...commands.map(([word, about]) => `${when} -a ${word} -d ${quoted(about)}`),
      ...flags.map(([flag, about]) => {
        const given = flag === '--context' ? [`(${LIST_CONTEXTS_COMMAND})`] : valuesOfFlag.get(flag)
        const value = given ? ` -r${given.length > 0 ? ` -f -a '${given.join(' ')}'` : ' -F'}` : ''
        return `${when} -l ${flag.slice(2)}${value} -d ${quoted(about)}`
      }),
    ]
  })
  return `set -g __ternmq_commands ${places.map(({ path }) => `'${path}'`).join(' ')}
function __ternmq_at
  set -l at ''
  for word in (commandline -opc)[2..]
    set -l next (string trim -- "$at $word")
    contains -- "$next" $__ternmq_commands; and set at $next
  end
  echo $at
end
complete -c ternmq -f
${lines.join('\n')}
`
}

/** Returns a shell `case` pattern that matches the path of any command, such as `topic create`. */
function commandPathPattern(places: readonly CompletionNode[]): string {
  return places.flatMap(({ path }) => (path === '' ? [] : [`'${path}'`])).join('|')
}

function valueCases(places: readonly CompletionNode[], act: (values: readonly string[]) => string): string {
  return places
    .flatMap(({ path, values }) => values.map(([flag, words]) => `    '${path} ${flag}') ${act(words)} ;;`))
    .join('\n')
}

function quoted(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`
}
