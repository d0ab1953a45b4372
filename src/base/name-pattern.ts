import { MqError, messageOf } from './errors.ts'
import { firstIndex } from './first-index.ts'
import { timedSearch } from './host/real/timed-search.ts'

const SOURCE_LENGTH_MAX = 8192
const NAME_LENGTH_MAX = 255

/** A search that cannot take more steps runs without a time limit, which would cost more than most searches. */
const UNTIMED_STEPS_MAX = 10_000_000

/** The later attempts are for a machine that has paused the process. */
const TIMEOUTS_MS = [10, 40, 150]

/** An escape, a character class, the start of a special group, a repeated group, or one character. */
const TOKENS = /\\.|\[(?:\\.|[^\\\]])*\]|\(\?|\)[*+{]|./gs

/** Tokens that JavaScript accepts, but with another meaning than in PCRE. */
const FOREIGN = /^\\[aAeEgGhHKNpPQRVXzZ]|^\[\^?\]|^\[.*\[:\w+:\]/

/** A user's regular expression, whose search takes a bounded time. */
export class NamePattern {
  readonly source: string
  readonly #expression: RegExp
  readonly #timedFromLength: number
  #isTooSlow = false

  /** @throws MqError invalidParameter */
  constructor(source: string) {
    const body = source.replace(/^\(\?i\)/, '')
    this.source = source
    try {
      if (source.length > SOURCE_LENGTH_MAX)
        throw new RangeError(`longer than ${SOURCE_LENGTH_MAX} characters`)
      this.#expression = new RegExp(body, body === source ? '' : 'i')
      const tokens: string[] = body.match(TOKENS) ?? []
      const foreign = tokens.find((token) => FOREIGN.test(token))
      if (foreign) throw new SyntaxError(`${foreign} is not supported; use JavaScript's syntax`)
      const isTimed = (length: number): boolean => stepsMaxOf(tokens, length) > UNTIMED_STEPS_MAX
      this.#timedFromLength = firstIndex(0, NAME_LENGTH_MAX + 1, isTimed)
      // V8 compiles at the first search, which can fail too
      this.test('')
    } catch (cause) {
      throw new MqError(
        'invalidParameter',
        `invalid pattern '${source.slice(0, 100)}': ${messageOf(cause)}`,
        { cause },
      )
    }
  }

  /** Whether a search has exceeded the time limit. From then on, no name matches that would need the limit. */
  get isTooSlow(): boolean {
    return this.#isTooSlow
  }

  /** Searches anywhere in the name. */
  test(name: string): boolean {
    if (name.length < this.#timedFromLength) return this.#expression.test(name)
    if (this.#isTooSlow) return false
    for (const timeoutMs of TIMEOUTS_MS) {
      const isFound = timedSearch(this.#expression, name, timeoutMs)
      if (isFound !== undefined) return isFound
    }
    this.#isTooSlow = true
    return false
  }
}

/** An upper bound for a backtracking search: its starts, times its paths, times the steps of a path. */
function stepsMaxOf(tokens: readonly string[], length: number): number {
  // repeated groups and back references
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
