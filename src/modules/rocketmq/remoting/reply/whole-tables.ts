import { MqError } from '../../../../base/errors.ts'
import type { Clock } from '../../../../base/host.ts'
import { STEPS_PER_READING, WorkSlices } from '../../../../base/work-slices.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { FRAME_LENGTH_MAX } from '../../../../protocol/frame/frame.ts'
import type { Response } from '../../../../protocol/frame/request.ts'
import type { FastJsonObject } from '../../../../protocol/json/fastjson.ts'
import { bytesOf, writeInSlices } from '../../../../protocol/json/sliced-json.ts'

/** Leaves room for the header of the response. */
export const BODY_BYTES_MAX = FRAME_LENGTH_MAX - 4096

/** A response copies its body. From this size on, only one does that in a turn. */
const LARGE_BYTES = 256 * 1024

/** What a refusal says about a table. */
export interface TableWords {
  /** Its entries, such as `topics`. */
  readonly entries: string
  /** How to read them instead. */
  readonly advice: string
}

/**
 * Encodes the body of a response in slices.
 * @throws MqError refused if it does not fit into a frame
 */
export async function tableBody(content: FastJsonObject, clock: Clock, words: TableWords): Promise<Buffer> {
  const pieces = await writeInSlices(content, clock, { bytesMax: BODY_BYTES_MAX })
  if (bytesOf(pieces) > BODY_BYTES_MAX) throw tooLarge(words)
  if (pieces.length === 1) return pieces[0] as Buffer
  const slices = new WorkSlices(clock)
  const body = Buffer.allocUnsafe(bytesOf(pieces))
  let at = 0
  for (const piece of pieces) {
    at += piece.copy(body, at)
    if (slices.isDue(STEPS_PER_READING)) await slices.pause()
  }
  // the response copies it again
  await slices.pause()
  return body
}

/** Returns a response that lists the queues of a topic. */
export async function queuesResponse({ host }: Broker, content: FastJsonObject): Promise<Response> {
  return { body: await tableBody(content, host.clock, { entries: 'queues', advice: 'ask for fewer queues' }) }
}

/** The refusal of a table that does not fit into a frame. */
export function tooLarge(words: TableWords): MqError {
  return new MqError(
    'refused',
    `the ${words.entries} of this broker do not fit into one response of ${FRAME_LENGTH_MAX} bytes: ${words.advice}`,
  )
}

/**
 * Encodes a whole table for requests, once at a time. All requests that arrive meanwhile share the
 * next body, so each one sees the changes before it, and many cost no more than two.
 */
export class WholeTable {
  readonly #encode: () => Promise<Buffer>
  readonly #slices: WorkSlices
  /** Resolves when the last request so far gets its large body. */
  #handedOut: Promise<void> = Promise.resolve()
  #current: Promise<Buffer> | undefined
  #next: Promise<Buffer> | undefined

  constructor(clock: Clock, words: TableWords, content: () => FastJsonObject) {
    this.#encode = () => tableBody(content(), clock, words)
    this.#slices = new WorkSlices(clock)
  }

  /** @throws MqError refused if the table does not fit into a frame */
  async body(): Promise<Buffer> {
    const body = await this.#shared()
    if (body.length < LARGE_BYTES) return body
    this.#handedOut = this.#handedOut.then(() => this.#slices.pause())
    await this.#handedOut
    return body
  }

  #shared(): Promise<Buffer> {
    if (this.#next) return this.#next
    if (!this.#current) return this.#begin()
    this.#next = this.#current.then(this.#begin, this.#begin)
    return this.#next
  }

  readonly #begin = (): Promise<Buffer> => {
    this.#next = undefined
    this.#current = this.#encode().finally(() => {
      this.#current = undefined
    })
    return this.#current
  }
}
