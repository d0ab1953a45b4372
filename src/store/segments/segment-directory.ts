import type { Run, Segment, VolumeMember, WrittenRun } from './run.ts'
import { tableEnd, tablesOf } from './segment-format.ts'
import { memberSegment } from './volume.ts'

type RunRow = readonly [
  topicIndex: number,
  queueId: number,
  from: number,
  end: number,
  bytes: number,
  firstPosition: number,
  lastPosition: number,
  firstStoredMs: number,
  lastStoredMs: number,
  endBlock: number,
  note: string,
  aheadMs: number,
  /** The run's latest producer timestamp. JSON stores Infinity as null. */
  latestMs?: number | null,
]

/** A segment's table of contents: its runs and the sizes of its tables. Stored as JSON at the end of the file. */
export interface SegmentDirectory {
  readonly name: string
  readonly logEnd: number
  readonly label: string
  readonly recordBytes: number
  readonly timeCount?: number | undefined
  readonly lookupCount: number
  readonly fences?: readonly number[] | undefined
  readonly members?: readonly VolumeMember[]
  readonly topics: readonly string[]
  readonly runs: readonly RunRow[]
}

/** Whether data of a topic at a log offset predates the deletion of that topic. */
export type IsDeleted = (what: Pick<Run, 'topic' | 'lastPosition'>) => boolean

export function directoryOf(
  head: Omit<SegmentDirectory, 'topics' | 'runs'>,
  written: readonly WrittenRun[],
): SegmentDirectory {
  const topics = new Map<string, number>()
  const runs = written.map((run): RunRow => {
    const topicIndex = topics.get(run.topic) ?? topics.size
    topics.set(run.topic, topicIndex)
    const positions = [run.firstPosition, run.lastPosition] as const
    const times = [run.firstStoredMs, run.lastStoredMs] as const
    return [
      topicIndex,
      run.queueId,
      run.from,
      run.end,
      run.bytes,
      ...positions,
      ...times,
      run.endBlock,
      run.note,
      run.aheadMs,
      run.latestMs,
    ]
  })
  return { ...head, topics: [...topics.keys()], runs }
}

/** A segment built from its directory. At first, all its runs count as valid. */
export class SegmentFromDirectory implements Segment {
  readonly name: string
  readonly bytes: number
  readonly logEnd: number
  readonly label: string
  readonly layout: Segment['layout']
  readonly members: Segment['members']
  readonly recordBytes: number
  object: string | undefined
  writtenCrc: number | undefined
  isRemote = false
  hasDeleted = false
  named: readonly Run[]
  readonly #isDeleted: IsDeleted

  constructor(directory: SegmentDirectory, directoryBytes: number, isDeleted: IsDeleted) {
    this.name = directory.name
    this.logEnd = directory.logEnd
    this.label = directory.label
    this.#isDeleted = isDeleted
    const runs = runsIn(directory, this)
    this.named = runs
    this.layout = {
      recordBytes: directory.recordBytes,
      timeCount: directory.timeCount,
      lookupCount: directory.lookupCount,
      blockCount: runs.at(-1)?.endBlock ?? 0,
      runCount: runs.length,
      directoryBytes,
      firstPosition: runs.reduce((min, run) => Math.min(min, run.firstPosition), this.logEnd),
      lastPosition: runs.reduce((max, run) => Math.max(max, run.lastPosition), 0),
      firstStoredMs: runs.reduce(
        (min, run) => (run.bytes > 0 ? Math.min(min, run.firstStoredMs) : min),
        Number.MAX_SAFE_INTEGER,
      ),
      lastStoredMs: runs.reduce((max, run) => Math.max(max, run.lastStoredMs), 0),
      fences: directory.fences,
    }
    this.members = directory.members?.map((member) => memberSegment(member, this.label))
    const { blocksCopy, times } = tablesOf(this.layout)
    this.recordBytes = this.members?.reduce((sum, each) => sum + each.recordBytes, 0) ?? times.at
    this.bytes = tableEnd(blocksCopy) + 2 * directoryBytes
  }

  get runs(): readonly Run[] {
    return this.named.some(this.#isDeleted) ? this.named.filter((run) => !this.#isDeleted(run)) : this.named
  }
}

function runsIn({ runs, topics }: SegmentDirectory, segment: Segment): Run[] {
  return runs.map((row, index) => ({
    topic: topics[row[0]] as string,
    queueId: row[1],
    from: row[2],
    end: row[3],
    bytes: row[4],
    firstPosition: row[5],
    lastPosition: row[6],
    firstStoredMs: row[7],
    lastStoredMs: row[8],
    firstBlock: runs[index - 1]?.[9] ?? 0,
    endBlock: row[9],
    note: row[10],
    aheadMs: row[11],
    latestMs: row[12] ?? Number.POSITIVE_INFINITY,
    segment,
    index,
    isCut: false,
  }))
}
