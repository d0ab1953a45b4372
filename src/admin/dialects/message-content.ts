import { isUtf8 } from 'node:buffer'
import { messageOf } from '../../base/errors.ts'
import { decompressBody } from '../../protocol/message/message-body.ts'
import type { MessageExt } from '../../protocol/message/message-codec.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import type { StoredMessage } from '../../protocol/model/dialect.ts'
import type { Dialects } from './dialects.ts'

export const BODY_BYTES_MAX = 16 * 1024 * 1024

/** Returns the body of a message as bytes. */
export function bodyOf({ body, sysFlag }: MessageExt): Buffer {
  try {
    return decompressBody(body, sysFlag, BODY_BYTES_MAX)
  } catch (error) {
    return Buffer.from(`<${messageOf(error)}>`)
  }
}

export function storedMessageOf(message: MessageExt): StoredMessage {
  return { properties: message.properties, body: () => bodyOf(message) }
}

/** Returns a message's keys from its KEYS property, which the key index covers. */
export function keysOf({ properties }: MessageExt): string[] {
  return (properties.get(PropertyName.KEYS) ?? '').split(' ').filter((key) => key !== '')
}

/** Whether a message has the key that the user typed, as a RocketMQ key or as a key of another protocol. */
export function hasKey(dialects: Dialects, message: MessageExt, typed: string): boolean {
  if (keysOf(message).includes(typed)) return true
  const whole = message.properties.get(PropertyName.KEYS) ?? dialects.contentOf(storedMessageOf(message))?.key
  if (!whole) return false
  const key = Buffer.from(whole)
  return key.equals(Buffer.from(typed)) || bytesOfHex(typed)?.equals(key) === true
}

/** Whether bytes are readable text. A small binary number is valid UTF-8 too, but has control characters. */
export function isText(bytes: Buffer): boolean {
  return isUtf8(bytes) && !/[^\P{Cc}\t\n\r]/u.test(bytes.toString())
}

/** Formats a key or header value as text, or as `0x` plus hex digits if it is binary. */
export function textOrHex(bytes: Buffer): string {
  return isText(bytes) ? bytes.toString() : `0x${bytes.toString('hex')}`
}

/** Parses `0x` followed by pairs of hex digits. Undefined for any other text. */
export function bytesOfHex(text: string): Buffer | undefined {
  return /^0x[\da-f]*$/i.test(text) && text.length % 2 === 0 ? Buffer.from(text.slice(2), 'hex') : undefined
}
