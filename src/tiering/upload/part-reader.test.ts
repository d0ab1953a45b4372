import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { type FilePart, PartReader } from './part-reader.ts'

const [KIB, MIB] = [2 ** 10, 2 ** 20]
const FILE = new SeededRandom(1).bytes(3 * MIB)

interface Read {
  readonly at: number
  readonly target: Buffer
}

function partOf(fileAt: number, bytes: number, reads: Read[] = []): FilePart {
  const read: FilePart['read'] = async (target, at) => {
    reads.push({ at: fileAt + at, target })
    return FILE.subarray(fileAt + at).copy(target)
  }
  return { bytes, fileAt, read }
}

/** A reader beside an event loop that is busy for `otherMs` in each turn. Each chunk takes `chunkMs`. */
function readerWith({ chunkMs = 0, otherMs = 0 } = {}) {
  const clock = new VirtualClock(0)
  const reader = new PartReader(clock)
  return async (parts: readonly FilePart[], countMax = Number.POSITIVE_INFINITY) => {
    const chunks: { content: Buffer; turn: number }[] = []
    let [turn, isDone] = [0, false]
    const endTurn = (): void => {
      turn++
      clock.pass(otherMs)
      if (!isDone) clock.endOfTurn(endTurn)
    }
    const read = async (): Promise<void> => {
      for await (const chunk of reader.chunksOf(parts)) {
        clock.pass(chunkMs)
        if (chunks.push({ content: Buffer.from(chunk), turn }) === countMax) break
      }
      isDone = true
    }
    endTurn()
    await Promise.all([read(), clock.settle()])
    return chunks
  }
}

describe('PartReader', () => {
  it('yields zeros past the end of a file, also from a used buffer', async () => {
    const chunks = await readerWith()([partOf(5, 2 * MIB), partOf(9, 0), partOf(3 * MIB - 7, 5000)])
    const expected = [FILE.subarray(5, 5 + 2 * MIB), FILE.subarray(-7), Buffer.alloc(4993)]
    assert.ok(Buffer.concat(chunks.map(({ content }) => content)).equals(Buffer.concat(expected)))
  })

  it('reads the same whole blocks of the log in each pass', async () => {
    for (const otherMs of [0, 10]) {
      const reads: Read[] = []
      await readerWith({ otherMs })([partOf(4000, 2 * MIB, reads)])
      assert.deepEqual(
        reads.map(({ at }) => at),
        [4000, 4096, 4096 + MIB],
      )
    }
  })

  it('yields a small chunk per turn while the event loop has nothing else to do', async () => {
    const chunks = await readerWith({ chunkMs: 0.25 })([partOf(0, 2 * MIB)])
    assert.deepEqual(new Set(chunks.map(({ content }) => content.length)), new Set([128 * KIB]))
    assert.equal(new Set(chunks.map(({ turn }) => turn)).size, chunks.length)
  })

  it('yields whole reads while the event loop is busy', async () => {
    const chunks = await readerWith({ otherMs: 10 })(Array(8).fill(partOf(0, MIB)))
    assert.equal(chunks.at(-1)?.content.length, MIB)
  })

  it('uses a buffer again, unless its pass has ended early', async () => {
    const [read, reads]: [ReturnType<typeof readerWith>, Read[]] = [readerWith(), []]
    for (const countMax of [undefined, 1, undefined]) await read([partOf(0, MIB, reads)], countMax)
    const [first, second, third] = reads.map(({ target }) => target.buffer)
    assert.deepEqual([first === second, second === third], [true, false])
  })
})
