import { MqError } from '../../../../base/errors.ts'
import type { Clock } from '../../../../base/host.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../../../base/work-slices.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { FRAME_LENGTH_MAX } from '../../../../protocol/frame/frame.ts'
import type { Response } from '../../../../protocol/frame/request.ts'
import type { FastJsonObject } from '../../../../protocol/json/fastjson.ts'
import { bytesOf, writeInSlices } from '../../../../protocol/json/sliced-json.ts'

/** Maximum size of a response body, which leaves room in the frame for the header. */
export const BODY_BYTES_MAX = FRAME_LENGTH_MAX - 4096

/** From this body size on, only one response per turn is sent, because each response copies its body. */
const LARGE_BYTES = 256 * 1024

/** Texts for the error that says that a table is too large for one response. */
export interface TooLargeTexts {
  /** What the table's entries are called, such as `topics`. */
  readonly entries: string
  /** How to read the entries instead. */
  readonly advice: string
}

/**
 * Encodes the body of a response in slices.
 * @throws MqError refused if it does not fit into a frame
 */
export async function tableBody(
  content: FastJsonObject,
  clock: Clock,
  words: TooLargeTexts,
): Promise<Buffer> {
  const pieces = await writeInSlices(content, clock, { bytesMax: BODY_BYTES_MAX })
  if (bytesOf(pieces) > BODY_BYTES_MAX) throw tableTooLargeError(words)
  if (pieces.length === 1) return pieces[0] as Buffer
  const slices = new WorkSlices(clock)
  const body = Buffer.allocUnsafe(bytesOf(pieces))
  let at = 0
  for (const piece of pieces) {
    at += piece.copy(body, at)
    if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
  }
  // Yield to the event loop first, because sending the response copies the large body once more.
  await slices.pause()
  return body
}

/** Returns a response that lists the queues of a topic. */
export async function queuesResponse({ host }: Broker, content: FastJsonObject): Promise<Response> {
  return { body: await tableBody(content, host.clock, { entries: 'queues', advice: 'ask for fewer queues' }) }
}

/** Returns the error for a table that does not fit into a frame. */
export function tableTooLargeError(words: TooLargeTexts): MqError {
  return new MqError(
    'refused',
    `the ${words.entries} of this broker do not fit into one response of ${FRAME_LENGTH_MAX} bytes: ${words.advice}`,
  )
}

/**
 * Encodes a whole table for responses, one encoding at a time. Requests that arrive meanwhile share the next body, so
 * each sees all earlier changes, and any number of them cost at most two encodings.
 */
export class WholeTableEncoder {
  readonly #encode: () => Promise<Buffer>
  readonly #slices: WorkSlices
  /** Chain that spaces large responses one turn apart. Resolves when the latest request may send its body. */
  #lastResponseTurn: Promise<void> = Promise.resolve()
  #current: Promise<Buffer> | undefined
  #next: Promise<Buffer> | undefined

  constructor(clock: Clock, words: TooLargeTexts, content: () => FastJsonObject) {
    this.#encode = () => tableBody(content(), clock, words)
    this.#slices = new WorkSlices(clock)
  }

  /** @throws MqError refused if the table does not fit into a frame */
  async body(): Promise<Buffer> {
    const body = await this.#sharedEncoding()
    if (body.length < LARGE_BYTES) return body
    this.#lastResponseTurn = this.#lastResponseTurn.then(() => this.#slices.pause())
    await this.#lastResponseTurn
    return body
  }

  #sharedEncoding(): Promise<Buffer> {
    if (this.#next) return this.#next
    if (!this.#current) return this.#startEncoding()
    this.#next = this.#current.then(this.#startEncoding, this.#startEncoding)
    return this.#next
  }

  readonly #startEncoding = (): Promise<Buffer> => {
    this.#next = undefined
    this.#current = this.#encode().finally(() => {
      this.#current = undefined
    })
    return this.#current
  }
}
