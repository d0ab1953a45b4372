import { MqError } from '../../base/errors.ts'
import { javaInteger } from '../bytes/java-integer.ts'

interface AttributeRule {
  /** Whether the attribute of an existing topic may be changed or removed. */
  readonly isChangeable: boolean
  /** @returns what is wrong with a value; undefined if it is valid */
  readonly faultOf: (value: string) => string | undefined
}

/** Rules by the names of attributes. */
export type AttributeRules = Readonly<Record<string, AttributeRule>>

/** Attributes of topics (RocketMQ's TopicAttributes), without those that this broker does not support. */
export const topicAttributeRules: AttributeRules = {
  'queue.type': { isChangeable: false, faultOf: enumValidator(['SimpleCQ', 'BatchCQ'], []) },
  'cleanup.policy': { isChangeable: false, faultOf: enumValidator(['DELETE'], ['COMPACTION']) },
  'message.type': {
    isChangeable: true,
    faultOf: enumValidator(
      ['UNSPECIFIED', 'NORMAL', 'FIFO', 'DELAY', 'TRANSACTION', 'PRIORITY', 'LITE', 'MIXED'],
      [],
    ),
  },
  'reserve.time': changeableRule(integerValidator(-1)),
  'lite.topic.expiration': changeableRule(integerValidator(-1, 43_200)),
}

/** Attributes of consumer groups (RocketMQ's SubscriptionGroupAttributes). */
export const groupAttributeRules: AttributeRules = {
  'priority.factor': changeableRule(integerValidator(0, 100)),
  'lite.bind.topic': changeableRule(validateText),
  'lite.sub.model': changeableRule(enumValidator(['Shared', 'Exclusive'], [])),
  'lite.sub.reset.offset.exclusive': changeableRule(validateBoolean),
  'lite.sub.reset.offset.unsubscribe': changeableRule(validateBoolean),
  'lite.sub.client.quota': changeableRule(integerValidator(-1)),
  'lite.sub.client.max.event.cnt': changeableRule(integerValidator(10)),
  'lite.sub.wildcard': changeableRule(validateText),
}

/**
 * Parses the changes of a request, `+name=value,-name`, into signed names and values. The value is
 * '' if the attribute is removed.
 * @throws MqError invalidParameter if a sign is missing or a name occurs twice
 */
export function parseAttributeChanges(text: string): Map<string, string> {
  const changes = new Map<string, string>()
  for (const part of text.split(',').filter((each) => each !== '')) {
    const at = part.indexOf('=')
    const name = at < 0 ? part : part.slice(0, at)
    const sign = at < 0 ? '-' : '+'
    if (!name.startsWith(sign))
      throw attributeError(
        name,
        at < 0 ? 'must have a value, or - before its name' : 'must have + before its name',
      )
    if (changes.has(name)) throw attributeError(name, 'is given twice')
    changes.set(name, at < 0 ? '' : part.slice(at + 1))
  }
  return changes
}

/**
 * Returns the attributes after a change.
 * @param current undefined if the topic or group is new
 * @param changes names with a leading `+` or `-`, as in requests
 * @throws MqError invalidParameter that names the attribute and the problem
 */
export function alterAttributes(
  rules: AttributeRules,
  current: ReadonlyMap<string, string> | undefined,
  changes: ReadonlyMap<string, string>,
): Map<string, string> {
  const altered = new Map(current ?? [])
  const seen = new Set<string>()
  for (const [signed, value] of changes) {
    const name = signed.slice(1)
    if (seen.has(name)) throw attributeError(name, 'is given twice')
    seen.add(name)
    checkChange(rules, current, signed, value)
    if (signed.startsWith('-')) altered.delete(name)
    else altered.set(name, value)
  }
  return altered
}

/** Drops attribute changes that are already in effect, because RocketMQ's tools repeat them at each broker. */
export function withoutRepeated(
  rules: AttributeRules,
  current: ReadonlyMap<string, string> | undefined,
  changes: ReadonlyMap<string, string>,
): ReadonlyMap<string, string> {
  const left = new Map(changes)
  for (const name of current ? Object.keys(rules) : []) {
    const value = current?.get(name)
    if (value === undefined) left.delete(`-${name}`)
    else if (value === changes.get(`+${name}`)) left.delete(`+${name}`)
  }
  return left
}

function checkChange(
  rules: AttributeRules,
  current: ReadonlyMap<string, string> | undefined,
  signed: string,
  value: string,
): void {
  const name = signed.slice(1)
  const rule = Object.hasOwn(rules, name) ? rules[name] : undefined
  if (!signed.startsWith('+') && !signed.startsWith('-'))
    throw attributeError(signed, 'must have + or - before its name')
  if (!rule) throw attributeError(name, 'does not exist')
  if (current && !rule.isChangeable) throw attributeError(name, 'can only be set when the topic is created')
  if (signed.startsWith('-')) {
    if (!current?.has(name)) throw attributeError(name, 'is not set and cannot be removed')
    return
  }
  const wrong = rule.faultOf(value)
  if (wrong !== undefined) throw attributeError(name, wrong)
}

function changeableRule(faultOf: AttributeRule['faultOf']): AttributeRule {
  return { isChangeable: true, faultOf }
}

/** Returns a validator for an integer attribute. @param max default: the maximum of Java's long */
function integerValidator(min: number, max?: number): AttributeRule['faultOf'] {
  const range = max === undefined ? `of ${min} or more` : `from ${min} to ${max}`
  return (value) => {
    const number = javaInteger(value)
    if (number >= min && number <= (max ?? 2 ** 63)) return undefined
    return `must be an integer ${range}, got "${value.slice(0, 40)}"`
  }
}

function validateBoolean(value: string): string | undefined {
  return enumValidator(['true', 'false'], [])(value.toLowerCase())
}

function validateText(value: string): string | undefined {
  return /^\P{Cc}{1,255}$/u.test(value)
    ? undefined
    : 'must have 1 to 255 characters, without control characters'
}

function enumValidator(
  words: readonly string[],
  unsupported: readonly string[],
): (value: string) => string | undefined {
  return (value) => {
    if (words.includes(value)) return undefined
    if (unsupported.includes(value)) return `${value} is not supported`
    return `must be one of ${words.join(', ')}, got "${value.slice(0, 40)}"`
  }
}

function attributeError(name: string, what: string): MqError {
  return new MqError('invalidParameter', `attribute ${name.slice(0, 40)} ${what}`)
}
