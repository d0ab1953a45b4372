import { poll } from '../peer/interruption.ts'
import { Remoting } from '../peer/remoting.ts'
import { type GeneratorKind, type GeneratorOptions, generate } from './generator.ts'

/**
 * Loads for a broker. `json1` is `json` with one outstanding request on one connection; `paced` is
 * the same at 1,000 requests per second.
 */
export type RawKind = Exclude<GeneratorKind, 'echo' | 'nats'> | 'json1' | 'paced'

/** Generator options of the loads that differ from the default. */
export const shapeOf: Readonly<Record<RawKind, Partial<GeneratorOptions>>> = {
  json: {},
  json1: { connections: 1, window: 1 },
  paced: { connections: 1, window: 8, rate: 1000 },
  bin: {},
  batch32: {},
  pulljson: { window: 8 },
}

/**
 * Whether the requests of a load arrive one at a time, so that the server cannot process them in
 * groups.
 */
export function isLone(kind: RawKind): boolean {
  return kind === 'json1' || kind === 'paced'
}

const QUEUES = 4

/** @param preload number of messages that are sent first and then pulled repeatedly */
export async function loadOf(
  kind: RawKind,
  port: number,
  { body, preload }: { readonly body: number; readonly preload: number },
): Promise<GeneratorOptions> {
  const topic = `bench_raw_${kind}`
  if (kind !== 'pulljson') {
    const sent = kind === 'json1' || kind === 'paced' ? 'json' : kind
    return { kind: sent, port, topic, queues: QUEUES, ...shapeOf[kind] }
  }
  // several connections would not fill the queues equally
  await generate({ kind: 'json', port, topic, queues: QUEUES, body, count: preload, connections: 1 })
  const end = await commonMaxOffset(port, topic, preload / QUEUES)
  return { kind, port, topic, queues: QUEUES, 'pull-max': end, ...shapeOf[kind] }
}

/** Offset up to which every queue holds messages, once the broker can serve them all. */
async function commonMaxOffset(port: number, topic: string, wanted: number): Promise<number> {
  const broker = await Remoting.open(port)
  const attempt = async (): Promise<number | false> => {
    const offsets: number[] = []
    for (let queue = 0; queue < QUEUES; queue++) offsets.push(await broker.maxOffset(topic, queue))
    const least = Math.min(...offsets)
    return least >= Math.floor(wanted) && least
  }
  try {
    return await poll(attempt, { what: `${wanted} messages in each queue of ${topic}`, withinMs: 30_000 })
  } finally {
    broker.close()
  }
}
