import { NEW_BUFFERS } from '../../../../base/buffers.ts'
import type { Connection } from '../../../../base/host.ts'
import { D } from '../codec/descriptors.ts'
import { FrameReader } from '../codec/frames.ts'
import { Reader } from '../codec/reader.ts'
import { checkValue } from '../codec/values.ts'

const NAMES = new Map<number, string>(Object.entries(D).map(([name, descriptor]) => [descriptor, name]))

/** Sends any frames without waiting, and records what arrives. It throws if the broker sends a bad frame. */
export class TestAmqp10Client {
  readonly connection: Connection
  readonly frames = new FrameReader(NEW_BUFFERS)
  readonly payloads: Buffer[] = []
  heartbeatCount = 0
  readonly #lines: string[] = []

  constructor(connection: Connection) {
    this.connection = connection
    connection.start({
      data: (chunk) => {
        this.frames.push(chunk)
        while (this.frames.next()) this.#record(this.frames)
      },
      drained: () => undefined,
      closed: () => this.#lines.push('closed'),
    })
  }

  write(...frames: Buffer[]): void {
    this.connection.write(Buffer.concat(frames))
  }

  /** Returns the frames since the last call, with their main fields. */
  take(): string[] {
    return this.#lines.splice(0)
  }

  #record({ body, isHeader }: FrameReader): void {
    if (isHeader) this.#lines.push('header')
    else if (body.hasMore) {
      checkValue(new Reader(body.buffer, body.at, body.end))
      this.#lines.push(lineOf(body))
      if (body.hasMore) this.payloads.push(Buffer.from(body.buffer.subarray(body.at, body.end)))
    } else this.heartbeatCount++
  }
}

function lineOf(reader: Reader): string {
  const name = NAMES.get(reader.descriptor())
  if (!name) return ''
  const fields = reader.list()
  return name === 'error' ? `${fields.text()}` : `${name} ${DETAILS[name]?.(fields) ?? ''}`.trim()
}

const DETAILS: Readonly<Record<string, (fields: Reader) => string | number>> = {
  saslOutcome: (fields) => fields.integer(),
  flow: (fields) => `${fields.skip(5).integer()}+${fields.integer()}`,
  transfer: (fields) => `${fields.skip().integer()}${fields.skip(3).flag() ? ' more' : ''}`,
  disposition: (fields) => `${fields.skip().integer()}..${fields.integer()} ${lineOf(fields.skip())}`,
  transactionalState: (fields) => lineOf(fields.skip()),
  rejected: lineOf,
  detach: (fields) => lineOf(fields.skip(2)),
  close: lineOf,
}
