import { MqError } from '../../../../base/errors.ts'
import type { HeaderScan } from '../../../../protocol/frame/header-scan.ts'
import type { Request } from '../../../../protocol/frame/request.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'

const letterCode = (letter: string): number => letter.charCodeAt(0)

/**
 * A field of a send request, with its short name (V2) and its long name (V1). Clients use both with
 * any of the request codes.
 */
interface Field {
  readonly letter: number
  readonly name: string
}

export const sendFields = {
  topic: { letter: letterCode('b'), name: 'topic' },
  defaultTopic: { letter: letterCode('c'), name: 'defaultTopic' },
  defaultTopicQueueNums: { letter: letterCode('d'), name: 'defaultTopicQueueNums' },
  queueId: { letter: letterCode('e'), name: 'queueId' },
  sysFlag: { letter: letterCode('f'), name: 'sysFlag' },
  bornTimestamp: { letter: letterCode('g'), name: 'bornTimestamp' },
  flag: { letter: letterCode('h'), name: 'flag' },
  properties: { letter: letterCode('i'), name: 'properties' },
  reconsumeTimes: { letter: letterCode('j'), name: 'reconsumeTimes' },
  producerGroup: { letter: letterCode('a'), name: 'producerGroup' },
  unitMode: { letter: letterCode('k'), name: 'unitMode' },
  maxReconsumeTimes: { letter: letterCode('l'), name: 'maxReconsumeTimes' },
  batch: { letter: letterCode('m'), name: 'batch' },
} as const satisfies Readonly<Record<string, Field>>

export type SendField = keyof typeof sendFields

/** Reads the fields of send requests from their scanned headers. Reused for all requests. */
export class SendFields {
  #header: HeaderScan | undefined
  #isShort = true

  begin(header: HeaderScan): void {
    this.#header = header
    this.#isShort = header.letter(sendFields.topic.letter) >= 0
  }

  /** Returns the index of the field in the header, or -1 if it is absent. */
  find({ letter, name }: Field): number {
    const header = this.#header as HeaderScan
    return this.#isShort ? header.letter(letter) : header.find(name)
  }

  /** @throws MqError invalidParameter if the field is absent or not an integer */
  integer(field: Field): number {
    const index = this.find(field)
    if (index < 0) throw new MqError('invalidParameter', `the request has no field ${field.name}`)
    return (this.#header as HeaderScan).integer(index, field.name)
  }

  optionalInteger<Fallback>(field: Field, fallback: Fallback): number | Fallback {
    return this.find(field) < 0 ? fallback : this.integer(field)
  }

  /** @throws MqError invalidParameter if the field is absent */
  text(field: Field): string {
    const index = this.find(field)
    if (index < 0) throw new MqError('invalidParameter', `the request has no field ${field.name}`)
    return (this.#header as HeaderScan).text(index)
  }

  /** Same as Java's Boolean.parseBoolean. False if the field is absent. */
  boolean(field: Field): boolean {
    const index = this.find(field)
    return index >= 0 && (this.#header as HeaderScan).boolean(index)
  }
}

/** Whether the body of a send has several messages. Some clients mark that only with the field `batch`. */
export function isBatch(header: HeaderScan): boolean {
  if (header.code === RequestCode.SEND_BATCH_MESSAGE) return true
  const { batch, topic } = sendFields
  const index = header.letter(topic.letter) >= 0 ? header.letter(batch.letter) : header.find(batch.name)
  return index >= 0 && header.boolean(index)
}

/** Returns a field of a decoded request, by its short or long name. Not for hot paths. */
export function sendField(request: Request, field: SendField): string | undefined {
  const { letter, name } = sendFields[field]
  return request.optionalText(nameOf(request, String.fromCharCode(letter), name))
}

/** @throws MqError invalidParameter if the field is present but not an integer */
export function sendInteger(request: Request, field: SendField, fallback: number): number {
  const { letter, name } = sendFields[field]
  return request.optionalInteger(nameOf(request, String.fromCharCode(letter), name), fallback)
}

function nameOf(request: Request, short: string, long: string): string {
  return request.fields[short] === undefined ? long : short
}
