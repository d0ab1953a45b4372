import assert from 'node:assert/strict'
import { Remoting } from '../peer/remoting.ts'
import { type GeneratorOptions, type GeneratorResult, generate } from '../raw/generator.ts'

export const MIB = 2 ** 20
export const GIB = 2 ** 30
export const TOPIC = 'dense'
export const BODY_BYTES = 1024
/** About what a message of the generator takes in the log. */
export const RECORD_BYTES = 1243
/** Messages per second that make 10 MiB of log. */
export const STEADY_RATE = Math.round((10 * MIB) / RECORD_BYTES)
export const ONE_QUEUE = { kind: 'json', topic: TOPIC, queues: 1, connections: 1, body: BODY_BYTES } as const

const PULL_MESSAGE = 11
const PULL_FIELDS = {
  ...{ consumerGroup: 'bench_tiering', queueId: '0', maxMsgNums: '32', sysFlag: '4', commitOffset: '0' },
  ...{ suspendTimeoutMillis: '0', subscription: '*', subVersion: '0', expressionType: 'TAG' },
}
const QUEUE_OFFSET_AT = 20

export type Sends = Partial<GeneratorOptions>

export interface Pulled {
  /** Of whole records. */
  readonly bytes: number
  readonly firstMs: number
  readonly seconds: number
}

export async function send(port: number, sends: Sends, until?: Promise<unknown>): Promise<GeneratorResult> {
  const result = await generate({ port, ...ONE_QUEUE, ...sends }, until && { until })
  assert.equal(result.refused, 0, 'the broker has refused sends')
  return result
}

/** Reads these offsets of the first queue with one pull at a time, as the Java client does. */
export function pull(port: number, topic: string, from: number, end: number): Promise<Pulled> {
  return withConnection(port, async (connection) => {
    const beganMs = performance.now()
    let [bytes, firstMs] = [0, 0]
    for (let offset = from; offset < end; ) {
      const fields = { ...PULL_FIELDS, topic, queueOffset: String(offset) }
      const { body, code, remark } = await connection.call(PULL_MESSAGE, fields, 30_000)
      assert.equal(code, 0, `${topic} at ${offset}: ${code} ${remark}`)
      firstMs ||= performance.now() - beganMs
      bytes += body.length
      for (let at = 0; at < body.length; at += body.readUInt32BE(at))
        assert.equal(body.readUIntBE(at + QUEUE_OFFSET_AT + 2, 6), offset++)
    }
    return { bytes, firstMs, seconds: (performance.now() - beganMs) / 1000 }
  })
}

export async function withConnection<Result>(
  port: number,
  work: (connection: Remoting) => Promise<Result>,
): Promise<Result> {
  const connection = await Remoting.open(port, 10_000)
  try {
    return await work(connection)
  } finally {
    connection.close()
  }
}
