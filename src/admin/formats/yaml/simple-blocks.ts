import { type Node, Pair, Scalar, YAMLMap, YAMLSeq } from 'yaml'

/** The regex for a simple YAML scalar: an unquoted word, or a double-quoted text without escapes. */
const TEXT = String.raw`(?:-?[\w+/](?:[\w.+/*|%@=-]|:(?=[\w*%]))*|"[ !#-\[\]-~]*")`

/** Matches a YAML line: indent, key or dash, spaces, value. A comment may follow, or stand alone. */
const LINE = new RegExp(
  String.raw`^( *)(?:(${TEXT}:|-)(?:( +)(${TEXT}|\{\}|\[\]))?)?(?:(?<=^| ) *#.*| +#.*| *)$`,
)

/** Longer lines are left to the full YAML parser, because YAML limits the length of keys and lines. */
const LINE_LENGTH_MAX = 1000
const NESTING_DEPTH_MAX = 8

/** A YAML mapping or list whose lines are being parsed. */
interface Block {
  readonly node: YAMLMap | YAMLSeq
  readonly indent: number
}

/**
 * A fast parser for the simple YAML that `ternmq export` writes: one key or list item per line. The result is the same
 * as from the YAML library, which needs many times the time and memory.
 * @returns undefined for any other text, also for invalid YAML
 */
export function readSimpleBlocks(text: string): Node | undefined {
  const blocks: Block[] = []
  /** The previous line's key, if its value is a nested block that the next lines fill. */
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

/** Adds an item if it fits its parent: a mapping takes only key-value pairs, and a list only values. */
function tryToAdd(parent: Block['node'] | undefined, item: Pair | Node | undefined): boolean {
  if (!parent || !item || parent instanceof YAMLMap !== item instanceof Pair) return false
  const items: unknown[] = parent.items
  items.push(item)
  return true
}

/** Opens or closes blocks for a line's indent. Returns the block that the line belongs to, if the indent fits. */
function blockFor(
  blocks: Block[],
  open: Pair | undefined,
  { at, indent, isItem }: { readonly at: number; readonly indent: number; readonly isItem: boolean },
): Block['node'] | undefined {
  if (open || blocks.length === 0) {
    if (indent <= (blocks.at(-1)?.indent ?? -1) || blocks.length === NESTING_DEPTH_MAX) return undefined
    const node = withPosition(isItem ? new YAMLSeq() : new YAMLMap(), at)
    if (open) open.value = node
    blocks.push({ node, indent })
  }
  while (indent < (blocks.at(-1)?.indent ?? 0)) blocks.pop()
  const block = blocks.at(-1)
  return block?.indent === indent ? block.node : undefined
}

function nodeOf(text: string | undefined, at: number): Node | undefined {
  if (text === undefined) return undefined
  if (text === '{}') return withPosition(new YAMLMap(), at)
  if (text === '[]') return withPosition(new YAMLSeq(), at)
  const isQuoted = text.startsWith('"')
  const scalar = new Scalar(isQuoted ? text.slice(1, -1) : text)
  scalar.type = isQuoted ? 'QUOTE_DOUBLE' : 'PLAIN'
  return withPosition(scalar, at)
}

/** Sets a node's source position. Only its start is needed for error messages. */
function withPosition<Placed extends Node>(node: Placed, at: number): Placed {
  node.range = [at, at, at]
  return node
}
