import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readFile, replaceFileSync } from './atomic-file.ts'
import { FaultyDisk } from './host/simulated/faulty-disk.ts'
import { SeededRandom } from './host/simulated/seeded-random.ts'
import { VirtualClock } from './host/simulated/virtual-clock.ts'
import { replaceWithoutBackupSync } from './lone-file.ts'
import { INDENTED_JSON, SavedState } from './saved-state.ts'
import { SILENT_LOG } from './silent-log.ts'
import { TwinnedFile } from './twinned-file.ts'

const PATH = '/state.json'
const LAST = { offset: 40 }

const textOf = (offset: number): Buffer => INDENTED_JSON.encode({ offset })

function written(): FaultyDisk {
  const disk = new FaultyDisk({ clock: new VirtualClock(0) })
  for (const offset of [10, 20, 30, 40]) new SavedState(disk, PATH, INDENTED_JSON, {}).replaceSync({ offset })
  return disk
}

/** Does what a start does, and checks that the repair does not change the value. */
function start(disk: FaultyDisk, mayBeDeleted = false): { value: object | undefined; log: string } {
  const file = new SavedState(disk, PATH, INDENTED_JSON, { mayBeDeleted })
  const lines: string[] = []
  const note = (_: unknown, text: string): void => void lines.push(text)
  const value = file.read()
  file.repair({ log: { ...SILENT_LOG, warn: note, error: note } })
  assert.deepEqual(file.read(), value)
  return { value, log: lines.join('\n') }
}

describe('a file with a twin', () => {
  it('survives each flipped bit and each truncation', () => {
    const disk = written()
    for (let bit = 0; bit < 8 * textOf(40).length; bit++) {
      disk.corrupt(PATH, bit >> 3, 1 << (bit & 7))
      assert.match(start(disk).log, /has one changed bit/)
      replaceWithoutBackupSync(disk, PATH, textOf(40).subarray(0, bit >> 3))
      assert.match(start(disk).log, /is incomplete/)
      assert.deepEqual(readFile(disk, PATH), textOf(40))
    }
  })

  it('stays in place if two writes overlap', async () => {
    const clock = new VirtualClock(0)
    const disk = new FaultyDisk({ clock })
    const writes = Promise.allSettled([1, 2].map(() => new TwinnedFile(disk, PATH).replace([textOf(40)])))
    await clock.advance(1000)
    await writes
    assert.deepEqual(readFile(disk, PATH), textOf(40))
  })

  it('keeps its first twin in a power loss', async () => {
    for (const isBlocking of [true, false]) {
      const clock = new VirtualClock(0)
      const disk = new FaultyDisk({ clock })
      const options = { twinPath: '/twins/state.json' }
      const file = new TwinnedFile(disk, PATH, options)
      if (isBlocking) file.replaceSync(textOf(10))
      else await clock.advanceUntilSettled(file.replace([textOf(10)]), 1000)
      const rebooted = disk.afterPowerLoss('lost', new SeededRandom('twin'))
      assert.deepEqual(new TwinnedFile(rebooted, PATH, options).twin.read()?.content, textOf(10))
    }
  })

  it('is restored if it is zeroed, unreadable, deleted, old or mistyped', () => {
    const faults: [RegExp, (disk: FaultyDisk) => unknown][] = [
      [/not text/, (disk) => replaceWithoutBackupSync(disk, PATH, Buffer.alloc(textOf(40).length))],
      [/incomplete/, (disk) => disk.lose(PATH, 0)],
      [/missing/, (disk) => disk.unlinkSync(PATH)],
      [/older/, (disk) => replaceWithoutBackupSync(disk, PATH, textOf(10))],
      [/older/, (disk) => [10, 20].map((offset) => replaceFileSync(disk, PATH, textOf(offset)))],
      [/invalid/, (disk) => replaceWithoutBackupSync(disk, PATH, Buffer.from('{"offset":7,}'))],
    ]
    for (const [reason, harm] of faults) {
      const disk = written()
      harm(disk)
      assert.match(start(disk).log, reason)
      assert.deepEqual(start(disk), { value: LAST, log: '' })
    }
  })

  it('repairs its twin', () => {
    const disk = written()
    for (const at of [0, 5, 9, 13, 17, 21, 2047, 2050]) {
      disk.corrupt(`${PATH}.twin`, at, 0x80)
      assert.deepEqual(start(disk).value, LAST)
      disk.unlinkSync(PATH)
      assert.deepEqual(start(disk).value, LAST)
    }
  })

  it('is not replaced by an old twin with a new time', () => {
    const disk = written()
    const old = readFile(disk, `${PATH}.twin`) ?? assert.fail()
    new SavedState(disk, PATH, INDENTED_JSON, {}).writeWithoutBackupSync({ offset: 77 })
    replaceWithoutBackupSync(disk, `${PATH}.twin`, old)
    disk.setModifiedSync(`${PATH}.twin`, 86_400_000)
    assert.deepEqual(start(disk).value, { offset: 77 })
  })

  it('keeps what an older program has written', () => {
    for (const offsets of [[41], [30], [77, 41], [41, 41]]) {
      const disk = written()
      for (const offset of offsets) replaceFileSync(disk, PATH, textOf(offset))
      assert.deepEqual(start(disk), { value: { offset: offsets.at(-1) }, log: '' })
    }
  })

  it('keeps earlier versions that an older program has written again', () => {
    const disk = written()
    for (const offset of [30, 20]) replaceFileSync(disk, PATH, textOf(offset))
    for (const path of [PATH, `${PATH}.bak`]) disk.setModifiedSync(path, 60_000)
    assert.deepEqual(start(disk), { value: { offset: 20 }, log: '' })

    const repeated = written()
    new SavedState(repeated, PATH, INDENTED_JSON, {}).replaceSync(LAST)
    replaceFileSync(repeated, PATH, textOf(30))
    assert.deepEqual(start(repeated), { value: { offset: 30 }, log: '' })
  })

  it('keeps an edit with BOM and CRLF, and protects it', () => {
    const disk = written()
    replaceWithoutBackupSync(disk, PATH, Buffer.from('\uFEFF{\r\n"offset": 41\r\n}\r\n'))
    assert.match(start(disk).log, /was edited/)
    disk.unlinkSync(PATH)
    assert.deepEqual(start(disk).value, { offset: 41 })
  })

  it('says how to keep an edit of one bit', () => {
    const disk = written()
    replaceWithoutBackupSync(disk, PATH, textOf(41))
    assert.match(start(disk).log, /correct \/state.json.rejected, move it back, and delete \/state.json.twin/)
    disk.renameSync(`${PATH}.rejected`, PATH)
    disk.unlinkSync(`${PATH}.twin`)
    assert.deepEqual(start(disk), { value: { offset: 41 }, log: '' })
  })

  it('stays deleted only if its declaration allows that', () => {
    for (const mayBeDeleted of [false, true]) {
      const disk = written()
      for (const path of [PATH, `${PATH}.bak`]) disk.unlinkSync(path)
      assert.deepEqual(start(disk, mayBeDeleted).value, mayBeDeleted ? undefined : LAST)
    }
  })

  it('takes no crash for damage', () => {
    for (let call = 0, isDone = false; !isDone; call++) {
      const disk = written()
      disk.crashAt(disk.opCount + call, 0.5)
      try {
        new SavedState(disk, PATH, INDENTED_JSON, {}).replaceSync({ offset: 41 })
        isDone = true
      } catch {
        assert.ok(disk.hasCrashed)
      }
      for (const left of [disk.afterProcessKill(), disk.afterPowerLoss('lost', new SeededRandom(call))]) {
        const { log, value } = start(left)
        assert.match(JSON.stringify(value), isDone ? /41/ : /4[01]/)
        assert.doesNotMatch(log, /twin|edited/)
      }
    }
  })
})
