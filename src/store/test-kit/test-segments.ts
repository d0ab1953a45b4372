import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { runToEnd } from '../../base/steps.ts'
import { RecordDraft } from '../../protocol/message/record-draft.ts'
import { RecordScan, recordsIn } from '../../protocol/message/record-scan.ts'
import { MessageSysFlag } from '../../protocol/message/sys-flag.ts'
import type { ObjectReader } from '../segments/remote-pieces.ts'
import type { SegmentChange } from '../segments/run-change.ts'
import { storedKeysOf } from '../segments/segment-keys.ts'
import type { WriterOptions } from '../segments/segment-writer.ts'
import { Segments } from '../segments/segments.ts'
import { TEST_START_MS, testHost, testSettings } from './test-store.ts'

/** Returns records of three queues of `T` in log order, with gaps and batches. */
export function randomRecords(seed: number, count: number): RecordScan[] {
  const random = new SeededRandom(seed)
  const below = (end: number): number => random.u32() % end
  const ends = [0, 7, 2 ** 33]
  // the keys of positions wrap here
  let position = 2 ** 38 - 2000
  return Array.from({ length: count }, (_, index) => {
    const [queueId, span] = [below(3), below(5) === 0 ? 2 + below(150) : 1]
    const queueOffset = (ends[queueId] as number) + (below(4) === 0 ? below(5) : 0)
    ends[queueId] = queueOffset + span
    const body = random.bytes(span + below(below(20) === 0 ? 900 : 40))
    const properties = Buffer.from(`INNER_NUM\u0001${span}\u0002KEYS\u0001k${index % 7}\u0002`)
    const draft = Object.assign(new RecordDraft(), {
      ...{ queueId, queueOffset, body, bodyEnd: body.length, properties, propertiesEnd: properties.length },
      ...{ topic: Buffer.from('T'), bornHost: Buffer.alloc(8), storeHost: Buffer.alloc(8) },
      ...{ storeTimestampMs: TEST_START_MS + index, sysFlag: span > 1 ? MessageSysFlag.INNER_BATCH : 0 },
    })
    const [buffer, record] = [Buffer.alloc(draft.bytes), new RecordScan()]
    position += draft.put(buffer, 0, position)
    record.readChecked(buffer, 0)
    return record
  })
}

/** The form in which tests compare records. */
export function textsOf(records: Iterable<RecordScan>): string[] {
  return Array.from(records, ({ at, buffer, bytes }) => buffer.toString('base64', at, at + bytes)).sort()
}

export function emptyStoreDisk(record = false): FaultyDisk {
  const disk = new FaultyDisk({
    clock: new VirtualClock(TEST_START_MS),
    record,
    capacityBytes: 64 * 1024 * 1024,
  })
  for (const dir of ['/store/ternmq', '/store/commitlog']) disk.mkdirSync(dir)
  for (const dir of ['/', '/store']) disk.syncDirSync(dir)
  return disk
}

/** Opened segments without a log. */
export class TestSegments {
  readonly disk: FaultyDisk
  readonly segments: Segments
  bucket: ObjectReader | undefined
  readonly #clock = new VirtualClock(TEST_START_MS)

  constructor(disk = emptyStoreDisk(), hasReplicas = false, place = testSettings()) {
    this.disk = disk
    const host = testHost(disk, this.#clock)
    this.segments = new Segments({
      host,
      place,
      keysOf: storedKeysOf,
      tier: () => this.bucket && { ...this.bucket, deletionsFrom: 0, hurry: () => undefined },
      hasReplicas: () => hasReplicas,
    })
    runToEnd(this.segments.opening())
  }

  settled<Value>(work: Promise<Value>): Promise<Value> {
    return this.#clock.advanceUntilSettled(work, 10_000)
  }

  /** Writes records into small blocks and files, and commits them. */
  async add(
    records: readonly RecordScan[],
    change: SegmentChange = {},
    options: Partial<WriterOptions> = {},
  ): Promise<void> {
    const writer = this.segments.writer({
      logEnd: 2 ** 39,
      bufferBytes: 3000,
      blockBytes: 500,
      fileBytes: 8000,
      ...options,
    })
    try {
      for (const record of records) if (writer.add(record)) await this.settled(writer.flush())
      await this.commit({ ...change, add: await this.settled(writer.finish()) })
    } finally {
      await writer.abort()
    }
  }

  commit(change: SegmentChange): Promise<void> {
    return this.settled(this.segments.commit(change))
  }

  /** All records that readers get. */
  texts(): string[] {
    const blocks = [0, 1, 2].flatMap((queueId) => [
      ...this.segments.reads.recordsSync({ topic: 'T', queueId, from: 0, end: 2 ** 40 }),
    ])
    return textsOf(recordsIn(Buffer.concat(blocks)))
  }

  /** @returns the number of bytes that were verified */
  async check(): Promise<number> {
    let sum = 0
    for (const segment of this.segments.all)
      for await (const bytes of this.segments.reads.check(segment)) sum += bytes
    return sum
  }

  /** Paths of the segments on the disk. */
  files(): string[] {
    return this.disk.listSync('/store/commitlog/segments').map((name) => `/store/commitlog/segments/${name}`)
  }
}
