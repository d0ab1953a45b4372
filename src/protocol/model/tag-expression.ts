import { MqError } from '../../base/errors.ts'
import { javaHashCode } from '../bytes/java-hash.ts'

/** A filter by tags: `*` for all messages, or tags separated by `||`. */
export interface TagExpression {
  /** The original expression, `*` if there is none. Used in heartbeats and connection lists. */
  readonly subString: string
  /** The accepted tags. Empty if all messages are accepted. */
  readonly tags: ReadonlySet<string>
  /** Java hash codes of the tags. */
  readonly codes: ReadonlySet<number>
}

/** The expression that accepts all messages. */
export const SUBSCRIBE_ALL = '*'

/**
 * Parses a tag expression like RocketMQ's FilterAPI. `*` next to other tags is an ordinary tag, and
 * tags may contain spaces.
 * @throws MqError subscriptionParseFailed if there is no tag between the separators
 */
export function parseTagExpression(expression: string | null | undefined): TagExpression {
  const tags = new Set<string>()
  const codes = tagCodesOf(expression, tags)
  return { subString: expression || SUBSCRIBE_ALL, tags, codes }
}

/**
 * Returns the Java hash codes of a tag expression's tags, which are all that a broker needs to filter.
 * @param tags receives the tags
 * @throws as `parseTagExpression`
 */
export function tagCodesOf(expression: string | null | undefined, tags?: Set<string>): Set<number> {
  const codes = new Set<number>()
  if (!expression || expression === SUBSCRIBE_ALL) return codes
  for (const part of expression.split('||')) {
    const tag = trimmed(part)
    if (tag === '') continue
    tags?.add(tag)
    codes.add(javaHashCode(tag))
  }
  if (codes.size > 0) return codes
  throw new MqError(
    'subscriptionParseFailed',
    `the tag expression ${JSON.stringify(expression)} contains no tag`,
  )
}

/**
 * Checks the tag hash, which is all that a consume queue entry contains. Different tags can have
 * the same hash (`AaAa` and `BBBB`), so check `matchesTag` too once the message is available.
 */
export function matchesTagCode(expression: TagExpression, tagsCode: number): boolean {
  return expression.codes.size === 0 || expression.codes.has(tagsCode | 0)
}

/** Whether a message with this tag is accepted. Undefined means a message without a tag. */
export function matchesTag(expression: TagExpression, tag: string | undefined): boolean {
  return expression.tags.size === 0 || (tag !== undefined && expression.tags.has(tag))
}

/**
 * Java's `trim`. It removes characters up to U+0020, but not the other Unicode white space that
 * JavaScript's `trim` removes.
 */
function trimmed(text: string): string {
  let at = 0
  let end = text.length
  while (at < end && text.charCodeAt(at) <= 0x20) at++
  while (end > at && text.charCodeAt(end - 1) <= 0x20) end--
  return text.slice(at, end)
}
