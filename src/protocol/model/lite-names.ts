import { MqError } from '../../base/errors.ts'

/** Names the lite topic of a message. It is not in `PropertyName`, because programs set it as a property of their own. */
export const LITE_TOPIC_PROPERTY = '__LITE_TOPIC'

/** The default of `maxLiteTopicSize` in RocketMQ's proxy. */
export const LITE_TOPIC_LENGTH_MAX = 64
const LMQ_LENGTH_MAX = 255

/** Begins the name of a light message queue (LMQ). That of a lite topic is `%LMQ%$parent$name`. */
export const LMQ_PREFIX = '%LMQ%'
const LITE_PREFIX = `${LMQ_PREFIX}$`

export function lightNameOf(parent: string, liteTopic: string): string {
  return `${LITE_PREFIX}${parent}$${liteTopic}`
}

/** Splits the LMQ name of a lite topic into parent and name. Undefined for other names. */
export function parseLightName(name: string): { parent: string; liteTopic: string } | undefined {
  const at = name.startsWith(LITE_PREFIX) ? name.indexOf('$', LITE_PREFIX.length) : -1
  return at < 0 ? undefined : { parent: name.slice(LITE_PREFIX.length, at), liteTopic: name.slice(at + 1) }
}

export function isLiteTopicName(name: string): boolean {
  return name.length <= LITE_TOPIC_LENGTH_MAX && /^[\w-]+$/.test(name)
}

/** Whether a name is a valid plain LMQ. False for a lite topic, which only its parent's producers may write. */
export function isLmqName(name: string): boolean {
  return name.startsWith(LMQ_PREFIX) && !name.startsWith(LITE_PREFIX) && name.length <= LMQ_LENGTH_MAX
}

/** An invalid lite topic name or exceeded quota, for which RocketMQ's protocols have their own error codes. */
export class LiteError extends MqError {
  readonly reason: 'name' | 'quota'

  constructor(reason: LiteError['reason'], message: string) {
    super(reason === 'name' ? 'messageIllegal' : 'invalidParameter', message)
    this.reason = reason
  }
}

/** @throws LiteError */
export function checkLiteTopic(name: string): void {
  if (!isLiteTopicName(name))
    throw new LiteError(
      'name',
      `a lite topic must have 1 to ${LITE_TOPIC_LENGTH_MAX} letters, digits, _ or -, got ${JSON.stringify(name.slice(0, 80))}`,
    )
}

/** Validates an LMQ name in INNER_MULTI_DISPATCH. Like RocketMQ, skips unprefixed names. @throws LiteError */
export function checkLmq(name: string): void {
  if (name.startsWith(LMQ_PREFIX) && !isLmqName(name))
    throw new LiteError(
      'name',
      `an LMQ must have at most ${LMQ_LENGTH_MAX} characters, and not begin with ${LITE_PREFIX}, got ${JSON.stringify(name.slice(0, 80))}`,
    )
}
