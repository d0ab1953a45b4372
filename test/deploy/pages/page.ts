// Reads the blocks of a page of the manual, and the comments that say how to run them (test/README.md).
import type { CloneState } from '../clone.ts'

/** The commands of a `sh` block or of `given`. */
export interface Commands {
  readonly kind: 'commands'
  readonly text: string
  /** Texts that the output must contain. */
  readonly prints: readonly string[]
  /** Texts that the latest background block must print afterwards. */
  readonly backgroundPrints: readonly string[]
  /** Shell words for the answer to each prompt. */
  readonly types: string | undefined
  readonly mode: 'succeeds' | (typeof MODES)[number]
}

type Action =
  | Commands
  | { readonly kind: 'file'; readonly path: string; readonly text: string }
  | { readonly kind: 'skip'; readonly reason: string }
  | { readonly kind: 'check'; readonly name: string }
  | { readonly kind: 'ctrl-c' }

export type Step = Action & { readonly line: number; readonly machines: readonly string[] }

export interface MachineSpec {
  readonly name: string
  readonly address: string
}

export interface Page {
  readonly clone: CloneState | undefined
  readonly machines: readonly MachineSpec[]
  readonly steps: readonly Step[]
}

const MODES = ['background', 'repeat', 'fails'] as const
const CLONES: Readonly<Record<string, CloneState>> = { clone: 'fresh', 'installed-clone': 'installed' }
const BEFORE_STEPS = ['machine', ...Object.keys(CLONES)]
const WITH_VALUE = ['machine', 'on', 'prints', 'background-prints', 'types', 'file', 'skip', 'given', 'check']
const WITHOUT_VALUE = [...MODES, 'ctrl-c', ...Object.keys(CLONES)]

const DEFAULT_MACHINE: MachineSpec = { name: 'laptop', address: '192.168.1.2' }

/** A comment, or a fenced block, which can be indented in a list. */
const PARTS = /<!--\s*run\b(.*?)-->|^( *)(`{3,}|~{3,}) *(\w*)[^\n]*\n(.*?)^ *\3 *$/gms

interface Comment {
  readonly word: string
  readonly value: string
}

/** @throws Error with the line of a comment or block that would otherwise be ignored */
export function readPage(text: string): Page {
  const machines: MachineSpec[] = []
  const steps: Step[] = []
  let clone: CloneState | undefined
  let pending: Comment[] = []
  let [line, end] = [0, 0]
  const add = (action: Action): void => {
    const all = machines.length > 0 ? machines : [DEFAULT_MACHINE]
    const names = take(pending, 'on').flatMap((value) => value.split(/ +/))
    const unknown = names.find((name) => !all.some((each) => each.name === name))
    if (unknown) throw new Error(`there is no machine ${unknown}`)
    if (pending[0]) throw new Error(`${pending[0].word} has no effect here`)
    steps.push({ ...action, line, machines: names.length > 0 ? names : [all[0]?.name ?? ''] })
  }
  const addComment = ({ value, word }: Comment): void => {
    if (BEFORE_STEPS.includes(word) && steps.length > 0)
      throw new Error(`${word} must be before the first step`)
    if (word === 'machine') machines.push(machineOf(value))
    else if (word in CLONES) clone = CLONES[word]
    else if (word === 'given') add(commandsOf(`${value}\n`, pending))
    else if (word === 'check') add({ kind: word, name: value })
    else if (word === 'ctrl-c') add({ kind: word })
    else pending = [...pending, { value, word }]
  }
  const assertUsed = (): void => {
    if (pending[0]) throw new Error(`${pending[0].word} must be directly before a block`)
  }
  try {
    for (const { 0: whole, 1: comment, 2: indent, 4: language = '', 5: body = '', index } of text.matchAll(
      PARTS,
    )) {
      if (text.slice(end, index).trim() !== '') assertUsed()
      line = text.slice(0, index).split('\n').length
      end = index + whole.length
      if (comment !== undefined) addComment(commentOf(comment))
      else {
        const action = actionOf(language, body.replace(new RegExp(`^${indent}`, 'gm'), ''), pending)
        if (action) add(action)
      }
    }
    assertUsed()
  } catch (cause) {
    throw new Error(`line ${line}: ${cause instanceof Error ? cause.message : cause}`, { cause })
  }
  return { clone, machines: machines.length > 0 ? machines : [DEFAULT_MACHINE], steps }
}

function commentOf(text: string): Comment {
  const [, word = '', value = ''] = /^: (\S+) *(.*)$/.exec(text.trim()) ?? []
  if ((value === '' ? WITHOUT_VALUE : WITH_VALUE).includes(word)) return { word, value }
  throw new Error(
    `write "run:" and one of ${WITHOUT_VALUE.join(', ')}, or with a value one of ${WITH_VALUE.join(', ')}`,
  )
}

function machineOf(text: string): MachineSpec {
  const [, name, address] = /^(\S+) ([\d.]+)$/.exec(text) ?? []
  if (!name || !address) throw new Error('a machine needs a name and an IPv4 address')
  return { name, address }
}

/** Undefined for a block that only shows something, such as output or a diagram. */
function actionOf(language: string, text: string, pending: Comment[]): Action | undefined {
  const [reason] = take(pending, 'skip')
  if (reason) return { kind: 'skip', reason }
  const [path] = take(pending, 'file')
  if (path) return { kind: 'file', path, text }
  if (language === 'sh') return commandsOf(text, pending)
  if (/^(bash|zsh|shell|console)$/.test(language)) throw new Error(`mark commands with sh, not ${language}`)
  if (pending[0]) throw new Error(`${pending[0].word} needs a block that is marked with sh or file`)
  return undefined
}

function commandsOf(text: string, pending: Comment[]): Commands {
  const mode = MODES.find((word) => take(pending, word).length > 0) ?? 'succeeds'
  const prints = take(pending, 'prints')
  if (mode === 'fails' && prints.length === 0) throw new Error('fails needs prints, with the error')
  const [types] = take(pending, 'types')
  return { kind: 'commands', text, mode, prints, types, backgroundPrints: take(pending, 'background-prints') }
}

/** Removes the comments with a word from the list, and returns their values. */
function take(pending: Comment[], word: string): string[] {
  const taken = pending.filter((each) => each.word === word)
  for (const each of taken) pending.splice(pending.indexOf(each), 1)
  return taken.map(({ value }) => value)
}
