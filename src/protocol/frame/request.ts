import { MqError } from '../../base/errors.ts'
import type { Peer } from '../../base/peer.ts'
import type { RemotingCommand } from './remoting-command.ts'

/** A request for handlers outside the hot path, with typed access to its fields. */
export class Request {
  readonly code: number
  /** Number of the client's language (`Language`). */
  readonly language: number
  /** Ordinal of the client's release (`ClientVersion`). */
  readonly version: number
  /** The header's extFields, in an object without a prototype. */
  readonly fields: Readonly<Record<string, string>>
  readonly body: Buffer
  readonly peer: Peer
  readonly isOneway: boolean

  constructor(command: RemotingCommand, peer: Peer) {
    this.code = command.code
    this.language = command.language
    this.version = command.version
    this.fields = command.extFields
    this.body = command.body
    this.isOneway = (command.flag & 2) !== 0
    this.peer = peer
  }

  /** @throws MqError invalidParameter if the field is missing */
  text(name: string): string {
    const text = this.fields[name]
    if (text === undefined) throw new MqError('invalidParameter', `the request has no field ${name}`)
    return text
  }

  optionalText(name: string): string | undefined {
    return this.fields[name]
  }

  /** @throws MqError invalidParameter if the field is missing, or is not a decimal integer from -2^53 to 2^53 */
  integer(name: string): number {
    return integerOf(name, this.text(name))
  }

  /** @throws MqError invalidParameter if the field exists and is not a decimal integer from -2^53 to 2^53 */
  optionalInteger<Fallback>(name: string, fallback: Fallback): number | Fallback {
    const text = this.fields[name]
    return text === undefined ? fallback : integerOf(name, text)
  }

  /** Like Java's Boolean.parseBoolean: "true" in any case is true, everything else and a missing field are false. */
  boolean(name: string): boolean {
    return this.fields[name]?.toLowerCase() === 'true'
  }

  /** Whether a field is "true" in any letter case. Returns `fallback` if the field is missing. */
  optionalBoolean(name: string, fallback: boolean): boolean {
    return this.fields[name] === undefined ? fallback : this.boolean(name)
  }
}

/** Result of a handler. Nothing is sent for a oneway request. */
export interface Response {
  /** Response code. Default: SUCCESS. */
  readonly code?: number
  readonly remark?: string
  readonly extFields?: Readonly<Record<string, string>>
  readonly body?: Buffer
  /** Whether the Raft group has committed everything in this response, so it need not wait. Default: false. */
  readonly isCommitted?: boolean
}

/** Handles one type of request. Expected errors are thrown as MqError, and converted to responses in one place. */
export type Handler = (request: Request) => Response | Promise<Response>

/** Handlers by request code. */
export type HandlersByCode = Readonly<Record<number, Handler>>

function integerOf(name: string, text: string): number {
  const value = /^-?\d{1,19}$/.test(text) ? Number(text) : Number.NaN
  if (Number.isSafeInteger(value)) return value
  throw new MqError(
    'invalidParameter',
    `${name} must be an integer from -2^53 to 2^53, got "${text.slice(0, 40)}"`,
  )
}
