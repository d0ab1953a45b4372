import { MqError, messageOf } from '../../errors.ts'
import { installed } from './installed-package.ts'

/** Compilation takes one step, and its time grows with this size. */
const EXPANDED_LENGTH_MAX = 50_000

/** RE2 refuses nested repetitions beyond this product. */
const REPEATS_MAX = 1000

interface Re2Package {
  readonly RE2JS: { compile(pattern: string): { testExact(text: string): boolean } }
}

/**
 * Compiles a regular expression in RE2's syntax, which matches in linear time. So it may come from a client.
 * @returns a test of whole texts
 * @throws MqError invalidParameter; notSupported without the package re2js
 */
export function linearPattern(pattern: string): (text: string) => boolean {
  if (expandedLengthOf(pattern) > EXPANDED_LENGTH_MAX)
    throw new MqError(
      'invalidParameter',
      `with its repetitions, it may exceed ${EXPANDED_LENGTH_MAX} characters`,
    )
  const re2 = installed('re2js') as Re2Package | undefined
  if (!re2) throw new MqError('notSupported', 'regular expressions require the package re2js')
  try {
    const compiled = re2.RE2JS.compile(pattern)
    return (text) => compiled.testExact(text)
  } catch (cause) {
    throw new MqError('invalidParameter', messageOf(cause), { cause })
  }
}

/** An upper bound that needs no parser: a repeated group counts as the whole pattern. An empty `\Q\E` can follow one. */
function expandedLengthOf(pattern: string): number {
  let [length, factor] = [pattern.length, 1]
  for (const [, groupEnd, min, max] of pattern.matchAll(/(\)|\\E)?\{(\d+)(?:,(\d*))?\}/g)) {
    const count = Math.max(Number(max || min), 1)
    if (groupEnd) factor *= count
    else length += count
  }
  return length * Math.min(factor, REPEATS_MAX)
}
