import { ByteView } from '../../../../protocol/bytes/byte-view.ts'
import { BROKER_VERSION } from '../../../../protocol/frame/client-version.ts'
import { FRAME_PREFIX_BYTES, SerializeType } from '../../../../protocol/frame/frame.ts'
import { ascii, type ByteConstant, constantOf, putBytes, putDecimal } from './ascii.ts'

/** A header field's name, pre-encoded for the JSON and the binary serialization. */
export interface FieldName {
  readonly name: ByteConstant
  /** The JSON prefix of the field: `,"name":"`. */
  readonly json: ByteConstant
  /** `json` without the leading comma. */
  readonly firstJson: ByteConstant
}

export function fieldName(name: string): FieldName {
  return { name: ascii(name), json: ascii(`,"${name}":"`), firstJson: ascii(`"${name}":"`) }
}

/** Constant header fields, pre-encoded for the JSON and the binary serialization. */
export interface FixedFields {
  /** The fields as consecutive `,"name":"value"` pairs. */
  readonly json: ByteConstant
  readonly binary: ByteConstant
}

export function fixedFields(fields: Readonly<Record<string, string>>): FixedFields {
  const entries = Object.entries(fields)
  const json = Buffer.from(entries.map(([name, value]) => `,"${name}":"${value}"`).join(''))
  const binary = Buffer.concat(entries.map(([name, value]) => binaryField(name, Buffer.from(value))))
  return { json: constantOf(json), binary: constantOf(binary) }
}

function binaryField(name: string, value: Buffer): Buffer {
  const bytes = Buffer.alloc(6 + name.length + value.length)
  bytes.writeInt16BE(name.length)
  bytes.write(name, 2, 'latin1')
  bytes.writeInt32BE(value.length, 2 + name.length)
  value.copy(bytes, 6 + name.length)
  return bytes
}

/**
 * Writes the header of a response on a hot path directly into the output of a connection, in either
 * serialization:
 *
 *     begin(...)  text/number/hex fields ...  end(...)
 *
 * JSON headers have the keys that fastjson would write, and all values are strings. Binary headers
 * have the same fields as entries. A gateway uses one instance for all responses: `begin` and `end`
 * must be called in the same turn.
 */
export class ReplyHeader {
  /** The output buffer. */
  readonly target = new ByteView()
  /** Position in the output buffer of the next byte to write. */
  at = 0
  #start = 0
  #isJson = true
  #opaque = 0
  #fieldsLengthAt = 0
  #valueAt = 0
  #isFirst = true
  #remark: ByteConstant | undefined

  /**
   * Begins a response.
   * @param buffer must have room for the whole response, and eight more bytes
   * @param serializeType the request's serialization
   * @param remark name of a status in plain ASCII
   */
  begin(
    buffer: Buffer,
    at: number,
    reply: { code: number; opaque: number; serializeType: number; remark?: ByteConstant },
  ): void {
    const view = this.target.of(buffer)
    this.#start = at
    this.#isJson = reply.serializeType === SerializeType.JSON
    this.#opaque = reply.opaque
    this.#isFirst = true
    this.#remark = reply.remark
    const headerAt = at + FRAME_PREFIX_BYTES
    if (this.#isJson) {
      this.at = putDecimal(view, putBytes(view, headerAt, JSON_BEGIN), reply.code)
      this.at = putBytes(view, this.at, JSON_FIELDS)
      return
    }
    // Bytes: code 2, language 1, version 2, opaque 4, flag 4, remark length 4, remark, length of the fields 4.
    view.setInt16(headerAt, reply.code)
    view.setUint8(headerAt + 2, 0)
    view.setInt16(headerAt + 3, BROKER_VERSION)
    view.setInt32(headerAt + 5, reply.opaque)
    view.setInt32(headerAt + 9, 1)
    view.setInt32(headerAt + 13, reply.remark?.length ?? 0)
    this.#fieldsLengthAt = reply.remark ? putBytes(view, headerAt + 17, reply.remark) : headerAt + 17
    this.at = this.#fieldsLengthAt + 4
  }

  /** Begins a field. The caller writes its value at `at` and then calls `endField`. */
  beginField({ name, json, firstJson }: FieldName): void {
    const { view } = this.target
    if (this.#isJson) {
      this.at = putBytes(view, this.at, this.#isFirst ? firstJson : json)
      this.#isFirst = false
      return
    }
    view.setInt16(this.at, name.length)
    this.at = putBytes(view, this.at + 2, name)
    this.#valueAt = this.at
    this.at += 4
  }

  endField(): void {
    const { view } = this.target
    if (this.#isJson) view.setUint8(this.at++, QUOTE)
    else view.setInt32(this.#valueAt, this.at - this.#valueAt - 4)
  }

  text(name: FieldName, value: ByteConstant): void {
    this.beginField(name)
    this.at = putBytes(this.target.view, this.at, value)
    this.endField()
  }

  number(name: FieldName, value: number): void {
    this.beginField(name)
    this.at = putDecimal(this.target.view, this.at, value)
    this.endField()
  }

  /** Adds constant fields. They must not be the header's first fields. */
  fixed({ json, binary }: FixedFields): void {
    this.at = putBytes(this.target.view, this.at, this.#isJson ? json : binary)
  }

  /** Ends the header and writes the lengths of the frame. The caller writes the body of `bodyBytes` at `at`. */
  end(bodyBytes: number): void {
    const { view } = this.target
    if (this.#isJson) {
      this.at = putDecimal(view, putBytes(view, this.at, JSON_OPAQUE), this.#opaque)
      if (this.#remark) {
        this.at = putBytes(view, putBytes(view, this.at, JSON_REMARK), this.#remark)
        view.setUint8(this.at++, QUOTE)
      }
      this.at = putBytes(view, this.at, JSON_END)
    } else view.setInt32(this.#fieldsLengthAt, this.at - this.#fieldsLengthAt - 4)
    const headerBytes = this.at - this.#start - FRAME_PREFIX_BYTES
    view.setInt32(this.#start, 4 + headerBytes + bodyBytes)
    const type = this.#isJson ? SerializeType.JSON : SerializeType.ROCKETMQ
    view.setInt32(this.#start + 4, (type << 24) | headerBytes)
  }
}

const QUOTE = 34
const JSON_BEGIN = ascii('{"code":')
const JSON_FIELDS = ascii(',"extFields":{')
const JSON_OPAQUE = ascii('},"flag":1,"language":"JAVA","opaque":')
const JSON_REMARK = ascii(',"remark":"')
const JSON_END = ascii(`,"serializeTypeCurrentRPC":"JSON","version":${BROKER_VERSION}}`)
