import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import type { Random } from '#ternmq/base/host.ts'
import { withBytesChanged, withTokensChanged } from '../../test/fuzz/mutation.ts'
import type { AllPorts } from '../peer/all-protocols.ts'

/** The protocols with queues send to this one, and consumers of other protocols read it. */
export const SHARED_QUEUE = 'fuzzed'

export type Change = (bytes: Buffer) => Buffer

/** The valid frames of one protocol. */
export interface Corpus {
  readonly port: keyof AllPorts
  /**
   * Returns what a client writes on one connection.
   * @param change is for nested formats with a length or a checksum. It mostly returns its argument
   */
  frames(random: Random, change: Change): Buffer[]
  /** Changes the content of a frame and corrects its length, so that the change reaches the parser. */
  reframed(frame: Buffer, change: Change): Buffer
  /** Wraps all frames, after their changes. */
  readonly wrapped?: (random: Random, frames: Buffer[]) => Buffer[]
}

/** Returns the frames of one connection, of which about two are changed, repeated or omitted. */
export function changedFrames(corpus: Corpus, random: Random): Buffer[] {
  const change: Change = (bytes) =>
    (randomBelow(random, 5) === 0 ? withTokensChanged : withBytesChanged)(random, bytes)
  const valid = corpus.frames(random, (bytes) => (randomBelow(random, 4) === 0 ? change(bytes) : bytes))
  const frames = valid.flatMap((frame) => {
    if (randomBelow(random, valid.length) >= 2) return [frame]
    const kind = randomBelow(random, 10)
    if (kind < 2) return kind === 0 ? [] : [frame, frame]
    return [kind === 2 ? change(frame) : corpus.reframed(frame, change)]
  })
  return corpus.wrapped?.(random, frames) ?? frames
}

/** For frames that begin with the length of their rest, in four bytes. */
export function lengthPrefixed(frame: Buffer, change: Change, keptBytes = 0): Buffer {
  const changed = Buffer.concat([frame.subarray(0, 4 + keptBytes), change(frame.subarray(4 + keptBytes))])
  changed.writeUInt32BE(changed.length - 4)
  return changed
}

/** Returns the results of up to `countMax` calls, and of at least one. */
export function some<Item>(random: Random, countMax: number, draw: (index: number) => Item): Item[] {
  return Array.from({ length: 1 + randomBelow(random, countMax) }, (_, index) => draw(index))
}
