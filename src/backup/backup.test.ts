import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readFile, replaceFileSync } from '../base/atomic-file.ts'
import { FileCatalogue } from '../base/file-catalogue.ts'
import { SeededRandom } from '../base/host/simulated/seeded-random.ts'
import { StoreFile } from '../base/store-file.ts'
import { testSettings } from '../broker/test-kit/broker-fixture.ts'
import { RecordMagic } from '../protocol/message/record-draft.ts'
import { writeExclusion } from '../replication/exclusion.ts'
import { deleteBelow } from '../store/files/delete-below.ts'
import { offsetName } from '../store/files/file-sequence.ts'
import { Job } from './job.ts'
import { type BackupLogPiece, encodeWithChecksum, type Manifest, piecesIn } from './manifest.ts'
import { refuseUnfinishedRestore } from './restore-mark.ts'
import { BACKUPS, configOf, sendSome, TestMachine } from './test-kit/test-backups.ts'

/** Messages of `sendSome` in a file of the log. */
const PER_FILE = 8

const logFile = (index: number, rootDir = '/store'): string =>
  `${rootDir}/commitlog/${offsetName(index * 4096)}`

/** A machine whose stopped broker has some messages. */
async function withMessages(count: number): Promise<{ machine: TestMachine; bodies: string[] }> {
  const machine = new TestMachine()
  const test = machine.broker()
  const bodies = await sendSome(test, 'm', count)
  await test.close()
  return { machine, bodies }
}

async function sendMore(machine: TestMachine, stem: string, count: number): Promise<string[]> {
  const test = machine.broker()
  const bodies = await sendSome(test, stem, count)
  await test.close()
  return bodies
}

describe('a backup', () => {
  it('copies only the new bytes of the log, and nothing if the store has not changed', async () => {
    const machine = new TestMachine()
    const test = machine.broker()
    const bodies = await sendSome(test, 'first', 25)
    const first = piecesIn((await machine.backup()).manifest)
    assert.equal((await machine.backup()).copiedBytes, 0)
    const end = test.broker.store.log.end
    const more = await sendSome(test, 'second', 2)
    const { copiedBytes, manifest } = await machine.backup()
    assert.equal(copiedBytes, test.broker.store.log.end - end)
    assert.deepEqual(piecesIn(manifest).slice(0, -1), first)
    assert.deepEqual(await machine.restoredBodies('/new'), [...bodies, ...more])
    assert.deepEqual(await machine.restoredBodies('/old', { number: 1 }), bodies)
  })

  it('is restored with checksums for the whole log', async () => {
    const machine = new TestMachine()
    const test = machine.broker({ commitLogFileBytes: 4 << 20 })
    // more than a start adds
    for (let count = 0; count < 20; count++) await test.send({ topic: 't', body: 'x'.repeat(1_000_000) })
    await machine.backup()
    await machine.restore('/new')
    const { store } = machine.open('/new', { commitLogFileBytes: 4 << 20 }).broker
    assert.ok(store.checksums.isProven({ from: 0, end: 4096 }))
  })

  it('has the topics of a store without messages', async () => {
    const machine = new TestMachine()
    machine.broker()
    await machine.clock.settle()
    await machine.backup()
    await machine.restore('/new')
    assert.equal(machine.open('/new').broker.topics.require('t').name, 't')
  })

  it('restores the id and the end of an expired topic whose folder is shortened', async () => {
    const machine = new TestMachine()
    const test = machine.broker({ retention: { ...testSettings().retention, fileReservedHours: 0 } })
    const { groupName } = test.broker.groups.getOrCreate('g'.repeat(255))
    const { name, storedId } = test.topic(`%DLQ%${groupName}`, 1)
    await test.send({ topic: name })
    await sendSome(test, 'm', 35)
    await machine.clock.advance(11_000)
    assert.ok((await machine.clock.advanceUntilSettled(test.broker.store.deleteExpired(), 9000)) > 0)
    await machine.backup()
    await machine.restoredBodies('/new')
    const { store, topics } = machine.open('/new').broker
    assert.deepEqual([topics.get(name)?.storedId, store.queues.existing(name, 0)?.maxOffset], [storedId, 1])
  })

  it('deletes expired messages with the last backup that has them [sweep]', async () => {
    const machine = new TestMachine()
    const test = machine.broker({ retention: { ...testSettings().retention, fileReservedHours: 0 } })
    const bodies = await sendSome(test, 'm', 35)
    await machine.backup({ keep: 2 })
    await machine.clock.advance(11_000)
    assert.ok((await machine.clock.advanceUntilSettled(test.broker.store.deleteExpired(), 9000)) > 0)
    await machine.backup({ keep: 2 })
    assert.deepEqual(await machine.restoredBodies('/old', { number: 1 }), bodies)
    const { deleted, manifest } = await machine.backup({ keep: 2 })
    assert.deepEqual([deleted.numbers, machine.folder.backupNumbers], [[1], [2, 3]])
    assert.equal(machine.disk.listSync(`${BACKUPS}/log`).length, piecesIn(manifest).length)
    assert.deepEqual(await machine.restoredBodies('/new'), await test.bodies('t'))
  })

  for (const isDuring of [false, true])
    it(`follows a log that is cut and written again ${isDuring ? 'during it' : 'after the last one'} [sweep]`, async () => {
      const { bodies, machine } = await withMessages(3)
      const lost = await sendMore(machine, 'lost', 30)
      let others: string[] = []
      const failOver = async (): Promise<void> => {
        machine.meanwhile = () => Promise.resolve()
        const test = machine.open('/store')
        const endsAt = (await test.messages('t'))[3]?.commitLogOffset ?? 0
        await test.close()
        await machine.open('/store', { endsAt }).close()
        // of the same size, so that all records begin at the same offsets
        others = await sendMore(machine, 'next', 40)
      }
      if (isDuring) machine.meanwhile = failOver
      else {
        await machine.backup()
        await failOver()
      }
      assert.deepEqual((await machine.backup()).problems, [])
      assert.deepEqual(await machine.restoredBodies('/new'), [...bodies, ...others])
      if (!isDuring)
        assert.deepEqual(await machine.restoredBodies('/old', { number: 1 }), [...bodies, ...lost])
    })

  it('refuses the folder of another store, and an emptied store', async () => {
    const { machine } = await withMessages(15)
    await machine.backup()
    deleteBelow(machine.disk, '/store')
    await machine.broker().close()
    await assert.rejects(machine.backup(), /has backups of another store.*ternmq restore/)
    await sendMore(machine, 'other', 30)
    await assert.rejects(machine.backup(), /has backups of another store/)
    assert.deepEqual(machine.folder.backupNumbers, [1])
  })

  it('refuses wrong folders and incomplete stores', async () => {
    const { machine } = await withMessages(15)
    const { disk } = machine
    await assert.rejects(machine.backup({ dir: '/store/backups' }), /inside of each other/)
    await assert.rejects(machine.backup({ dir: '/mnt/backups' }), /\/mnt does not exist/)
    await assert.rejects(machine.backup({ config: configOf('/none') }), /there is no store in/)
    disk.mkdirSync('/home/files')
    await assert.rejects(machine.backup({ dir: '/home' }), /has other files than backups/)
    const config = configOf('/store', { storePathCommitLog: '/unmounted' })
    await assert.rejects(machine.backup({ config }), /the log is not completely in \/unmounted/)
    replaceFileSync(disk, '/store/ternmq/log-cut.json', Buffer.from('{}'))
    await assert.rejects(machine.backup(), /is incomplete/)
    assert.deepEqual(machine.folder.backupNumbers, [])
  })

  it('is refused while another one writes to the folder', async () => {
    const { machine } = await withMessages(15)
    let refusals = 0
    machine.meanwhile = async () => {
      await assert.rejects(machine.backup(), /another backup is writing to \/backups/)
      refusals++
    }
    await machine.backup()
    assert.ok(refusals > 0)
  })

  it('leaves the previous one intact after a crash or a failure at any call, and the next one continues [sweep]', async () => {
    const { bodies, machine } = await withMessages(12)
    await machine.backup()
    const all = [...bodies, ...(await sendMore(machine, 'more', 22))]
    const base = machine.disk
    const copiedBytes: number[] = []
    for (let op = 0, isDone = false; !isDone; op++) {
      const disk = base.afterProcessKill()
      machine.disk = disk
      const way = op % 4
      if (way < 2) disk.crashAt(op, 0.5)
      else disk.fail(({ index }) => index >= op, way === 2 ? 'ENOSPC' : 'EIO')
      isDone = await machine.backup({ keep: 1 }).then(
        () => true,
        () => false,
      )
      machine.disk = way === 0 ? disk.afterProcessKill() : disk.afterPowerLoss('torn', new SeededRandom(op))
      assert.deepEqual((await machine.check()).problems, [], `op ${op}`)
      const next = await machine.backup()
      copiedBytes.push(next.copiedBytes)
      assert.deepEqual([next.problems, (await machine.check()).problems], [[], []], `op ${op}`)
      if (op % 16 === 0) assert.deepEqual(await machine.restoredBodies('/new'), all)
    }
    assert.ok(new Set(copiedBytes).size > 3, 'the next backup copies less after a later crash')
  })

  it('makes room on a full disk if it has to keep fewer backups [sweep]', async () => {
    const { machine } = await withMessages(3)
    for (const stem of ['a', 'b', 'c']) {
      await sendMore(machine, stem, 1)
      await machine.backup()
    }
    await sendMore(machine, 'd', 1)
    const heal = machine.disk.fail(({ kind }) => kind === 'write', 'ENOSPC')
    await assert.rejects(machine.backup({ keep: 1 }), { code: 'ENOSPC' })
    heal()
    assert.deepEqual((await machine.check()).backups, [{ number: 3, isIntact: true }])
  })

  it('does not promise room by a lower keep if the disk has none for the lock', async () => {
    const { machine } = await withMessages(3)
    await machine.backup()
    await machine.backup()
    const heal = machine.disk.fail(({ kind }) => kind === 'lock', 'ENOSPC')
    await assert.rejects(machine.backup({ keep: 1 }), /no space even for a lock.*With 64 KiB free/)
    heal()
    assert.deepEqual(machine.folder.backupNumbers, [1, 2])
  })

  it('is restored with a warning if the broker would delete messages for space', async () => {
    const { machine } = await withMessages(25)
    await machine.backup()
    assert.deepEqual((await machine.restore('/roomy')).warnings, [])
    const { freeBytes, totalBytes } = machine.disk.space('/')
    machine.disk.capacityBytes = 10 * (totalBytes - freeBytes)
    const config = configOf('/tight', { cleanForciblyRatio: 0.1 })
    const { warnings } = await machine.restore('/tight', { config })
    assert.match(
      warnings.join(),
      /\/tight\/commitlog is \d+ % full\. Above 10 %.*deletes the oldest messages/,
    )
  })

  it('reports a damaged record and a lost page of the store, and has all other messages', async () => {
    const { bodies, machine } = await withMessages(35)
    machine.disk.corrupt(logFile(0), 200, 1)
    assert.ok(machine.disk.lose(logFile(1), 0))
    const { problems } = await machine.backup()
    assert.match(
      problems[0] ?? '',
      /damaged from offset 0 to \d+, in its file 0{20}: the body does not match/,
    )
    assert.match(problems[1] ?? '', /damaged from offset 4096 to 8192/)
    const again = await machine.backup()
    assert.deepEqual([again.problems, again.knownProblems], [[], problems])
    assert.deepEqual(await machine.restoredBodies('/new'), bodies.toSpliced(PER_FILE, PER_FILE).slice(1))
  })

  it('reports a replica that does not copy its group, until it does again', async () => {
    const { machine } = await withMessages(1)
    writeExclusion(machine.host, '/store', 'it has diverged')
    assert.match((await machine.backup()).problems.join(), /does not copy its group.*it has diverged/)
    writeExclusion(machine.host, '/store', undefined)
    assert.deepEqual((await machine.backup()).problems, [])
  })

  it('reports damage outside of a body, and does not restore that message', async () => {
    const { bodies, machine } = await withMessages(35)
    await machine.clock.advance(2000)
    machine.disk.corrupt(logFile(0), 45, 1)
    assert.match((await machine.backup()).problems.join(), /from offset 0 .* does not match the checksum/)
    assert.deepEqual(await machine.restoredBodies('/new'), bodies.slice(1))
  })

  it('keeps its intact copy of a record that the store damages later', async () => {
    const { bodies, machine } = await withMessages(25)
    const [piece] = piecesIn((await machine.backup()).manifest)
    machine.disk.corrupt(logFile(0), (piece?.tail?.from ?? 0) + 200, 1)
    await machine.backup()
    assert.deepEqual(await machine.restoredBodies('/new'), bodies)
  })

  it('reports a missing file, a damaged end of the log, and damaged tables', async () => {
    const { bodies, machine } = await withMessages(35)
    const { disk } = machine
    disk.unlinkSync(logFile(1))
    disk.corrupt(logFile(4), disk.dataEndSync(logFile(4), 0) - 250, 1)
    disk.corrupt('/store/config/topics.json', 0, 1)
    replaceFileSync(disk, `/store/ternmq/journal/${offsetName(99)}`, Buffer.from('00000001 line\n'))
    replaceFileSync(disk, '/store/ternmq/note', Buffer.from('text'))
    assert.ok(disk.lose('/store/ternmq/note', 0))
    const text = (await machine.backup()).problems.join('\n')
    assert.match(text, /note has a page that the disk cannot read/)
    assert.match(text, /topics\.json is damaged/)
    assert.match(text, /99 is damaged: the line at byte 0/)
    assert.match(text, /the file 0+4096 of the log of \/store is missing/)
    assert.match(text, /has no whole message from offset \d+ on/)
    assert.equal((await machine.restore('/new')).records, bodies.length - 1 - PER_FILE)
  })

  it('takes a damaged or missing file from its twin, and says so', async () => {
    const { machine } = await withMessages(3)
    const { disk } = machine
    const paths = ['config/topics.json', 'ternmq/format.json']
    const intact = paths.map((path) => readFile(disk, `/store/${path}`))
    disk.corrupt('/store/config/topics.json', 5, 1)
    disk.unlinkSync('/store/ternmq/format.json')
    const text = (await machine.backup()).problems.join('\n')
    assert.match(text, /topics.json is damaged: it has one changed bit/)
    assert.match(text, /format.json is damaged: it is missing/)
    await machine.restore('/new')
    assert.deepEqual(
      paths.map((path) => readFile(disk, `/new/${path}`)),
      intact,
    )
  })

  it('waits as long as its rate requires, and ends when it is interrupted', async () => {
    const { clock } = new TestMachine()
    const interrupt = new AbortController()
    const job = new Job({ clock, bytesPerSecond: 1000, signal: interrupt.signal })
    const fromMs = clock.monoMs()
    await clock.advanceUntilSettled(job.advance(6000), 10_000)
    assert.equal(Math.round((clock.monoMs() - fromMs) / 1000), 5)
    interrupt.abort()
    await assert.rejects(clock.advanceUntilSettled(job.advance(1_000_000), 1000), /interrupted/)
  })
})

describe('a damaged backup', () => {
  it('is reported with the place, restored only on request, and repaired by the next one [sweep]', async () => {
    const { bodies, machine } = await withMessages(25)
    const [, piece] = piecesIn((await machine.backup()).manifest)
    const path = machine.folder.pathOf(piece as BackupLogPiece)
    machine.disk.corrupt(path, 200, 1)
    const { backups, problems } = await machine.check()
    assert.deepEqual(backups, [{ number: 1, isIntact: false }])
    assert.match(problems.join(), /does not match its checksum: at log offset 4096, the body does not match/)
    await assert.rejects(machine.restore('/new'), /at log offset 4096.*--accept-damage/)
    assert.throws(() => refuseUnfinishedRestore(machine.disk, '/new'), /has not finished/)
    const restored = await machine.restoredBodies('/new', { acceptsDamage: true })
    assert.deepEqual(restored, bodies.toSpliced(PER_FILE, 1))
    machine.disk.unlinkSync(path)
    assert.match((await machine.check()).problems.join(), /\(log offsets 4096 to 8192\) is missing/)
    assert.equal((await machine.restoredBodies('/less', { acceptsDamage: true })).length, 25 - PER_FILE)
    assert.equal((await machine.backup()).copiedBytes, piece?.bytes)
    assert.deepEqual((await machine.check()).problems, [])
  })

  it('is refused before anything is written if a table or its manifest is damaged', async () => {
    const { bodies, machine } = await withMessages(5)
    await machine.backup()
    const more = await sendMore(machine, 'more', 1)
    const { manifest } = await machine.backup()
    const { disk, folder } = machine
    const topics = manifest.stores[0]?.files.find(({ path }) => path === 'config/topics.json')
    disk.corrupt(folder.pathOf(topics ?? assert.fail()), 30, 1)
    await assert.rejects(machine.restore('/new'), /config\/topics\.json\) does not match/)
    assert.deepEqual(await machine.restoredBodies('/all', { acceptsDamage: true }), [...bodies, ...more])
    disk.corrupt(folder.manifestPathOf(2), 30, 1)
    await assert.rejects(machine.restore('/new'), /00000002 is damaged.*--number/)
    const files = [{ path: '../outside', bytes: 0, sha256: '0'.repeat(64) }]
    const leaving: Manifest = { ...manifest, stores: [{ dir: '', brokerName: '', files }] }
    replaceFileSync(disk, folder.manifestPathOf(2), encodeWithChecksum(leaving))
    await assert.rejects(machine.restore('/new'), /00000002 is damaged/)
    assert.equal(disk.statSync('/new'), undefined)
  })
})

describe('a restore', () => {
  it('refuses a store or a folder of the log that is not empty', async () => {
    const { machine } = await withMessages(5)
    await machine.backup()
    const { opCount } = machine.disk
    await assert.rejects(machine.restore('/store'), /the store is not empty/)
    const config = configOf('/new', { storePathCommitLog: '/store/commitlog' })
    await assert.rejects(machine.restore('/new', { config }), /not empty: there is \/store\/commitlog/)
    assert.equal(machine.disk.opCount, opCount)
  })

  it('leaves nothing that starts after a crash on its way, and can be repeated [sweep]', async () => {
    const { bodies, machine } = await withMessages(15)
    await machine.backup()
    const base = machine.disk
    const config = configOf('/new', { storePathCommitLog: '/a,/b' })
    const place = { commitLogDir: '/a', commitLogDirs: { writable: ['/a', '/b'], readOnly: [] } }
    for (let op = 0, isDone = false; !isDone; op += 5) {
      const disk = base.afterProcessKill()
      machine.disk = disk
      disk.crashAt(op, 0.5)
      await machine.restore('/new', { config }).then(
        () => (isDone = true),
        () => assert.ok(disk.hasCrashed),
      )
      machine.disk =
        op % 2 === 0 ? disk.afterProcessKill() : disk.afterPowerLoss('torn', new SeededRandom(op))
      const isMarked = machine.disk.statSync('/new/restore-unfinished') !== undefined
      const isUntouched = machine.disk.listSync('/new').every((name) => name === 'lock')
      if (isMarked || isUntouched) await machine.restore('/new', { config })
      const restored = machine.open('/new', place)
      assert.deepEqual(await restored.bodies('t'), bodies, `op ${op}`)
      await restored.close()
    }
  })

  it('gives the files of the log their times, and has the files that settings name', async () => {
    const machine = new TestMachine()
    const test = machine.broker()
    await sendSome(test, 'old', 15)
    await machine.clock.advance(5000)
    await sendSome(test, 'new', 15)
    const { disk } = machine
    for (const name of ['broker.conf', 'acl.yml']) replaceFileSync(disk, `/${name}`, Buffer.from(name))
    const config = configOf('/store', {
      namedFiles: { plainAclFile: '/acl.yml', tlsServerKeyPath: '/gone.key' },
    })
    const { problems } = await machine.backup({ config, configFile: '/broker.conf' })
    assert.match(problems.join(), /\/gone\.key \(tlsServerKeyPath\) is not in the backup/)
    await machine.clock.advance(5000)
    const { settingFiles } = await machine.restore('/new')
    const timesIn = (rootDir: string): unknown[] =>
      [0, 1, 2].map((index) => disk.statSync(logFile(index, rootDir))?.modifiedMs)
    assert.deepEqual(timesIn('/new'), timesIn('/store'))
    assert.deepEqual(
      settingFiles.map(({ path, was }) => [was, readFile(disk, path)?.toString()]),
      [
        ['/broker.conf', 'broker.conf'],
        ['/acl.yml', 'acl.yml'],
      ],
    )
  })

  it('keeps the due times of delay levels that the settings of the backup did not have', async () => {
    const machine = new TestMachine()
    const delayLevels = '100s 200s'
    const test = machine.broker({ delayLevels })
    await test.send({ topic: 't', body: 'late', properties: { DELAY: '1' } })
    await machine.clock.advance(11_000)
    await machine.backup()
    await test.close()
    await machine.restore('/new')
    const restored = machine.open('/new', { delayLevels })
    await machine.clock.advance(80_000)
    assert.deepEqual(await restored.bodies('t'), [])
    await machine.clock.advance(10_000)
    assert.deepEqual(await restored.bodies('t'), ['late'])
  })

  it('has unknown files, and those of a feature unless they are declared as left out', async () => {
    const { machine } = await withMessages(1)
    const names = ['ternmq/cache', 'ternmq/sessions', 'ternmq/unknown']
    for (const name of names) replaceFileSync(machine.disk, `/store/${name}`, Buffer.from(name))
    const files = new FileCatalogue([
      ...configOf('/store').files.all,
      new StoreFile('ternmq/cache', {
        about: '',
        detectedBy: 'nothing',
        repairedFrom: 'scratch',
        backup: 'leftOut',
      }),
      new StoreFile('ternmq/sessions', { about: '', detectedBy: 'nothing', repairedFrom: 'scratch' }),
    ])
    await machine.backup({ config: configOf('/store', { files }) })
    await machine.restore('/new')
    assert.deepEqual(
      names.map((name) => readFile(machine.disk, `/new/${name}`)?.toString()),
      [undefined, ...names.slice(1)],
    )
  })

  it('keeps the keys of deduplication', async () => {
    const machine = new TestMachine()
    const test = machine.broker()
    await test.send({ topic: 't', properties: { TERN_DEDUP_KEY: 'one' } })
    await machine.backup()
    await machine.restore('/new')
    assert.equal(machine.open('/new').broker.dedup.count, 1)
  })
})

describe('a backup of a replica', () => {
  it('reports a file that waits for its repair, and copies it afterwards', async () => {
    const { bodies, machine } = await withMessages(30)
    const { disk } = machine
    const real = readFile(disk, logFile(1)) ?? assert.fail()
    const blank = Buffer.alloc(real.length)
    blank.writeInt32BE(real.length)
    blank.writeInt32BE(RecordMagic.BLANK, 4)
    replaceFileSync(disk, logFile(1), blank)
    replaceFileSync(disk, '/store/ternmq/damage.json', Buffer.from('{}'))
    assert.match((await machine.backup()).problems.join(), /4096 .* is missing. The backup has none/)
    replaceFileSync(disk, logFile(1), real)
    assert.deepEqual((await machine.backup()).problems, [])
    assert.deepEqual(await machine.restoredBodies('/new'), bodies)
  })

  it('copies a repaired record again, unless its piece has new damage', async () => {
    const { bodies, machine } = await withMessages(30)
    const content = readFile(machine.disk, logFile(1)) ?? assert.fail()
    const flip = (text: string): void => machine.disk.corrupt(logFile(1), content.indexOf(text), 1)
    flip('m-10')
    const first = piecesIn((await machine.backup()).manifest)
    flip('m-10')
    flip('m-12')
    assert.deepEqual(piecesIn((await machine.backup()).manifest), first)
    flip('m-12')
    await machine.backup()
    assert.deepEqual(await machine.restoredBodies('/new'), bodies)
  })
})
