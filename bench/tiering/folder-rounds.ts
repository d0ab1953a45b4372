// A round writes one file's worth through to a tier in a folder, and reads as many older messages from there.
import assert from 'node:assert/strict'
import { pathToFileURL } from 'node:url'
import { type TestEnd, testFolder } from '../../test/harness/test-end.ts'
import { touchMemory } from '../measure/page-cache.ts'
import { cpuS, ioCount, jitCpuS } from '../measure/process-stats.ts'
import type { Bench } from '../parts/bench.ts'
import { BODY_BYTES, GIB, MIB } from './loads.ts'
import { fileBytesOf, TieredBroker } from './tiered-broker.ts'

const WARM_FILES = 2
const READ_AHEAD_BYTES = 16 * MIB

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

export async function measureRounds(
  bench: Bench,
  { label, pid, tiered }: FolderServer,
  load: FolderLoad,
): Promise<void> {
  const count = Math.round(fileBytesOf(bench) / load.recordBytes)
  const gib = (count * BODY_BYTES) / GIB
  const usedS = (): number => cpuS([pid]) - jitCpuS([pid])
  // each round ends in the middle of a file
  const ahead = Math.round(count / 2)
  // the size of a record is an estimate, and no read may reach that file
  const readEnd = (files: number): number => files * count - Math.round(count / 4)
  await load.write(ahead + WARM_FILES * count)
  await tiered(ahead + WARM_FILES * count)
  await load.read(0, readEnd(WARM_FILES))
  for (let files = WARM_FILES + 1; files <= WARM_FILES + bench.runs; files++) {
    touchMemory(bench.storeParent, 4 * fileBytesOf(bench))
    const beganS = usedS()
    await load.write(count)
    await tiered(ahead + files * count)
    const [writtenS, readBytes] = [usedS(), ioCount(pid, 'rchar')]
    await load.read(readEnd(files - 1), readEnd(files))
    const readS = usedS()
    // RocketMQ keeps its local log, but maps it, which this counter does not see
    assert.ok(
      ioCount(pid, 'rchar') - readBytes > gib * GIB - READ_AHEAD_BYTES,
      `${label} has not read from its tier`,
    )
    bench.note(label, `${load.name}: write through to the folder, CPU s/GiB`, (writtenS - beganS) / gib)
    bench.note(label, `${load.name}: read from the folder, CPU s/GiB`, (readS - writtenS) / gib)
  }
}
