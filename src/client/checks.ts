import { messageOf } from '../base/errors.ts'
import { checkGroup, checkTopic } from '../protocol/model/names.ts'
import { ClientError, clientErrorOf } from './client-error.ts'

/** A validation rule for an option or argument. */
export interface Rule {
  /** Describes the valid values. Error messages put this text after "must be". */
  readonly expected: string
  readonly accepts: (value: unknown) => boolean
  readonly isRequired?: boolean
  /** Whether error messages must not contain the value. */
  readonly isSecret?: boolean
  /** Validation rules for the fields of an object. */
  readonly fields?: Rules
}

type Rules = Readonly<Record<string, Rule>>

/** One rule for each option, so that none is forgotten. */
export type RulesOf<Options> = { readonly [Name in keyof Required<Options>]: Rule }

export const text: Rule = { expected: 'a string', accepts: (value) => typeof value === 'string' }

export const secret: Rule = { ...text, isSecret: true }

export const booleanRule: Rule = {
  expected: 'true or false',
  accepts: (value) => typeof value === 'boolean',
}

export const callback: Rule = {
  expected: 'a function',
  accepts: (value) => typeof value === 'function',
}

/** Rule for a time limit in milliseconds. It allows negative values, as a computed limit may have expired already. */
export const milliseconds: Rule = {
  expected: 'a number of milliseconds',
  accepts: (value) => typeof value === 'number' && !Number.isNaN(value),
}

export const texts: Rule = {
  expected: 'an array of strings',
  accepts: (value) => Array.isArray(value) && value.every((each) => typeof each === 'string'),
}

export const textOrTexts: Rule = {
  expected: 'a string or an array of strings',
  accepts: (value) => text.accepts(value) || texts.accepts(value),
}

export const abortSignal: Rule = {
  expected: 'an AbortSignal',
  accepts: (value) => isObject(value) && 'aborted' in value && hasMethods(value, ['addEventListener']),
}

/** Rule that accepts a `MessageQueue`. */
export const messageQueue: Rule = {
  expected: 'a queue with topic, brokerName and queueId',
  accepts: (value) => {
    if (!isObject(value)) return false
    const { topic, brokerName, queueId } = value
    return typeof topic === 'string' && typeof brokerName === 'string' && Number.isSafeInteger(queueId)
  },
}

export const messageQueues: Rule = {
  expected: 'an array of queues with topic, brokerName and queueId',
  accepts: (value) => Array.isArray(value) && value.every(messageQueue.accepts),
}

/** Rule that accepts a `ReceivedMessage`. */
export const receivedMessage: Rule = {
  expected: 'a received message',
  accepts: (value) => isObject(value) && 'messageId' in value && 'queue' in value,
}

/** Returns a rule for a whole number of at least `min`, or Infinity for no limit. */
export function count(min: number): Rule {
  return {
    expected: `a whole number of at least ${min}`,
    accepts: (value) =>
      typeof value === 'number' &&
      value >= min &&
      (Number.isSafeInteger(value) || value === Number.POSITIVE_INFINITY),
  }
}

/** Returns a rule for a finite whole number, for values that are sent to the broker. */
export function finiteCount(min: number): Rule {
  const { expected, accepts } = count(min)
  return { expected, accepts: (value) => accepts(value) && value !== Number.POSITIVE_INFINITY }
}

export function oneOf(...values: readonly string[]): Rule {
  const quoted = values.map((value) => `'${value}'`)
  return {
    expected: `${quoted.slice(0, -1).join(', ')} or ${quoted.at(-1)}`,
    accepts: (value) => values.some((each) => each === value),
  }
}

export function objectWithMethods(expected: string, ...methods: readonly string[]): Rule {
  return { expected, accepts: (value) => hasMethods(value, methods) }
}

export function required(rule: Rule): Rule {
  return { ...rule, isRequired: true }
}

/** Returns a rule for an object whose fields have their own rules. */
export function objectRuleOf<Options>(fields: RulesOf<Options>): Rule {
  return { expected: 'an object', accepts: isRecord, fields }
}

/** Validates a value. @throws ClientError invalidParameter with the name, the expected and the given value */
export function check(name: string, value: unknown, rule: Rule): void {
  if (!rule.accepts(value)) throw invalidValueError(name, rule, value)
  if (rule.fields) checkFields(`${name}.`, value, rule.fields)
}

/**
 * Validates an options object. Undefined options get their defaults.
 * @throws ClientError invalidParameter with the name of the option
 */
export function checkOptions<Options>(options: unknown, rules: RulesOf<Options>): void {
  // Treat missing options as empty, so that the error names the first required option.
  const given = options === undefined ? {} : options
  if (!isRecord(given)) throw invalidValueError('options', { expected: 'an object' }, options)
  checkFields('', given, rules)
}

function checkFields(prefix: string, options: unknown, rules: Rules): void {
  if (!isObject(options)) return
  for (const [name, rule] of Object.entries(rules)) {
    const value = options[name]
    if (value !== undefined || rule.isRequired === true) check(prefix + name, value, rule)
  }
}

/** Returns the abort signal from a call's options. @throws ClientError invalidParameter */
export function signalOf(
  options: { readonly signal?: AbortSignal | undefined } = {},
): AbortSignal | undefined {
  if (!isRecord(options) || abortSignal.accepts(options))
    throw invalidValueError('options', { expected: 'an object such as { signal }' }, options)
  const { signal } = options
  if (signal !== undefined) check('signal', signal, abortSignal)
  return signal
}

/** Returns the time limit of a `close` call. @throws ClientError invalidParameter */
export function drainMsOf(options: { readonly drainMs?: number } = {}): number | undefined {
  checkOptions<{ drainMs?: number }>(options, { drainMs: milliseconds })
  return options.drainMs
}

/** @throws ClientError invalidParameter when this is not the name of a topic */
export function checkTopicName(topic: unknown, name = 'topic'): void {
  checkName(name, topic, checkTopic)
}

/** @throws ClientError invalidParameter when this is not the name of a group */
export function checkGroupName(group: unknown): void {
  checkName('group', group, checkGroup)
}

function checkName(name: string, value: unknown, checkText: (text: string) => void): void {
  if (typeof value !== 'string') throw invalidValueError(name, text, value)
  try {
    checkText(value)
  } catch (error) {
    throw clientErrorOf(error)
  }
}

/** Creates the error for an invalid value. */
export function invalidValueError(
  name: string,
  { expected, isSecret = false }: Pick<Rule, 'expected' | 'isSecret'>,
  value: unknown,
): ClientError {
  const got = isSecret && value !== undefined ? `a value of type ${typeof value}` : describeValue(value)
  return new ClientError('invalidParameter', `${name} must be ${expected}, got ${got}`)
}

/** Describes a value in an error message. */
function describeValue(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value.length > 60 ? `${value.slice(0, 60)}...` : value)
  if (typeof value === 'function') return 'a function'
  if (!isObject(value)) return String(value)
  if (Array.isArray(value)) return value.length === 0 ? 'an empty array' : 'an array'
  if (value instanceof Error) return `the error "${messageOf(value)}"`
  const { name = '' } = (Object.getPrototypeOf(value)?.constructor ?? {}) as { name?: string }
  return name === '' || name === 'Object' ? 'an object' : `an object of class ${name}`
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null
}

/** Whether a value is an object, but not an array. */
export function isRecord(value: unknown): value is object {
  return isObject(value) && !Array.isArray(value)
}

function hasMethods(value: unknown, methods: readonly string[]): boolean {
  const owner = typeof value === 'function' || isObject(value) ? Object(value) : {}
  return methods.every((name) => typeof owner[name] === 'function')
}

export const LOGGER_RULE: Rule = objectWithMethods(
  'a logger with the methods debug, info, warn and error',
  ...['debug', 'info', 'warn', 'error'],
)
