import { messageOf } from '../base/errors.ts'
import { callback, check, invalidValueError, isRecord, objectWithMethods, type Rule, text } from './checks.ts'
import { ClientError } from './client-error.ts'
import type { Handler } from './consumer/handler-runner.ts'
import type { HandlerContext } from './message/handler-context.ts'
import type { Message } from './message/message.ts'
import { Reject } from './message/outcomes.ts'
import type { ReceivedMessage } from './message/received-message.ts'

/** Converts values to message bodies and back. */
export interface Codec<Value> {
  /** Returns the body of a message with this value. */
  encode(value: Value): string | Uint8Array
  /** Throws if the body is invalid. */
  decode(message: ReceivedMessage): Value | Promise<Value>
}

/** Validates values: a schema of any library with the Standard Schema interface, version 1 (zod, valibot, arktype). */
export interface StandardSchema<Value> {
  readonly '~standard': {
    readonly version: 1
    readonly vendor: string
    readonly validate: (value: unknown) => SchemaResult<Value> | Promise<SchemaResult<Value>>
  }
}

type SchemaResult<Value> =
  | { readonly value: Value; readonly issues?: undefined }
  | { readonly issues: readonly { readonly message: string }[] }

const codecRule = objectWithMethods('an object with the functions encode and decode', 'encode', 'decode')

/** Rule for a schema. In some libraries, schemas are functions. */
const schemaRule: Rule = {
  expected: 'a schema with the Standard Schema interface',
  accepts: (value) =>
    (isRecord(value) || typeof value === 'function') &&
    '~standard' in value &&
    objectWithMethods('', 'validate').accepts(value['~standard']),
}

/** JSON bodies. If a schema is given, received values are validated. */
export function json<Value>(schema?: StandardSchema<Value>): Codec<Value> {
  if (schema !== undefined) check('schema', schema, schemaRule)
  return {
    encode: (value) => JSON.stringify(value),
    decode: (message) => {
      const value: unknown = JSON.parse(message.text)
      return schema ? validatedValue(schema, value) : (value as Value)
    },
  }
}

/** UTF-8 text bodies. */
export const utf8: Codec<string> = { encode: (value) => value, decode: ({ text }) => text }

/** All fields of a message besides topic and body. */
export type MessageRest = Omit<Message, 'topic' | 'body'>

/** Handles the value of a message. */
export type ValueHandler<Value> = (value: Value, message: ReceivedMessage, context: HandlerContext) => unknown

/** A topic whose messages contain values of one type. Created by `topic`. */
export class Topic<Value> {
  readonly name: string
  readonly #codec: Codec<Value>

  constructor(name: string, codec: Codec<Value>) {
    check('name', name, text)
    check('codec', codec, codecRule)
    this.name = name
    this.#codec = codec
  }

  /** Creates a message with this value. */
  message(value: Value, rest: MessageRest = {}): Message {
    if (!isRecord(rest)) throw invalidValueError('rest', { expected: 'an object' }, rest)
    return { ...rest, topic: this.name, body: this.#codec.encode(value) }
  }

  /**
   * Returns the value of a message.
   * @throws ClientError messageIllegal when the body is invalid, notSupported as `message.body`
   */
  async read(message: ReceivedMessage): Promise<Value> {
    try {
      return await this.#codec.decode(message)
    } catch (error) {
      if (isCodecMissing(error)) throw error
      const text = `message ${message.messageId} of ${this.name}: ${messageOf(error)}`
      throw new ClientError('messageIllegal', text, { cause: error })
    }
  }

  /**
   * Creates a handler for `run`. Messages with an invalid body go to the dead-letter queue, because
   * a retry cannot help.
   */
  handler(handle: ValueHandler<Value>): Handler {
    check('handle', handle, callback)
    return async (message, context) => {
      let value: Value
      try {
        value = await this.read(message)
      } catch (error) {
        if (isCodecMissing(error)) throw error
        throw new Reject(messageOf(error), { cause: error })
      }
      return handle(value, message, context)
    }
  }
}

/** Creates a topic whose messages contain values of one type. Default: JSON bodies. */
export function topic<Value>(name: string, codec: Codec<Value> = json<Value>()): Topic<Value> {
  return new Topic(name, codec)
}

/** Whether an error means that a decompression codec is missing. Another client of the group may have it. */
function isCodecMissing(error: unknown): boolean {
  return error instanceof ClientError && error.code === 'notSupported'
}

async function validatedValue<Value>(schema: StandardSchema<Value>, value: unknown): Promise<Value> {
  const result = await schema['~standard'].validate(value)
  if (result.issues === undefined) return result.value
  throw new Error(result.issues.map(({ message }) => message).join('; '))
}
