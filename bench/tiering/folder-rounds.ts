// A round writes two files' worth through to a tier in a folder, and reads as many older messages from there.
import assert from 'node:assert/strict'
import { pathToFileURL } from 'node:url'
import { type TestEnd, testFolder } from '../../test/harness/test-end.ts'
import { touchMemory } from '../measure/page-cache.ts'
import { cpuS, ioCount, jitCpuS } from '../measure/process-stats.ts'
import type { Bench } from '../parts/bench.ts'
import { BODY_BYTES, GIB } from './loads.ts'
import { fileBytesOf, TieredBroker } from './tiered-broker.ts'

const ROUND_FILES = 2

export interface FolderServer {
  readonly label: string
  readonly pid: number
  /** Waits until it has moved what it can of so many messages, and serves these only from its tier. */
  tiered(count: number): Promise<void>
}

export interface FolderLoad {
  readonly name: string
  /** About what a message takes in the log. */
  readonly recordBytes: number
  write(count: number): Promise<unknown>
  read(from: number, end: number): Promise<unknown>
}

export async function ternmqOnFolder(
  t: TestEnd,
  bench: Bench,
): Promise<FolderServer & { broker: TieredBroker }> {
  const tieredStoreUrl = pathToFileURL(testFolder(t, bench.storeParent)).href
  const settings = { tieredStoreUrl, tieredStoreUploadIntervalMs: 1000 }
  const broker = await TieredBroker.start(t, bench, { settings, protocols: ['kafka'] })
  return {
    label: 'ternmq',
    pid: broker.pid,
    broker,
    tiered: () => broker.archived().then(() => broker.evict()),
  }
}

/** The first round is the warm-up. */
export async function measureRounds(
  bench: Bench,
  { label, pid, tiered }: FolderServer,
  load: FolderLoad,
): Promise<void> {
  const roundBytes = ROUND_FILES * fileBytesOf(bench)
  const count = Math.round(roundBytes / load.recordBytes)
  const gib = (count * BODY_BYTES) / GIB
  const usedS = (): number => cpuS([pid]) - jitCpuS([pid])
  // each round ends in the middle of a file, and no read reaches that file
  const ahead = Math.round((1.5 * count) / ROUND_FILES)
  await load.write(ahead)
  for (let round = 0; round <= bench.runs; round++) {
    touchMemory(bench.storeParent, 2 * roundBytes)
    const beganS = usedS()
    await load.write(count)
    await tiered(ahead + (round + 1) * count)
    const [writtenS, readBytes] = [usedS(), ioCount(pid, 'rchar')]
    await load.read(round * count, (round + 1) * count)
    const readS = usedS()
    // RocketMQ keeps its local log, but maps it, which this counter does not see
    assert.ok(ioCount(pid, 'rchar') - readBytes > 0.9 * gib * GIB, `${label} has not read from its tier`)
    if (round === 0) continue
    bench.note(label, `${load.name}: write through to the folder, CPU s/GiB`, (writtenS - beganS) / gib)
    bench.note(label, `${load.name}: read from the folder, CPU s/GiB`, (readS - writtenS) / gib)
  }
}
