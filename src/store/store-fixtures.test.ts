import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { gunzipSync, inflateSync } from 'node:zlib'
import { RealDisk } from '../base/host/real/real-disk.ts'
import { MemoryDisk } from '../base/host/simulated/memory-disk.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import type { Disk } from '../base/host.ts'
import { int32At, int64At } from '../protocol/bytes/big-endian.ts'
import { javaHashCode } from '../protocol/bytes/java-hash.ts'
import { decodeMessage } from '../protocol/message/message-codec.ts'
import { RecordScan } from '../protocol/message/record-scan.ts'
import { skipAllGaps } from './commit-log/log-gap.ts'
import { LogWalk } from './commit-log/log-walk.ts'
import { indexHash } from './index/index-keys.ts'
import { IndexService } from './index/index-service.ts'
import { type ArchiveEntry, filesBelow, readArchive, unpack } from './test-kit/test-archive.ts'
import { keyOffsets } from './test-kit/test-history.ts'
import { TEST_START_MS, TestStore, testHost, testSettings } from './test-kit/test-store.ts'

const FIXTURES = new URL('../../test/fixtures/store-5x/', import.meta.url)
const STORES = ['store-clean', 'store-kill9', 'store-torn'] as const

type StoreName = (typeof STORES)[number]

interface Manifest {
  readonly stores: Record<
    StoreName,
    {
      readonly expectedEndAfterRecovery: number
      readonly messagesBelowEnd: number
      readonly maxOffsetPerQueue: Record<string, Record<string, number>>
    }
  >
}

interface SentLine {
  readonly kind: string
  readonly topic: string
  readonly keys: string
  readonly bodySha256: string
  readonly queueId: number
  readonly queueOffset: number
  readonly msgId: string
}

const manifest: Manifest = JSON.parse(readFileSync(new URL('manifest.json', FIXTURES), 'utf8'))
const sentLines: SentLine[] = gunzipSync(readFileSync(new URL('sent.jsonl.gz', FIXTURES)))
  .toString()
  .trim()
  .split('\n')
  .map((line) => JSON.parse(line))

/** Returns the store's files, except the large ones of timers, which are not read. */
function entriesOf(name: StoreName): ArchiveEntry[] {
  const entries = readArchive(readFileSync(new URL(`${name}.tar.gz`, FIXTURES)))
  return entries.filter(({ path }) => !path.startsWith('timer'))
}

function storeOn(disk: Disk, rootDir: string): TestStore {
  const settings = testSettings({
    rootDir,
    commitLogDir: `${rootDir}/commitlog`,
    commitLogFileBytes: 1_048_576,
    consumeQueueFileBytes: 6000,
    index: { slotCount: 100, entryCount: 400 },
    // the fixture is older than any retention time
    retention: { ...testSettings().retention, fileReservedHours: 1_000_000 },
  })
  return new TestStore(testHost(disk), settings)
}

/** Opens the store in memory. `prepare` can change its files before. */
function openFixture(name: StoreName, prepare: (disk: Disk) => void = () => undefined): TestStore {
  const disk = new MemoryDisk({ clock: new VirtualClock(TEST_START_MS) })
  unpack(entriesOf(name), disk, '/store')
  prepare(disk)
  const test = storeOn(disk, '/store')
  test.store.open()
  return test
}

/**
 * Returns the first place of a message that a client has sent: delayed messages, timers and half
 * messages wait in queues of the broker.
 */
function placeOf({ kind, topic, queueId, queueOffset }: SentLine): {
  topic: string
  queueId: number
  offset: number
} {
  if (kind.startsWith('timer')) return { topic: 'rmq_sys_wheel_timer', queueId: 0, offset: queueOffset }
  if (kind.startsWith('tx')) return { topic: 'RMQ_SYS_TRANS_HALF_TOPIC', queueId: 0, offset: queueOffset }
  const level = /^delay-level-(\d+)/.exec(kind)?.[1]
  if (level) return { topic: 'SCHEDULE_TOPIC_XXXX', queueId: Number(level) - 1, offset: queueOffset }
  return { topic, queueId, offset: queueOffset }
}

/**
 * Returns the SHA-256 of the body, computed as by the client, and the offset of the record;
 * undefined when the queue ends before.
 */
async function read(
  test: TestStore,
  place: ReturnType<typeof placeOf>,
): Promise<{ sha256: string; at: number } | undefined> {
  const { reader, queues } = test.store
  const queue = queues.existing(place.topic, place.queueId)
  assert(queue, `${place.topic}/${place.queueId} is missing`)
  const request = { queueOffset: place.offset, countMax: 1, bytesMax: 1, filter: undefined }
  while (reader.read(queue, request) === 'loading') await reader.load()
  if (reader.status !== 'FOUND') return undefined
  const bytes = Buffer.alloc(reader.slices.bytes)
  reader.slices.copyTo(bytes, 0)
  const scan = new RecordScan()
  const at = Number(bytes.readBigInt64BE(28))
  assert.equal(scan.read(bytes, 0, bytes.length, at), 'message', scan.reason)
  // a damaged record was skipped
  if (scan.queueOffset > place.offset) return undefined
  assert.deepEqual([scan.topic, scan.queueId, scan.queueOffset], [place.topic, place.queueId, place.offset])
  const body = bytes.subarray(scan.bodyAt, scan.bodyEnd)
  const whole = (scan.sysFlag & 1) !== 0 ? inflateSync(body) : body
  return { sha256: createHash('sha256').update(whole).digest('hex'), at }
}

/**
 * Compares a store with its manifest and with the client's list.
 * @param everyNth of this many messages, one is searched by its keys
 */
async function checkStore(test: TestStore, name: StoreName, everyNth = 10): Promise<void> {
  // RocketMQ cuts a log at a damaged record; here, all other records exist, as in the store from
  // which it was made
  const isDamaged = name === 'store-torn'
  const { expectedEndAfterRecovery, messagesBelowEnd, maxOffsetPerQueue } =
    manifest.stores[isDamaged ? 'store-kill9' : name]
  const { store } = test
  assert.equal(store.log.end, expectedEndAfterRecovery)
  const walk = new LogWalk(store.log.files, 0, skipAllGaps(store.log.end))
  while (walk.next());
  const count = messagesBelowEnd - (isDamaged ? 1 : 0)
  assert.deepEqual([walk.end, walk.recordCount], [expectedEndAfterRecovery, count])
  checkQueues(test, maxOffsetPerQueue)
  let missing = 0
  for (const [index, line] of sentLines.entries()) {
    const isLater = line.kind.startsWith('second-run') && name === 'store-clean'
    const found = isLater ? undefined : await read(test, placeOf(line))
    if (!found) {
      assert(isLater || isDamaged, `${JSON.stringify(line)} is missing`)
      missing++
      continue
    }
    assert.equal(found.sha256, line.bodySha256, JSON.stringify(line))
    if (index % everyNth === 0) await checkKeys(test, line, found.at)
  }
  assert(missing <= 1 || name === 'store-clean', `${missing} are missing`)
}

function checkQueues({ store }: TestStore, maxOffsets: Record<string, Record<string, number>>): void {
  for (const [topic, queues] of Object.entries(maxOffsets)) {
    for (const [queueId, maxOffset] of Object.entries(queues)) {
      assert.equal(store.queues.existing(topic, Number(queueId))?.maxOffset, maxOffset, `${topic}/${queueId}`)
    }
  }
}

/** Checks that the index finds a message by its unique key and by each of its keys. */
async function checkKeys(test: TestStore, line: SentLine, at: number): Promise<void> {
  const { topic } = placeOf(line)
  // messages of a batch have two unique keys, of which the last counts: that of the whole batch
  const uniqueKeys = line.kind.startsWith('batch') ? [] : [line.msgId]
  for (const key of [...uniqueKeys, ...line.keys.split(' ')]) {
    if (key === 'common') continue
    assert((await keyOffsets(test, topic, key)).includes(at), `${topic}#${key} does not lead to ${at}`)
  }
}

/** Hashes of the files that both RocketMQ and TernMQ write. */
function commonFiles(test: TestStore, folders: readonly string[]): Map<string, string> {
  const files = filesBelow(test.host.disk, '/store')
  const common = [...files].filter(([path]) => folders.some((folder) => path.startsWith(`/${folder}/`)))
  return new Map(common.map(([path, bytes]) => [path, createHash('sha256').update(bytes).digest('hex')]))
}

function remove(disk: Disk, path: string): void {
  if (!disk.statSync(path)?.isDirectory) {
    disk.unlinkSync(path)
    return
  }
  for (const name of disk.listSync(path)) remove(disk, `${path}/${name}`)
  disk.rmdirSync(path)
}

/** Returns all entries of the index by file: its header, and hash, offset and seconds of each entry. */
function indexContent(disk: Disk): { header: number[]; slots: number; count: number; entries: number[][] }[] {
  const files = filesBelow(disk, '/store/index')
  return [...files.values()].map((bytes) => {
    const header = [0, 8, 16, 24].map((at) => int64At(bytes, at))
    const entries = []
    for (let number = 1; number < int32At(bytes, 36); number++) {
      const at = 40 + 100 * 4 + number * 20
      entries.push([
        int32At(bytes, at),
        int64At(bytes, at + 4),
        int32At(bytes, at + 12),
        int32At(bytes, at + 16),
      ])
    }
    return { header, slots: int32At(bytes, 32), count: int32At(bytes, 36), entries }
  })
}

/** The entries of an index, without those of tags, which RocketMQ has only since 5.5. */
function keyEntries({ host, store }: TestStore): { hash: number; offset: number; storedMs: number }[] {
  return indexContent(host.disk)
    .flatMap(({ entries }) => entries)
    .flatMap(([hash = 0, offset = 0]) => {
      const { properties, storeTimestamp, topic } = decodeMessage(store.recordAt(offset) ?? Buffer.alloc(0))
      const isTag = hash === indexHash(javaHashCode(`${topic}#T#${properties.get('TAGS')}`))
      return isTag ? [] : [{ hash, offset, storedMs: storeTimestamp }]
    })
}

describe('A store written by RocketMQ 5.3.3', () => {
  it('opens after a clean stop with all its messages, and is not changed', async () => {
    let before = new Map<string, string>()
    const test = openFixture('store-clean', (disk) => {
      before = commonFiles(storeOn(disk, '/store'), ['commitlog', 'consumequeue', 'index'])
    })
    const { wasCleanStop, cut, wereQueuesRebuilt } = test.store.recovery ?? {}
    assert.deepEqual([wasCleanStop, cut, wereQueuesRebuilt], [true, undefined, false])
    await checkStore(test, 'store-clean', 1)
    assert.deepEqual(commonFiles(test, ['commitlog', 'consumequeue', 'index']), before)
    await test.store.close()
    assert.deepEqual(commonFiles(test, ['commitlog', 'consumequeue', 'index']), before)
  })

  it('opens after kill -9 with all its messages [sweep]', async () => {
    const test = openFixture('store-kill9')
    assert.deepEqual([test.store.recovery?.wasCleanStop, test.store.recovery?.cut], [false, undefined])
    await checkStore(test, 'store-kill9')
    await test.store.close()
  })

  it('loses only one damaged record, and keeps a copy of it [sweep]', async () => {
    let original: Buffer = Buffer.alloc(0)
    const test = openFixture('store-torn', (disk) => {
      original = filesBelow(disk, '/store/commitlog').get('/00000000000001048576') ?? original
    })
    const { cut, gapCount } = test.store.recovery ?? {}
    assert.deepEqual([cut, gapCount], [undefined, 1])
    const at = manifest.stores['store-torn'].expectedEndAfterRecovery - 1_048_576
    const [copy] = filesBelow(test.host.disk, '/store/ternmq/cut').values()
    assert.deepEqual(copy, original.subarray(at, at + int32At(original, at)))
    assert.deepEqual(filesBelow(test.host.disk, '/store/commitlog').get('/00000000000001048576'), original)
    await checkStore(test, 'store-torn')
    const { maxOffsetPerQueue } = manifest.stores['store-kill9']
    const { queueOffset } = await test.send({ topic: 'F_NORMAL', queueId: 2, body: 'new' })
    assert.equal(queueOffset, maxOffsetPerQueue.F_NORMAL?.['2'])
    await test.store.close()
  })

  for (const name of STORES) {
    it(`gets its queues and index again from the log alone: ${name} [sweep]`, async () => {
      const kept = openFixture(name)
      const rebuilt = openFixture(name, (disk) => {
        remove(disk, '/store/consumequeue')
        remove(disk, '/store/index')
      })
      await checkStore(rebuilt, name)
      for (const { store } of [kept, rebuilt]) store.index?.flushSync(store.log.end)
      assert.deepEqual(keyEntries(rebuilt), keyEntries(kept))
      await Promise.all([kept.store.close(), rebuilt.store.close()])
      const queues = commonFiles(rebuilt, ['consumequeue'])
      assert.deepEqual(queues, commonFiles(kept, ['consumequeue']))
      assert.equal(queues.size, 21)
    })
  }

  it('has the index files that this store writes for the same keys [sweep]', async () => {
    const kept = openFixture('store-clean')
    const { clock, disk, log } = testHost()
    disk.mkdirSync('/store/index')
    const shape = kept.store.settings.index ?? assert.fail('no index')
    const index = new IndexService({ clock, disk, log, dir: '/store/index', shape })
    index.open(undefined, false)
    for (const { hash, offset, storedMs } of keyEntries(kept))
      index.put(Int32Array.of(hash), 0, 1, offset, storedMs)
    index.flushSync(kept.store.log.end)
    assert.deepEqual(indexContent(disk), indexContent(kept.host.disk))
    await kept.store.close()
  })

  it('opens in a real folder as in memory [sweep]', async (t) => {
    const dir = mkdtempSync(join(tmpdir(), 'ternmq-'))
    t.after(() => rmSync(dir, { recursive: true }))
    const disk = new RealDisk()
    unpack(entriesOf('store-torn'), disk, dir)
    const test = storeOn(disk, dir)
    test.store.open()
    await checkStore(test, 'store-torn')
    await test.store.close()
  })

  it('can be continued: new messages exist after a clean stop and after a kill [sweep]', async () => {
    const first = openFixture('store-kill9')
    await first.send({ topic: 'F_NORMAL', queueId: 0, body: 'ours', properties: { KEYS: 'ours' } })
    await first.store.close()
    const second = storeOn(first.host.disk, '/store')
    assert.equal(second.store.open().scannedRecords, 0)
    assert.deepEqual(await second.bodies('F_NORMAL', 0, 361), ['ours'])
    assert.equal((await keyOffsets(second, 'F_NORMAL', 'ours')).length, 1)
    await second.store.close()
  })
})
