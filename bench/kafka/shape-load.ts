import { javaLoad, type WindowFigures } from './java-load.ts'
import type { LoadOptions } from './producer-load.ts'
import { CA_FILE } from './secure-settings.ts'
import type { Shape } from './shapes.ts'

/** Time until the size on disk is read. TernMQ writes its indexes every 10 s. */
const SETTLE_S = 11

export interface ShapeWindow extends WindowFigures {
  /** Of all clients, per record. */
  readonly requests: number
  /** What a consumer has received over the network, per record. */
  readonly fetchedBytes: number
}

export interface ShapeFigures {
  readonly name: string
  readonly diskBytes: number
  readonly produce: ShapeWindow
  /** Per delivery. */
  readonly backlog: ShapeWindow
  /** The CPU time is per record, with its producer and all its deliveries. */
  readonly live: ShapeWindow | undefined
}

/**
 * Runs ShapeLoad.java.
 * @param shapes all or none must be secure, like the server
 * @throws Error if a record is refused, or a consumer does not get what was sent
 */
export async function shapeLoad(
  options: Omit<LoadOptions, 'sizeBytes'> & { readonly settleS?: number },
  shapes: readonly Shape[],
  isTernmq: boolean,
): Promise<ShapeFigures[]> {
  const words = shapes.map((shape) => {
    const { batchBytes, codec, groups, livePerS, name, partitions, sizeBytes, topics } = shape
    const config = isTernmq && !shape.hasKeyIndex ? 'ternmq.key.index=false' : ''
    return [name, topics, partitions, sizeBytes, codec, batchBytes, groups, livePerS, config].join(';')
  })
  const ca = shapes.some(({ isSecure }) => isSecure) ? CA_FILE : ''
  const times = [options.warmS, options.laterWarmS, options.windowS, options.settleS ?? SETTLE_S]
  const window = await javaLoad<ShapeWindow>('ShapeLoad.java', options, [ca, ...times, ...words])
  return shapes.map(({ livePerS, name }) => ({
    name,
    diskBytes: window(`${name}: disk`).diskBytes,
    produce: window(`${name}: produce`),
    backlog: window(`${name}: backlog`),
    live: livePerS > 0 ? window(`${name}: live`) : undefined,
  }))
}
