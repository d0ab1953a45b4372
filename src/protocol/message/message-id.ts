import { MqError } from '../../base/errors.ts'
import { int32At, int64At, putInt16, putInt32, putInt64, uint16At } from '../bytes/big-endian.ts'
import { type HostAddress, ipBytesOf, ipV4TextAt, ipV6TextAt } from '../bytes/host-address.ts'

/** Location of a stored message. Brokers return it in the response to a send, and VIEW_MESSAGE_BY_ID accepts it. */
export interface OffsetMessageId {
  /** Broker that stored the message. Clients connect to this address. */
  readonly host: HostAddress
  /** Position in the commit log of that broker. */
  readonly offset: number
}

/**
 * Formats the id of a stored message: upper-case hex of the broker's address and the commit log
 * offset:
 *
 *     ip:4|16  port:int32  offset:int64
 */
export function offsetMessageIdText({ host, offset }: OffsetMessageId): string {
  const ip = ipBytesOf(host.ip)
  const bytes = Buffer.alloc(ip.length + 12)
  ip.copy(bytes)
  putInt32(bytes, ip.length, host.port)
  putInt64(bytes, ip.length + 4, offset)
  return hexText(bytes)
}

/**
 * Parses an `offsetMessageIdText`.
 * @throws MqError invalidParameter if the text is not such an id. A UNIQ_KEY of the same length is
 *   not always detected and may return a wrong address.
 */
export function parseOffsetMessageId(id: string): OffsetMessageId {
  const bytes = bytesOfHex(id)
  const ipBytes = bytes.length - 12
  const [port, offset] = [int32At(bytes, ipBytes), int64At(bytes, ipBytes + 4)]
  if (port < 0 || port > 65_535 || offset < 0 || !Number.isSafeInteger(offset)) {
    throw new MqError(
      'invalidParameter',
      `message id ${id} contains no valid broker address and offset; use the offsetId of the message`,
    )
  }
  return { host: { ip: ipTextOf(bytes, ipBytes), port }, offset }
}

/** Returns the commit log offset in an offset message id. Undefined if the text is no such id. */
export function logOffsetOf(id: string | undefined): number | undefined {
  try {
    return id === undefined ? undefined : parseOffsetMessageId(id).offset
  } catch (error) {
    if (error instanceof MqError) return undefined
    throw error
  }
}

/** Identifies the process that creates ids. */
export interface UniqueKeyOrigin {
  /** An address of the client's machine. Only makes the ids unique. */
  readonly ip: string
  /** The process id. Only the lower 16 bits are used. */
  readonly pid: number
  /** 32 random bits, to distinguish several clients in one process. Java uses the hash of a class loader. */
  readonly salt: number
  /** Offset of local time from UTC. Default: 0. An id's timestamp counts from the start of the local month. */
  readonly utcOffsetMs?: number
}

/** Content of a UNIQ_KEY. */
export interface UniqueKey {
  readonly ip: string
  readonly pid: number
  readonly salt: number
  /** Milliseconds from the beginning of the month to the creation of the id. */
  readonly sinceMonthMs: number
  readonly counter: number
}

/**
 * Creates the ids that clients assign to their messages (property UNIQ_KEY), like RocketMQ's
 * MessageClientIDSetter. They are upper-case hex of
 *
 *     ip:4|16  pid:uint16  salt:int32  millisecondsOfMonth:uint32  counter:uint16
 */
export class UniqueKeyMaker {
  /** The last generated message id, as ASCII. */
  readonly #key: Buffer
  readonly #utcOffsetMs: number
  #monthStartMs = 0
  #monthEndMs = 0
  #counter = 0

  /** @throws MqError invalidParameter if the address is not an IP address */
  constructor(origin: UniqueKeyOrigin) {
    const ip = ipBytesOf(origin.ip)
    const bytes = Buffer.alloc(ip.length + 6)
    ip.copy(bytes)
    putInt16(bytes, ip.length, origin.pid)
    putInt32(bytes, ip.length + 2, origin.salt)
    this.#key = Buffer.alloc(2 * bytes.length + 12, hexText(bytes))
    this.#utcOffsetMs = origin.utcOffsetMs ?? 0
  }

  /** Returns the next id. Ids are unique unless more than 65,536 are created in one millisecond. */
  next(nowMs: number): string {
    return this.nextBytes(nowMs).toString('latin1')
  }

  /** Returns the next message id as ASCII bytes, which are valid until the next call. */
  nextBytes(nowMs: number): Buffer {
    if (nowMs < this.#monthStartMs || nowMs >= this.#monthEndMs) this.#setMonth(nowMs)
    const key = this.#key
    putHex(key, key.length - 12, 8, nowMs - this.#monthStartMs)
    putHex(key, key.length - 4, 4, this.#counter)
    this.#counter = (this.#counter + 1) & 0xffff
    return key
  }

  #setMonth(nowMs: number): void {
    const local = monthOf(nowMs + this.#utcOffsetMs)
    this.#monthStartMs = local.startMs - this.#utcOffsetMs
    this.#monthEndMs = local.endMs - this.#utcOffsetMs
  }
}

/**
 * Parses a UNIQ_KEY.
 * @throws MqError invalidParameter if the text is not hex of 16 or 28 bytes
 */
export function parseUniqueKey(key: string): UniqueKey {
  const bytes = bytesOfHex(key)
  const ipBytes = bytes.length - 12
  return {
    ip: ipTextOf(bytes, ipBytes),
    pid: uint16At(bytes, ipBytes),
    salt: int32At(bytes, ipBytes + 2),
    sinceMonthMs: int32At(bytes, ipBytes + 6) >>> 0,
    counter: uint16At(bytes, ipBytes + 10),
  }
}

function ipTextOf(bytes: Buffer, ipBytes: number): string {
  return ipBytes === 16 ? ipV6TextAt(bytes, 0) : ipV4TextAt(bytes, 0)
}

function putHex(target: Buffer, at: number, digits: number, value: number): void {
  for (let i = 0; i < digits; i++) {
    const digit = (value >>> (4 * (digits - 1 - i))) & 15
    target[at + i] = digit + (digit < 10 ? DIGIT_0 : LETTER_A - 10)
  }
}

const [DIGIT_0, LETTER_A] = [48, 65]

function hexText(bytes: Buffer): string {
  return bytes.toString('hex').toUpperCase()
}

function bytesOfHex(id: string): Buffer {
  if (!/^(?:[0-9a-fA-F]{32}|[0-9a-fA-F]{56})$/.test(id)) {
    throw new MqError(
      'invalidParameter',
      `invalid message id "${id.slice(0, 60)}": must be 32 or 56 hex digits`,
    )
  }
  return Buffer.from(id, 'hex')
}

const DAY_MS = 86_400_000

/**
 * First and last millisecond (exclusive) of the month that contains a time. Uses only arithmetic,
 * because this layer has no `Date`.
 */
function monthOf(timeMs: number): { startMs: number; endMs: number } {
  // days are counted from 1 March of year 0, so that leap days are the last of a year and the
  // lengths of months are regular
  const day = Math.floor(timeMs / DAY_MS) + 719_468
  const era = Math.floor(day / 146_097)
  const dayOfEra = day - era * 146_097
  const yearOfEra = Math.floor(
    (dayOfEra -
      Math.floor(dayOfEra / 1460) +
      Math.floor(dayOfEra / 36_524) -
      Math.floor(dayOfEra / 146_096)) /
      365,
  )
  const dayOfYear = dayOfEra - (365 * yearOfEra + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100))
  const month = Math.floor((5 * dayOfYear + 2) / 153)
  const [firstDay, nextFirstDay] = [monthStartDay(month), monthStartDay(month + 1)]
  const isLeap = (yearOfEra + 1) % 4 === 0 && ((yearOfEra + 1) % 100 !== 0 || (yearOfEra + 1) % 400 === 0)
  const endDay = month === 11 ? (isLeap ? 366 : 365) : nextFirstDay
  const yearStart = day - dayOfYear - 719_468
  return { startMs: (yearStart + firstDay) * DAY_MS, endMs: (yearStart + endDay) * DAY_MS }
}

/** Day of the year, counted from 1 March, on which a month begins. Month 0 is March, 11 is February. */
function monthStartDay(month: number): number {
  return Math.floor((153 * month + 2) / 5)
}
