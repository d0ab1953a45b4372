/** Property of a dead letter with its `DeadLetterCause`. */
export const DLQ_CAUSE = 'TERN_DLQ_CAUSE'

/** Property of a dead letter with the text that its consumer gave. */
export const DLQ_REASON = 'TERN_DLQ_REASON'

/** Property with which a consumer that dead-letters a message itself gives the cause. The broker does not store it. */
export const GIVEN_CAUSE = 'TERN_GIVEN_CAUSE'

const CONSUMER_CAUSES = ['exhausted', 'rejected', 'ordered'] as const
export const CAUSES = [...CONSUMER_CAUSES, 'unacknowledged', 'tooLarge', 'denied'] as const

/** Why a consumer gives up a message. The broker cannot infer it, as the request is the same in all cases. */
export type ConsumerCause = (typeof CONSUMER_CAUSES)[number]

/** Why the broker has made a message a dead letter. */
export type DeadLetterCause = (typeof CAUSES)[number]

const REASON_BYTES_MAX = 512

/** Parses a cause that a consumer may give. Undefined for other texts, including the broker's own causes. */
export function consumerCauseOf(text: string | undefined): ConsumerCause | undefined {
  return CONSUMER_CAUSES.find((each) => each === text)
}

/** Reduces a dead letter's reason to one line of at most 512 bytes. Undefined if nothing visible is left. */
export function cleanReason(text = ''): string | undefined {
  const line = text
    .slice(0, 2 * REASON_BYTES_MAX)
    .replace(/[\p{Cc}\p{Cs}\p{Zl}\p{Zp}\p{Bidi_Control}]+/gu, ' ')
    .trim()
  const { read } = new TextEncoder().encodeInto(line, new Uint8Array(REASON_BYTES_MAX))
  return line.slice(0, read) || undefined
}

/** Returns the properties that explain a dead letter. */
export function reasonProperties(cause: DeadLetterCause, text?: string): [string, string][] {
  const pairs: [string, string][] = [[DLQ_CAUSE, cause]]
  const reason = cleanReason(text)
  if (reason !== undefined) pairs.push([DLQ_REASON, reason])
  return pairs
}

/** Reads why a message is a dead letter. RocketMQ and releases before 0.12.0 store no cause. */
export function reasonOf(properties: ReadonlyMap<string, string>): {
  cause: DeadLetterCause | 'unknown'
  reason: string | undefined
} {
  const cause = CAUSES.find((each) => each === properties.get(DLQ_CAUSE)) ?? 'unknown'
  return { cause, reason: cleanReason(properties.get(DLQ_REASON)) }
}
