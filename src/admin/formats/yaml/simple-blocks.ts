import { type Node, Pair, Scalar, YAMLMap, YAMLSeq } from 'yaml'

/** A word without quotes, or a text in double quotes without escapes. */
const TEXT = String.raw`(?:-?[\w+/](?:[\w.+/*|%@=-]|:(?=[\w*%]))*|"[ !#-\[\]-~]*")`

/** Indent; key or dash; spaces; value. A comment may follow, or be alone. */
const LINE = new RegExp(
  String.raw`^( *)(?:(${TEXT}:|-)(?:( +)(${TEXT}|\{\}|\[\]))?)?(?:(?<=^| ) *#.*| +#.*| *)$`,
)

/** Keys and lines of YAML have limits. */
const LINE_LENGTH_MAX = 1000
const LEVELS_MAX = 8

/** A table or list whose lines are being read. */
interface Block {
  readonly node: YAMLMap | YAMLSeq
  readonly indent: number
}

/**
 * Reads YAML of the simple form that `ternmq export` writes: one key or list item in each line. The result
 * is that of the library, which needs many times the time and memory.
 * @returns undefined for any other text, also if it has a mistake
 */
export function readSimpleBlocks(text: string): Node | undefined {
  const blocks: Block[] = []
  /** The key of the previous line, if its value is a block. */
  let open: Pair | undefined
  let nextAt = 0
  for (const line of text.split('\n')) {
    const match = line.length <= LINE_LENGTH_MAX && LINE.exec(line)
    if (!match) return undefined
    const [, { length: indent } = '', head, gap = '', value] = match
    const at = nextAt + indent
    nextAt += line.length + 1
    if (head === undefined) continue
    const parent = blockFor(blocks, open, { indent, at, isItem: head === '-' })
    const node = nodeOf(value, at + head.length + gap.length)
    const pair = head === '-' ? undefined : new Pair(nodeOf(head.slice(0, -1), at), node)
    if (!tryToAdd(parent, pair ?? node)) return undefined
    open = node ? undefined : pair
  }
  return open ? undefined : blocks[0]?.node
}

/** A table takes only keys, and a list only values. */
function tryToAdd(parent: Block['node'] | undefined, item: Pair | Node | undefined): boolean {
  if (!parent || !item || parent instanceof YAMLMap !== item instanceof Pair) return false
  const items: unknown[] = parent.items
  items.push(item)
  return true
}

/** Begins or ends blocks for a line. Returns the one that has the line, if its indent fits. */
function blockFor(
  blocks: Block[],
  open: Pair | undefined,
  { at, indent, isItem }: { readonly at: number; readonly indent: number; readonly isItem: boolean },
): Block['node'] | undefined {
  if (open || blocks.length === 0) {
    if (indent <= (blocks.at(-1)?.indent ?? -1) || blocks.length === LEVELS_MAX) return undefined
    const node = placed(isItem ? new YAMLSeq() : new YAMLMap(), at)
    if (open) open.value = node
    blocks.push({ node, indent })
  }
  while (indent < (blocks.at(-1)?.indent ?? 0)) blocks.pop()
  const block = blocks.at(-1)
  return block?.indent === indent ? block.node : undefined
}

function nodeOf(text: string | undefined, at: number): Node | undefined {
  if (text === undefined) return undefined
  if (text === '{}') return placed(new YAMLMap(), at)
  if (text === '[]') return placed(new YAMLSeq(), at)
  const isQuoted = text.startsWith('"')
  const scalar = new Scalar(isQuoted ? text.slice(1, -1) : text)
  scalar.type = isQuoted ? 'QUOTE_DOUBLE' : 'PLAIN'
  return placed(scalar, at)
}

/** Errors name only the place where a value begins. */
function placed<Placed extends Node>(node: Placed, at: number): Placed {
  node.range = [at, at, at]
  return node
}
