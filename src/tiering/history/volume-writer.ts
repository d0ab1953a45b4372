import { MqError } from '../../base/errors.ts'
import type { File } from '../../base/host.ts'
import { highestOf, lowestOf, pushAll } from '../../base/lists.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../base/work-slices.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { writeFully } from '../../store/segments/file-writes.ts'
import { encodeJsonFrame } from '../../store/segments/json-frame.ts'
import type { ManifestEntry } from '../../store/segments/manifest.ts'
import { memberRunsOf } from '../../store/segments/member-runs.ts'
import type { Run, Segment, VolumeMember, WrittenRun } from '../../store/segments/run.ts'
import { directoryOf, type SegmentDirectory } from '../../store/segments/segment-directory.ts'
import { logEndOf } from '../../store/segments/segment-files.ts'
import {
  encodePage,
  isPageIntact,
  PAGE_VALUES,
  pageOf,
  pageSeed,
  ROW_VALUES,
  rowValues,
  tableEnd,
  VALUES_PER_REQUEST_MAX,
  valueIn,
} from '../../store/segments/segment-format.ts'
import { memberRow } from '../../store/segments/volume.ts'

/** A volume keeps every eighth of each member segment's lookup table samples (fences), to save memory. */
const FENCE_STEP = 8

/** Writes a volume: one index over several segments in the bucket (src/tiering/README.md#volumes). */
export class VolumeWriter {
  readonly #store: MessageStore
  readonly #name: string
  readonly #file: File
  readonly #members = new Map<Segment, number>()
  readonly #runs: WrittenRun[] = []
  readonly #unwrittenValues: number[] = []
  /** The latest timestamp of each row of the block table. A row stands for one run of a member segment. */
  readonly #times: number[] = []
  #bytes = 0

  constructor(store: MessageStore, { file, name }: { readonly name: string; readonly file: File }) {
    this.#store = store
    this.#name = name
    this.#file = file
  }

  /** Writes the volume that indexes these segments. @throws MqError busy; the disk's error */
  async write(folded: readonly Segment[]): Promise<{ entry: ManifestEntry; directory: SegmentDirectory }> {
    const { clock, segments } = this.#store
    const [name, slices, chosen] = [this.#name, new WorkSlices(clock), new Set(folded)]
    // The time table comes first in the file, so reserve room for the most rows that the runs can have.
    const timeCount = folded.reduce(
      (sum, { layout, members, runs }) => sum + runs.length + (members ? layout.blockCount : 0),
      0,
    )
    const recordBytes = tableEnd({ at: 0, valueCount: timeCount })
    this.#bytes = recordBytes
    // Sort the queues the same way in all volumes, so that a later merge reads each volume sequentially.
    for (const topic of segments.topics().sort()) {
      for (const queueId of segments.queueIdsOf(topic).sort((one, other) => one - other)) {
        for (const chain of chainsIn(segments.runsOf({ topic, queueId }), chosen)) await this.#addChain(chain)
        if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
      }
    }
    await this.#writePages(this.#unwrittenValues)
    await this.#copyTable(recordBytes)
    await this.#writeTimes(timeCount)
    const label = folded[0]?.label ?? ''
    const head = { name, logEnd: logEndOf(name), label, recordBytes, timeCount, lookupCount: 0 }
    const directory = directoryOf({ ...head, members: [...this.#members.keys()].map(memberOf) }, this.#runs)
    const sealed = encodeJsonFrame(directory)
    await this.#append([sealed, sealed])
    const entry: ManifestEntry = {
      name,
      bytes: this.#bytes,
      directoryBytes: sealed.length,
      whole: [[0, this.#runs.length]],
      parts: [],
    }
    return { entry, directory }
  }

  async #addChain(chain: readonly Run[]): Promise<void> {
    const firstBlock = this.#times.length
    let [bytes, lastStoredMs] = [0, 0]
    for (const outer of chain) {
      for (const run of outer.segment.members ? await memberRunsOf(this.#store.segments, outer) : [outer]) {
        const member = this.#members.get(run.segment) ?? this.#members.size
        this.#members.set(run.segment, member)
        bytes += run.bytes
        // Carry the previous time forward, because a run without records has none.
        lastStoredMs = Math.max(lastStoredMs, run.lastStoredMs)
        pushAll(this.#unwrittenValues, rowValues({ ...memberRow(run, member), lastStoredMs }))
        this.#times.push(run.latestMs)
      }
    }
    this.#runs.push({
      ...(chain[0] as Run),
      end: (chain.at(-1) as Run).end,
      firstPosition: lowestOf(chain.map((run) => run.firstPosition)),
      lastPosition: highestOf(chain.map((run) => run.lastPosition)),
      aheadMs: highestOf(chain.map((run) => run.aheadMs)),
      latestMs: highestOf(chain.map((run) => run.latestMs)),
      firstStoredMs: chain.find((run) => run.bytes > 0)?.firstStoredMs ?? 0,
      ...{ bytes, lastStoredMs, firstBlock, endBlock: this.#times.length },
    })
    while (this.#unwrittenValues.length >= VALUES_PER_REQUEST_MAX)
      await this.#writePages(this.#unwrittenValues.splice(0, VALUES_PER_REQUEST_MAX))
  }

  async #writeTimes(count: number): Promise<void> {
    if (this.#times.length > count) throw new MqError('busy', 'the history has changed meanwhile')
    const end = this.#bytes
    this.#bytes = 0
    await this.#writePages(Array.from({ length: count }, (_, row) => this.#times[row] ?? 0))
    this.#bytes = end
  }

  async #copyTable(tableAt: number): Promise<void> {
    const table = { at: tableAt, valueCount: this.#times.length * ROW_VALUES }
    const group = Buffer.alloc(tableEnd({ at: 0, valueCount: VALUES_PER_REQUEST_MAX }))
    for (let first = 0; first < table.valueCount; first += VALUES_PER_REQUEST_MAX) {
      const [groupAt, end] = [
        pageOf(table, first).at,
        Math.min(first + VALUES_PER_REQUEST_MAX, table.valueCount),
      ]
      const values: number[] = []
      await this.#file.read(group, groupAt)
      for (let from = first; from < end; from += PAGE_VALUES) {
        const { at, bytes } = pageOf(table, from)
        const page = group.subarray(at - groupAt, at - groupAt + bytes)
        if (!isPageIntact(page, pageSeed(this.#name, at)))
          throw new MqError('busy', 'the disk has damaged a new index')
        for (let index = from; index < Math.min(from + PAGE_VALUES, end); index++)
          values.push(valueIn(page, index))
      }
      await this.#writePages(values)
    }
  }

  #writePages(values: readonly number[]): Promise<void> {
    const [all, pages] = [Float64Array.from(values), [] as Buffer[]]
    for (let first = 0; first < all.length; first += PAGE_VALUES) {
      const at = tableEnd({ at: this.#bytes, valueCount: first })
      pages.push(encodePage(all.subarray(first, first + PAGE_VALUES), pageSeed(this.#name, at)))
    }
    return this.#append(pages)
  }

  async #append(parts: readonly Buffer[]): Promise<void> {
    if (!this.#store.isOpen) throw new MqError('shuttingDown', 'the store is closed')
    const content = Buffer.concat(parts)
    await writeFully(this.#file, content, this.#bytes)
    this.#bytes += content.length
  }
}

/** Groups a queue's runs in the chosen segments into chains of consecutive runs. */
function chainsIn(runs: readonly Run[], chosen: ReadonlySet<Segment>): Run[][] {
  const chains: Run[][] = []
  for (const [index, run] of runs.entries()) {
    if (!chosen.has(run.segment)) continue
    const last = chains.at(-1)
    if (last && last.at(-1) === runs[index - 1]) last.push(run)
    else chains.push([run])
  }
  return chains
}

function memberOf({ bytes, layout, logEnd, name, object }: Segment): VolumeMember {
  const { fences } = layout
  const thinned =
    fences && fences.length > FENCE_STEP ? fences.filter((_, index) => index % FENCE_STEP === 0) : fences
  return { name, object, bytes, logEnd, layout: { ...layout, fences: thinned } }
}
