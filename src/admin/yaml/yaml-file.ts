import {
  type Alias,
  type Document,
  type ErrorCode,
  isAlias,
  isNode,
  isScalar,
  type Node,
  parseDocument,
  visit,
} from 'yaml'
import { MqError } from '../../base/errors.ts'
import { placeIn, type WrittenFile, writtenText } from '../../base/written/text.ts'

/** Steps from the top of a file to a value: two for each table, one for each list. */
const DEPTH_MAX = 32

const USE_QUOTES = 'Put a value that begins with * & ! % @ or `, or contains ": " or " #", in quotes'

/** The messages of the parser can contain secrets. */
const SYNTAX_PROBLEMS: Readonly<Partial<Record<ErrorCode, string>>> = {
  BAD_ALIAS: `a * or & must be followed by a name. ${USE_QUOTES}`,
  TAB_AS_INDENT: 'the line is indented with a tab. Use spaces',
  BAD_SCALAR_START: `a value begins with a reserved character. ${USE_QUOTES}`,
  BAD_INDENT: 'the line is indented wrongly, or a bracket is not closed',
  BAD_DQ_ESCAPE: 'a backslash in double quotes must be written twice. Or use single quotes',
  MISSING_CHAR: 'a quote, bracket, comma, colon or space is missing',
  MULTILINE_IMPLICIT_KEY: 'a colon, or an ordinary space after it, is missing',
  BLOCK_AS_IMPLICIT_KEY: `the next line is indented wrongly, or the value has a colon. ${USE_QUOTES}`,
  MULTIPLE_DOCS: 'a second document begins. Remove the ---',
  RESOURCE_EXHAUSTION: 'lists and tables are nested too deeply',
}

/** A parsed file of YAML or JSON. All scalars are texts, so that a name 007 does not become 7. */
export class YamlFile {
  readonly document: Document
  readonly #file: WrittenFile
  readonly #text: string
  readonly #aliased = new Map<Alias, Node>()
  /** Aliases let a short file have very many values. */
  #readsLeft: number

  /** @throws MqError with the place of the first mistake */
  constructor(file: WrittenFile) {
    this.#file = file
    this.#text = writtenText(file)
    this.#readsLeft = 100_000 + 10 * this.#text.length
    // the parser's own search for repeated keys is quadratic
    this.document = parseDocument(this.#text, { schema: 'failsafe', prettyErrors: false, uniqueKeys: false })
    const [error] = this.document.errors
    if (error) {
      const commentAt = this.#text.search(/^[ \t]*\/[/*]/m)
      if (commentAt >= 0 && commentAt <= error.pos[1])
        throw this.error(commentAt, 'a comment must begin with #, not with // or /*')
      const problem = SYNTAX_PROBLEMS[error.code] ?? `check the indentation. ${USE_QUOTES}`
      throw this.error(error.pos[0], `this is not valid YAML: ${problem}`)
    }
    this.#findAliases()
  }

  /** `line:column` */
  placeOf(offset: number): string {
    return placeIn(this.#text, offset)
  }

  error(offset: number, problem: string): MqError {
    return new MqError(this.#file.kind, `${this.#file.path}:${this.placeOf(offset)}: ${problem}`)
  }

  /**
   * Returns a node, or what it stands for.
   * @throws MqError
   */
  resolve(node: unknown): Node | undefined {
    if (!isNode(node)) return undefined
    if (--this.#readsLeft < 0) throw this.error(offsetOf(node), 'aliases repeat too many values')
    return isAlias(node) ? this.#aliased.get(node) : node
  }

  #findAliases(): void {
    const anchors = new Map<string, Node>()
    const anchored: Node[] = []
    visit(this.document, {
      Node: (_, node, path) => {
        if (path.length > DEPTH_MAX) this.#refuse(node, 'lists and tables are nested too deeply')
        if (node.tag?.startsWith('!')) this.#refuse(node, `a ! is not a part of the value. ${USE_QUOTES}`)
        if (isAlias(node)) this.#alias(node, anchors.get(node.source), path)
        else if (node.anchor) {
          anchors.set(node.anchor, node)
          anchored.push(node)
        }
      },
    })
    const used = new Set(this.#aliased.values())
    const unused = anchored.find((node) => isScalar(node) && !used.has(node))
    if (unused) this.#refuse(unused, `a word after & is not a part of the value. ${USE_QUOTES}`)
  }

  #alias(node: Alias, target: Node | undefined, path: readonly unknown[]): void {
    if (!target || path.includes(target)) this.#refuse(node, `a * names an earlier value. ${USE_QUOTES}`)
    this.#aliased.set(node, target)
  }

  #refuse(node: Node, problem: string): never {
    throw this.error(offsetOf(node), problem)
  }
}

export function offsetOf(node: Node): number {
  return node.range?.[0] ?? 0
}
