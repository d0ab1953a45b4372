import { MqError, messageOf } from './errors.ts'
import { firstIndex } from './first-index.ts'
import { linearSearch } from './host/real/linear-pattern.ts'
import { timedSearch } from './host/real/timed-search.ts'

const SOURCE_LENGTH_MAX = 8192
const NAME_LENGTH_MAX = 255

/** A regex search of at most this many worst-case steps runs in V8 without a timeout, which is cheapest. */
const UNTIMED_STEPS_MAX = 10_000_000

/** Timeouts of successive search attempts. The retries cover a process that the machine has paused. */
const TIMEOUTS_MS = [10, 40, 150]

/** An escape, a character class, the start of a special group, a repeated group, or one character. */
const TOKENS = /\\.|\[(?:\\.|[^\\\]])*\]|\(\?|\)[*+{]|./gs

/** Tokens that JavaScript accepts, but with another meaning than in PCRE. */
const UNLIKE_PCRE = /^\\[aAeEgGhHKNpPQRVXzZ]|^\[\^?\]|^\[.*\[:\w+:\]/

/** Syntax that RE2 accepts with another meaning. */
const SYNTAX_UNLIKE_RE2 = /\\[\dcCpPQu]|\\x\{|\[:|[{,]0\d|\(\?[^:<]/

/** Characters that RE2 matches differently from JavaScript: with `.`, with `\s`, or as half a surrogate pair. */
const UNLIKE_RE2 = /[^\S \t\n\f]|[\ud800-\udfff]/
/** Characters that rule out RE2 for a case-insensitive search: it folds non-ASCII letters differently. */
const FOLDED_UNLIKE_RE2 = /[^ -~]/

/** A user's regular expression, whose search takes a bounded time. */
export class NamePattern {
  readonly source: string
  readonly #expression: RegExp
  readonly #timedFromLength: number
  readonly #unlikeRe2: RegExp
  /** The linear-time RE2 matcher, compiled on first need. Null if re2js cannot be used. */
  #linear: ((name: string) => boolean) | null | undefined

  /** @throws MqError invalidParameter */
  constructor(source: string) {
    const body = source.replace(/^\(\?i\)/, '')
    this.source = source
    this.#unlikeRe2 = body === source ? UNLIKE_RE2 : FOLDED_UNLIKE_RE2
    try {
      if (source.length > SOURCE_LENGTH_MAX)
        throw new RangeError(`longer than ${SOURCE_LENGTH_MAX} characters`)
      this.#expression = new RegExp(body, body === source ? '' : 'i')
      const tokens: string[] = body.match(TOKENS) ?? []
      const foreign = tokens.find((token) => UNLIKE_PCRE.test(token))
      if (foreign) throw new SyntaxError(`${foreign} is not supported; use JavaScript's syntax`)
      const isTimed = (length: number): boolean => stepsMaxOf(tokens, length) > UNTIMED_STEPS_MAX
      this.#timedFromLength = firstIndex(0, NAME_LENGTH_MAX + 1, isTimed)
      // Search once now, because V8 compiles the expression only at the first search, which can fail too.
      this.search('')
    } catch (cause) {
      throw new MqError(
        'invalidParameter',
        `invalid pattern '${source.slice(0, 100)}': ${messageOf(cause)}`,
        { cause },
      )
    }
  }

  /**
   * Searches anywhere in the name.
   * @returns undefined if the search has exceeded its time limit
   */
  search(name: string): boolean | undefined {
    if (name.length < this.#timedFromLength) return this.#expression.test(name)
    if (this.#linear === undefined) this.#linear = this.#compileLinear() ?? null
    if (this.#linear && !this.#unlikeRe2.test(name)) return this.#linear(name)
    for (const timeoutMs of TIMEOUTS_MS) {
      const isFound = timedSearch(this.#expression, name, timeoutMs)
      if (isFound !== undefined) return isFound
    }
    return undefined
  }

  #compileLinear(): ((name: string) => boolean) | undefined {
    const body = this.#expression.source
    return SYNTAX_UNLIKE_RE2.test(body) || this.#unlikeRe2.test(this.source)
      ? undefined
      : linearSearch(this.source)
  }
}

/** Upper bound of a backtracking search's steps: start positions times paths times steps per path. */
function stepsMaxOf(tokens: readonly string[], length: number): number {
  // Repeated groups and back references can backtrack without a useful bound on their steps.
  if (tokens.some((token) => /^(\).|\\[1-9k])/.test(token))) return Number.POSITIVE_INFINITY
  const whole = { earlierPaths: 0, paths: 1 }
  const outer: (typeof whole)[] = []
  let group = whole
  for (const token of tokens) {
    if (token.startsWith('(')) {
      outer.push(group)
      group = { earlierPaths: 0, paths: 1 }
    } else if (token === ')') {
      const inner = group
      group = outer.pop() ?? whole
      group.paths *= inner.earlierPaths + inner.paths
    } else if (token === '|') {
      group.earlierPaths += group.paths
      group.paths = 1
    } else if (token === '?') group.paths *= 2
    else if ('*+{'.includes(token)) group.paths *= length + 1
  }
  const starts = tokens[0] === '^' && whole.earlierPaths === 0 ? 1 : length + 1
  return starts * (whole.earlierPaths + whole.paths) * tokens.length
}
