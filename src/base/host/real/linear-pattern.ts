import { MqError, messageOf } from '../../errors.ts'
import { loadOptionalPackage } from './installed-package.ts'

/** Limit of a pattern's cost, which bounds how long compiling and matching block. A plain character costs 1. */
const COST_MAX = 10_000
const REPEAT_COST = 8
/** Cost of a Unicode item. It is high: such classes are large, and case folding walks a whole range. */
const UNICODE_COST = 1000

interface Compiled {
  testExact(text: string): boolean
  matcher(text: string): { find(): boolean }
}

interface Re2Package {
  readonly RE2JS: { compile(pattern: string): Compiled }
}

/**
 * Compiles a regular expression in RE2's syntax, which matches in linear time. So it may come from a client.
 * @returns a test of whole texts
 * @throws MqError invalidParameter; notSupported without the package re2js
 */
export function compileLinearPattern(pattern: string): (text: string) => boolean {
  const compiled = compile(pattern)
  return (text) => compiled.testExact(text)
}

/** Like `compileLinearPattern`, but searches anywhere in a text. Undefined if that function would throw. */
export function linearSearch(pattern: string): ((text: string) => boolean) | undefined {
  try {
    const compiled = compile(pattern)
    // Avoid re2js's `test`, which would cache up to 8 MiB of states for each pattern.
    return (text) => compiled.matcher(text).find()
  } catch (error) {
    if (error instanceof MqError) return undefined
    throw error
  }
}

function compile(pattern: string): Compiled {
  if (costOf(pattern) > COST_MAX)
    throw new MqError('invalidParameter', 'it is too long, or has too many repetitions or Unicode classes')
  const re2 = loadOptionalPackage('re2js') as Re2Package | undefined
  if (!re2) throw new MqError('notSupported', 'regular expressions require the package re2js')
  try {
    return re2.RE2JS.compile(pattern)
  } catch (cause) {
    throw new MqError('invalidParameter', messageOf(cause), { cause })
  }
}

/** Upper bound of a pattern's cost, without parsing: a repeated group (or `\Q\E`) counts as the whole pattern. */
function costOf(pattern: string): number {
  const unicodeCount = pattern.match(/\\[pP]|\\x\{|[^ -~]/g)?.length ?? 0
  const repeatCount = pattern.match(/[?*+]/g)?.length ?? 0
  let [cost, factor] = [pattern.length + unicodeCount * UNICODE_COST + repeatCount * REPEAT_COST, 1]
  for (const [, groupEnd, min, max] of pattern.matchAll(/(\)|\\E)?\{(\d+)(?:,(\d*))?\}/g)) {
    const count = Math.max(Number(max || min), 1)
    if (groupEnd) factor *= count
    else cost += count * REPEAT_COST
  }
  return cost * factor
}
