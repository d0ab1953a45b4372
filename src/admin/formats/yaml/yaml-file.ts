import {
  type Alias,
  Composer,
  type CST,
  type Document,
  type ErrorCode,
  isAlias,
  isNode,
  isScalar,
  Lexer,
  type Node,
  Parser,
  visit,
} from 'yaml'
import { MqError } from '../../../base/errors.ts'
import { pushAll } from '../../../base/lists.ts'
import { decodeUserText, LineIndex, REPLACEMENT_CHAR, type UserFile } from '../../../base/written/text.ts'
import { readSimpleBlocks } from './simple-blocks.ts'

/** Maximum nesting depth of a file. Each mapping counts as two levels, and each list as one. */
const DEPTH_MAX = 32

const TOO_DEEP_TEXT = 'lists and tables are nested too deeply'

const USE_QUOTES_ADVICE = 'Put a value that begins with * & ! % @ or `, or contains ": " or " #", in quotes'

/** Replacement texts for YAML syntax errors, because the parser's own messages can quote secrets. */
const SYNTAX_PROBLEMS: Readonly<Partial<Record<ErrorCode, string>>> = {
  BAD_ALIAS: `a * or & must be followed by a name. ${USE_QUOTES_ADVICE}`,
  TAB_AS_INDENT: 'the line is indented with a tab. Use spaces',
  BAD_SCALAR_START: `a value begins with a reserved character. ${USE_QUOTES_ADVICE}`,
  BAD_INDENT: 'the line is indented wrongly, or a bracket is not closed',
  BAD_DQ_ESCAPE: 'a backslash in double quotes must be written twice. Or use single quotes',
  MISSING_CHAR: 'a quote, bracket, comma, colon or space is missing',
  MULTILINE_IMPLICIT_KEY: 'a colon, or an ordinary space after it, is missing',
  BLOCK_AS_IMPLICIT_KEY: `the next line is indented wrongly, or the value has a colon. ${USE_QUOTES_ADVICE}`,
}

/** A parsed file of YAML or JSON. All scalars are texts, so that a name 007 does not become 7. */
export class YamlFile {
  /** The root value of the file. */
  readonly contents: unknown
  #document: Document | undefined
  readonly #file: UserFile
  readonly #text: string
  #lineIndex: LineIndex | undefined
  readonly #aliasTargets = new Map<Alias, Node>()
  /** How many more values may be read. Limited because YAML aliases let a short file expand to very many values. */
  #readsLeft: number

  /** Parses the file. @throws MqError with the line and column of the first syntax error */
  constructor(file: UserFile) {
    this.#file = file
    this.#text = decodeUserText(file)
    this.#readsLeft = 100_000 + 10 * this.#text.length
    this.contents = readSimpleBlocks(this.#text) ?? this.#checkedContents()
  }

  /** Whether a value was decoded wrongly. A replacement character that the file writes as an escape is meant. */
  isDamaged(value: string): boolean {
    return value.includes(REPLACEMENT_CHAR) && this.#text.includes(REPLACEMENT_CHAR)
  }

  /** The parsed YAML document, including its comments. */
  get document(): Document {
    this.#document ??= this.#parseDocument()
    return this.#document
  }

  /**
   * Parses the file, checking its depth first: the YAML library recurses, and near the end of the stack V8 can end the
   * process instead of throwing.
   */
  #parseDocument(): Document {
    const parser = new Parser()
    const tokens: CST.Token[] = []
    for (const lexeme of new Lexer().lex(this.#text)) {
      pushAll(tokens, parser.next(lexeme))
      if (parser.stack.length > 2 * DEPTH_MAX) throw this.error(parser.offset, TOO_DEEP_TEXT)
    }
    // Turn off the YAML library's duplicate key check, which takes quadratic time.
    const composer = new Composer({ schema: 'failsafe', uniqueKeys: false })
    const [first, second] = composer.compose([...tokens, ...parser.end()], true, this.#text.length)
    if (second && first?.errors.length === 0)
      throw this.error(second.range[0], 'this is not valid YAML: a second document begins. Remove the ---')
    return first as Document
  }

  #checkedContents(): unknown {
    const [error] = this.document.errors
    if (error) {
      const commentAt = this.#text.search(/^[ \t]*\/[/*]/m)
      if (commentAt >= 0 && commentAt <= error.pos[1])
        throw this.error(commentAt, 'a comment must begin with #, not with // or /*')
      const problem = SYNTAX_PROBLEMS[error.code] ?? `check the indentation. ${USE_QUOTES_ADVICE}`
      throw this.error(error.pos[0], `this is not valid YAML: ${problem}`)
    }
    this.#findAliases()
    return this.document.contents
  }

  /** Formats an offset in the file as `line:column`. */
  placeOf(offset: number): string {
    this.#lineIndex ??= new LineIndex(this.#text)
    return this.#lineIndex.of(offset)
  }

  error(offset: number, problem: string): MqError {
    return new MqError(this.#file.kind, `${this.#file.path}:${this.placeOf(offset)}: ${problem}`)
  }

  /**
   * Returns a node, or the target of a YAML alias.
   * @throws MqError
   */
  resolve(node: unknown): Node | undefined {
    if (!isNode(node)) return undefined
    if (--this.#readsLeft < 0) throw this.error(offsetOf(node), 'aliases repeat too many values')
    return isAlias(node) ? this.#aliasTargets.get(node) : node
  }

  #findAliases(): void {
    const anchors = new Map<string, Node>()
    const anchored: Node[] = []
    visit(this.document, {
      Node: (_, node, path) => {
        if (path.length > DEPTH_MAX) this.#throwAt(node, TOO_DEEP_TEXT)
        if (node.tag?.startsWith('!'))
          this.#throwAt(node, `a ! is not a part of the value. ${USE_QUOTES_ADVICE}`)
        if (isAlias(node)) this.#recordAlias(node, anchors.get(node.source), path)
        else if (node.anchor) {
          anchors.set(node.anchor, node)
          anchored.push(node)
        }
      },
    })
    const used = new Set(this.#aliasTargets.values())
    const unused = anchored.find((node) => isScalar(node) && !used.has(node))
    if (unused) this.#throwAt(unused, `a word after & is not a part of the value. ${USE_QUOTES_ADVICE}`)
  }

  #recordAlias(node: Alias, target: Node | undefined, path: readonly unknown[]): void {
    if (!target || path.includes(target))
      this.#throwAt(node, `a * names an earlier value. ${USE_QUOTES_ADVICE}`)
    this.#aliasTargets.set(node, target)
  }

  #throwAt(node: Node, problem: string): never {
    throw this.error(offsetOf(node), problem)
  }
}

export function offsetOf(node: Node): number {
  return node.range?.[0] ?? 0
}
