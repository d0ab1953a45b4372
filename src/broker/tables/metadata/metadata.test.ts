import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readFile, replaceFileSync } from '../../../base/atomic-file.ts'
import { errnoError } from '../../../base/host/errno-error.ts'
import { FaultyDisk } from '../../../base/host/simulated/faulty-disk.ts'
import { SeededRandom } from '../../../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../../../base/host/simulated/virtual-clock.ts'
import { replaceWithoutBackupSync } from '../../../base/lone-file.ts'
import { runToEnd } from '../../../base/steps.ts'
import { Turn } from '../../../base/turn.ts'
import { FAST_JSON_LIMITS, type FastJsonObject } from '../../../protocol/json/fastjson.ts'
import { type JsonBody, JsonFields } from '../../../protocol/json/json-fields.ts'
import { LazyList } from '../../../protocol/json/lazy-json.ts'
import type { FlushDiskType } from '../../../store/store-settings.ts'
import { testHost } from '../../../store/test-kit/test-store.ts'
import { Metadata, type MetadataTable } from './metadata.ts'
import { MetadataJournal } from './metadata-journal.ts'

/** A table that contains a list of words. */
class Words implements MetadataTable {
  readonly fileName: string
  readonly journalKind: string
  readonly syncsAtOnce: boolean
  words: string[] = []
  contentCount = 0
  onChange: (text: string) => void = () => undefined

  constructor(journalKind: string, syncsAtOnce: boolean) {
    this.fileName = `${journalKind}.json`
    this.journalKind = journalKind
    this.syncsAtOnce = syncsAtOnce
  }

  load(content: JsonBody): void {
    this.words = JsonFields.ofBody(content, 'words').texts('words')
  }

  replay(text: string): void {
    if (!this.words.includes(text)) this.words.push(text)
  }

  content(): FastJsonObject {
    this.contentCount++
    return { words: this.words.length > 100_000 ? [...this.words] : new LazyList([...this.words]) }
  }

  add(word: string): void {
    this.words.push(word)
    this.onChange(word)
  }
}

/** A table with two numbers: the last round that has begun, and the last even one that has ended. */
class Rounds implements MetadataTable {
  readonly fileName = 'rounds.json'
  readonly journalKind = 'r'
  readonly syncsAtOnce = false
  begun = '0'
  ended = '0'
  onChange: (text: string) => void = () => undefined

  load(content: JsonBody): void {
    const [begun = '', ended = ''] = JsonFields.ofBody(content, 'rounds').texts('rounds')
    this.begun = begun
    this.ended = ended
  }

  replay(text: string): void {
    if (text.startsWith('+')) this.begun = text.slice(1)
    else this.ended = text.slice(1)
  }

  content(): FastJsonObject {
    return { rounds: [this.begun, this.ended] }
  }

  turn(round: number): void {
    for (const text of round % 2 === 0 ? [`+${round}`, `-${round}`] : [`+${round}`]) {
      this.replay(text)
      this.onChange(text)
    }
  }
}

/** Opens tables like a starting broker. Only the first is urgent. */
function started(flushDiskType: FlushDiskType, disk?: FaultyDisk, syncLog = () => Promise.resolve()) {
  const clock = new VirtualClock(0)
  const faulty = disk ?? new FaultyDisk({ clock })
  // the store has created this folder by then
  faulty.mkdirSync('/store/ternmq')
  faulty.syncDirSync('/')
  faulty.syncDirSync('/store')
  const [urgent, other, rounds] = [new Words('v', true), new Words('o', false), new Rounds()]
  const metadata = new Metadata({
    host: testHost(faulty, clock),
    turn: new Turn(clock),
    store: { rootDir: '/store', flushDiskType },
    tables: [urgent, other, rounds],
    syncLog,
  })
  runToEnd(metadata.opening())
  return { urgent, other, rounds, metadata, clock, disk: faulty }
}

/** Returns the tables after a power failure that loses all unsynced data. */
function wordsAfterPowerLoss(disk: FaultyDisk): string[][] {
  const { urgent, other } = started('SYNC_FLUSH', disk.afterPowerLoss('lost', new SeededRandom(1)))
  return [urgent.words, other.words]
}

/**
 * Runs some rounds and crashes in the given disk call, if there are that many.
 * @returns the disk after the crash
 */
async function diesInRounds(call: number): Promise<FaultyDisk> {
  const { rounds, disk, metadata, clock, urgent } = started('ASYNC_FLUSH')
  disk.crashAt(disk.opCount + call)
  try {
    for (let round = 1; round <= 6; round++) {
      rounds.turn(round)
      // also syncs the journal
      if (round % 2 === 1) urgent.add(`${round}`)
      await clock.settle()
      if (round % 2 === 0) await metadata.checkpoint()
    }
  } catch (error) {
    if (!disk.hasCrashed) throw error
  }
  return disk
}

describe('Metadata', () => {
  it('reads all values that it has written, even those that clients may not send [sweep]', async () => {
    const { other, metadata, clock, disk } = started('ASYNC_FLUSH')
    other.words = new Array<string>(FAST_JSON_LIMITS.valuesMax + 1).fill('w')
    other.add('last')
    await Promise.all([metadata.close(), clock.settle()])
    assert.equal(started('ASYNC_FLUSH', disk).other.words.at(-1), 'last')
  })

  it('writes its files only after the log is synced, but waits for a limited time', async () => {
    const { other, metadata, clock, disk } = started(
      'ASYNC_FLUSH',
      undefined,
      () => new Promise(() => undefined),
    )
    const words = (): string | undefined => readFile(disk, '/store/config/o.json')?.toString()
    other.add('offset')
    const closed = metadata.close()
    await clock.advance(4999)
    assert.equal(words(), undefined)
    await clock.advance(1)
    await closed
    assert.equal(words(), '{\n\t"words":[\n\t\t"offset"\n\t]\n}')
  })

  it('syncs an urgent change before the turn ends with SYNC_FLUSH', async () => {
    const { urgent, other, clock, disk } = started('SYNC_FLUSH')
    other.add('offset')
    await clock.settle()
    urgent.add('topic')
    await clock.settle()
    assert.deepEqual(wordsAfterPowerLoss(disk), [['topic'], ['offset']])
  })

  it('syncs urgent changes soon with ASYNC_FLUSH, several with one datasync', async () => {
    const { urgent, clock, disk } = started('ASYNC_FLUSH')
    let go: () => void = () => undefined
    let syncCount = 0
    const until = new Promise<void>((resolve) => {
      go = resolve
    })
    disk.delay(
      ({ kind, path }) => kind === 'datasync' && path.includes('/journal/') && ++syncCount > 0,
      () => until,
    )
    for (const word of ['a', 'b', 'c', 'd']) {
      urgent.add(word)
      await clock.advance(1)
    }
    go()
    await clock.settle()
    assert.equal(syncCount, 2)
    assert.deepEqual(wordsAfterPowerLoss(disk), [['a', 'b', 'c', 'd'], []])
  })

  it('writes the files for a change in a journal whose name may be lost', async (t) => {
    const { other, metadata, clock, disk } = started('ASYNC_FLUSH')
    t.mock.method(disk, 'syncDir').mock.mockImplementationOnce(async (path) => {
      throw errnoError('EIO', 'fsync', path)
    })
    other.add('first')
    await clock.advanceUntilSettled(metadata.checkpoint(), 1000)
    other.add('second')
    await clock.settle()
    await clock.advanceUntilSettled(metadata.syncAll(), 1000)
    assert.match(`${readFile(disk, '/store/config/o.json')}`, /second/)
  })

  it('syncs an urgent change to another journal if a datasync fails with SYNC_FLUSH', async () => {
    const { urgent, other, clock, disk } = started('SYNC_FLUSH')
    let syncCount = 0
    disk.fail(
      ({ kind, path }) => kind === 'datasync' && path.includes('/journal/') && syncCount++ === 0,
      'EIO',
    )
    for (const word of ['during', 'after']) {
      other.add(word)
      urgent.add(word)
      clock.endOfTurn(() => disk.crash())
    }
    await clock.settle().catch(() => undefined)
    assert.deepEqual(wordsAfterPowerLoss(disk)[0], ['during', 'after'])
  })

  it('loses nothing in a kill after a failed datasync, even if the journal is lost', async () => {
    const { urgent, other, clock, disk } = started('ASYNC_FLUSH')
    disk.fail(({ kind, path }) => kind === 'datasync' && path.includes('/journal/'), 'EIO')
    other.add('offset')
    urgent.add('topic')
    await clock.settle()
    disk.dropClean()
    const next = started('ASYNC_FLUSH', disk.afterProcessKill())
    assert.deepEqual([next.urgent.words, next.other.words], [['topic'], ['offset']])
  })

  it('stores all changes of one turn, however many there are', async () => {
    const { urgent, clock, disk } = started('SYNC_FLUSH')
    const words = Array.from({ length: 3000 }, (_, i) => `größe ${i}`)
    for (const word of words) urgent.add(word)
    await clock.settle()
    urgent.add('one more')
    await clock.settle()
    assert.deepEqual(wordsAfterPowerLoss(disk)[0], [...words, 'one more'])
  })

  it('has synced all changes after five seconds', async () => {
    const { other, clock, disk } = started('ASYNC_FLUSH')
    other.add('offset')
    await clock.advance(5001)
    assert.deepEqual(wordsAfterPowerLoss(disk), [[], ['offset']])
  })

  it('never restores old changes next to newer ones after a power failure [sweep]', async () => {
    for (let at = 0, isLost = true; isLost; at++) {
      const disk = await diesInRounds(at)
      isLost = disk.hasCrashed
      for (let seed = 0; seed < 20; seed++) {
        const random = new SeededRandom(seed)
        const next = started('ASYNC_FLUSH', disk.afterPowerLoss('torn', random))
        const last = started('ASYNC_FLUSH', next.disk.afterPowerLoss('torn', random))
        for (const { begun, ended } of [next.rounds, last.rounds])
          assert(Number(ended) <= Number(begun), `call ${at}, seed ${seed}: ${ended} ended, ${begun} begun`)
      }
    }
  })

  it('loses nothing in a kill (issue apache/rocketmq#3401: offsets that are unreadable after a crash)', async () => {
    const { urgent, other, clock, disk } = started('ASYNC_FLUSH')
    urgent.add('topic')
    other.add('old')
    await clock.advance(5001)
    other.add('new')
    await clock.advance(5001)
    // the newest version is damaged: its twin is used, followed by the journal
    other.add('newest')
    await clock.settle()
    const killed = disk.afterProcessKill()
    killed.corrupt('/store/config/o.json', 0, 0xff)
    const next = started('ASYNC_FLUSH', killed)
    assert.deepEqual(next.urgent.words, ['topic'])
    assert.deepEqual(next.other.words, ['old', 'new', 'newest'])
  })

  /** Makes two changes, between which the disk has no space for a new journal. */
  async function changedWithoutRoom() {
    const run = started('ASYNC_FLUSH')
    const end = run.disk.fail(({ kind, path }) => kind === 'open' && path.includes('/journal/'), 'ENOSPC')
    run.other.add('before')
    await run.clock.advance(5001)
    run.other.add('meanwhile')
    await run.clock.settle()
    return { ...run, end }
  }

  it('continues the current journal while the disk has no space for a new one', async () => {
    const { disk } = await changedWithoutRoom()
    const { other } = started('ASYNC_FLUSH', disk.afterProcessKill())
    assert.deepEqual(other.words, ['before', 'meanwhile'])
  })

  it('writes its files as soon as there is space for a new journal', async () => {
    const { clock, disk, end } = await changedWithoutRoom()
    end()
    await clock.advance(5001)
    assert.deepEqual(wordsAfterPowerLoss(disk), [[], ['before', 'meanwhile']])
  })

  it('does not start with an empty table if all versions are damaged', async () => {
    const { other, clock, disk } = started('ASYNC_FLUSH')
    other.add('old')
    await clock.advance(5001)
    other.add('new')
    await clock.advance(5001)
    const killed = disk.afterProcessKill()
    for (const name of ['o.json', 'o.json.bak']) killed.corrupt(`/store/config/${name}`, 0, 0xff)
    killed.corrupt('/store/ternmq/twins/o.json', 0, 0xff)
    assert.throws(() => started('ASYNC_FLUSH', killed))
  })

  it('starts with an empty table for an empty file, as RocketMQ does, unless there is a backup', async () => {
    const empty = (disk: FaultyDisk, name: string): void => {
      const file = disk.openSync(`/store/config/${name}`, 'create')
      file.truncateSync(0)
      file.closeSync()
    }
    const { other, clock, disk } = started('ASYNC_FLUSH')
    other.add('old')
    await clock.advance(5001)
    other.add('new')
    await clock.advance(5001)
    const killed = disk.afterProcessKill()
    killed.unlinkSync('/store/ternmq/twins/o.json')
    empty(killed, 'o.json')
    assert.deepEqual(started('ASYNC_FLUSH', killed).other.words, ['old'])
    for (const name of ['o.json', 'o.json.bak']) empty(killed, name)
    assert.deepEqual(started('ASYNC_FLUSH', killed).other.words, [])
  })
})

describe('Metadata with damaged files', () => {
  const JOURNAL = `/store/ternmq/journal/${'2'.padStart(20, '0')}`
  const TABLE = '/store/config/o.json'

  async function withFileAndJournal() {
    const run = started('ASYNC_FLUSH')
    run.other.add('filed')
    await run.clock.advance(5001)
    for (const word of ['one', 'two']) run.other.add(word)
    await run.clock.settle()
    return run
  }

  it('loses no change with any one file', async () => {
    const { disk } = await withFileAndJournal()
    for (const path of [TABLE, JOURNAL, JOURNAL.replace('journal', 'twins'), '/store/ternmq/twins/o.json'])
      for (const fault of ['flipped', 'truncated', 'deleted']) {
        const killed = disk.afterProcessKill()
        if (fault === 'flipped') killed.corrupt(path, 17, 1)
        else if (fault === 'truncated') killed.openSync(path, 'write').truncateSync(14)
        else killed.unlinkSync(path)
        assert.deepEqual(
          started('ASYNC_FLUSH', killed).other.words,
          ['filed', 'one', 'two'],
          `${path} ${fault}`,
        )
      }
  })

  it('takes a table that was edited on Windows', async () => {
    const killed = (await withFileAndJournal()).disk.afterProcessKill()
    replaceWithoutBackupSync(killed, TABLE, Buffer.from('\uFEFF{\r\n"words": ["typed"]\r\n}\r\n'))
    assert.deepEqual(started('ASYNC_FLUSH', killed).other.words, ['typed', 'one', 'two'])
  })

  it('ignores its twins after an older program has run', async () => {
    const killed = (await withFileAndJournal()).disk.afterProcessKill()
    replaceFileSync(killed, TABLE, Buffer.from('{"words":["later"]}'))
    killed.unlinkSync(JOURNAL)
    killed.openSync(JOURNAL.replace(/2$/, '3'), 'create').closeSync()
    for (let start = 0; start < 2; start++)
      assert.deepEqual(started('ASYNC_FLUSH', killed).other.words, ['later'])
  })

  it('writes a damaged table again when it is scrubbed', async () => {
    const { clock, disk, metadata } = await withFileAndJournal()
    await clock.advance(5001)
    const intact = readFile(disk, TABLE)
    disk.corrupt(TABLE, 17, 1)
    const scrub = async (): Promise<void> => {
      for await (const { bytes } of metadata.scrub()) assert.ok(bytes > 0)
    }
    await Promise.all([scrub(), clock.advance(100)])
    assert.deepEqual(readFile(disk, TABLE), intact)
  })
})

describe('Metadata with a large table', () => {
  /** Its file has 300 KB, and takes several slices. */
  async function withLargeTable() {
    const run = started('ASYNC_FLUSH')
    run.other.words = Array.from({ length: 3000 }, (_, index) => `${index}`.padEnd(100, 'x'))
    run.other.add('first')
    await run.clock.advance(5001)
    run.other.contentCount = 0
    return run
  }

  const fileOf = (disk: FaultyDisk, name: string) => String(readFile(disk, `/store/config/${name}.json`))

  it('keeps a small change in the journal, durable after five seconds, and writes the small tables', async () => {
    const { other, urgent, clock, disk } = await withLargeTable()
    urgent.add('small')
    for (const word of ['second', 'third']) {
      other.add(word)
      await clock.advance(5000)
    }
    assert.equal(other.contentCount, 0)
    assert.match(fileOf(disk, 'v'), /small/)
    assert.deepEqual(wordsAfterPowerLoss(disk)[1]?.slice(-2), ['second', 'third'])
  })

  it('writes it when the changes have a quarter of its size, and deletes the journals', async () => {
    const { other, clock, disk } = await withLargeTable()
    for (const [index, count] of [0, 0, 1].entries()) {
      other.add(`${index}`.padEnd(30_000, 'y'))
      await clock.advance(5000)
      assert.equal(other.contentCount, count)
    }
    assert.equal(disk.listSync('/store/ternmq/journal').length, 1)
    assert.equal(wordsAfterPowerLoss(disk)[1]?.length, 3004)
  })

  it('writes it after five minutes, and at a stop', async () => {
    const { other, clock, disk, metadata } = await withLargeTable()
    other.add('second')
    await clock.advance(305_000)
    assert.match(fileOf(disk, 'o'), /second/)
    other.add('third')
    await Promise.all([metadata.close(), clock.settle()])
    assert.match(fileOf(disk, 'o'), /third/)
  })

  for (const kind of ['write', 'datasync'])
    it(`writes it after a ${kind} of the journal has failed`, async () => {
      const { other, clock, disk } = await withLargeTable()
      disk.fail((call) => call.kind === kind && call.path.includes('/journal/'), 'EIO')
      other.add('second')
      await clock.advance(10_000)
      assert.match(fileOf(disk, 'o'), /second/)
    })

  /** Leaves this much of the disk free. */
  function fill(disk: FaultyDisk, freeBytes: number): void {
    const space = disk.space('/store')
    disk.capacityBytes = space.totalBytes - space.freeBytes + freeBytes
  }

  it('writes it into the space of its backup if the disk is full', async () => {
    const { other, clock, disk, metadata } = await withLargeTable()
    for (const word of ['second', 'third', 'fourth']) {
      other.add(word)
      await Promise.all([metadata.checkpoint(), clock.settle()])
      assert.match(fileOf(disk, 'o'), new RegExp(word))
      fill(disk, 64 * 1024)
    }
  })

  it('keeps it in the journal while it has no space, also over a start, and writes the other tables', async () => {
    const { other, rounds, clock, disk } = await withLargeTable()
    fill(disk, 64 * 1024)
    other.add('second')
    rounds.begun = '7'
    rounds.onChange('')
    await clock.advance(305_000)
    other.add('third')
    rounds.begun = '8'
    rounds.onChange('')
    await clock.advance(5000)
    const restarted = (before: FaultyDisk) => {
      const killed = before.afterProcessKill()
      fill(killed, 64 * 1024)
      return started('ASYNC_FLUSH', killed)
    }
    const next = restarted(restarted(disk).disk)
    assert.deepEqual([next.other.words.slice(-2), next.rounds.begun], [['second', 'third'], '8'])
    fill(next.disk, 2 ** 30)
    await next.clock.advance(5001)
    assert.match(fileOf(next.disk, 'o'), /third/)
    assert.equal(next.disk.listSync('/store/ternmq/journal').length, 1)
  })

  it('leaves the last space to the start, and starts if a large table does not fit [sweep]', async () => {
    for (const [freeBytes, isWritten] of [
      [64 * 1024, false],
      [1100 * 1024, true],
    ] as const) {
      const { other, urgent, clock, disk } = await withLargeTable()
      other.add('second'.padEnd(2 ** 20, 'y'))
      urgent.add('small')
      await clock.settle()
      const killed = disk.afterProcessKill()
      // the table would fit into the space of its twin
      killed.unlinkSync('/store/ternmq/twins/o.json')
      fill(killed, freeBytes)
      const next = started('ASYNC_FLUSH', killed)
      assert.deepEqual([next.urgent.words, next.other.words.length], [['small'], 3002])
      assert.equal(/small/.test(fileOf(killed, 'v')), isWritten)
      assert.doesNotMatch(fileOf(killed, 'o'), /second/)
    }
  })

  it('does not let an older copy in the journal replace a table without lines', async () => {
    const { other, rounds, clock, disk, metadata } = await withLargeTable()
    other.add('second')
    runToEnd(metadata.prepare('rounds.json', Buffer.from('{"rounds":["1","1"]}')))()
    await clock.advance(5000)
    rounds.begun = '2'
    rounds.onChange('')
    await clock.advance(5000)
    assert.equal(started('ASYNC_FLUSH', disk.afterProcessKill()).rounds.begun, '2')
  })

  it('keeps the newer content of such a table if a full disk keeps the journal', async (t) => {
    const { rounds, clock, disk, metadata } = started('ASYNC_FLUSH')
    t.mock.method(MetadataJournal.prototype, 'mustKeepCurrent', function (this: MetadataJournal) {
      this.flush()
      return true
    })
    runToEnd(metadata.prepare('rounds.json', Buffer.from('{"rounds":["1","1"]}')))()
    for (const round of ['2', '3']) {
      await clock.advance(5000)
      rounds.begun = round
      rounds.onChange('')
      await clock.advance(5000)
    }
    assert.equal(started('ASYNC_FLUSH', disk.afterProcessKill()).rounds.begun, '3')
  })

  it('loses no change when the power fails or the process is killed while it is written [sweep]', async () => {
    for (let at = 0, hasCrashed = true; hasCrashed; at++) {
      const { other, clock, disk, metadata } = await withLargeTable()
      other.add('durable')
      await clock.advance(5000)
      other.add('written')
      await clock.settle()
      disk.crashAt(disk.opCount + at)
      await Promise.all([metadata.checkpoint(), clock.settle()])
      hasCrashed = disk.hasCrashed
      const torn = started('ASYNC_FLUSH', disk.afterPowerLoss('torn', new SeededRandom(at))).other.words
      assert.deepEqual(torn.slice(3000, 3002), ['first', 'durable'], `call ${at}`)
      const killed = started('ASYNC_FLUSH', disk.afterProcessKill()).other.words
      assert.deepEqual(killed.slice(3000), ['first', 'durable', 'written'], `call ${at}`)
    }
  })
})
