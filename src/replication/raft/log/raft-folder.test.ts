import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readFile } from '../../../base/atomic-file.ts'
import { MemoryDisk } from '../../../base/host/simulated/memory-disk.ts'
import { replaceWithoutBackupSync } from '../../../base/lone-file.ts'
import { runToEnd } from '../../../base/steps.ts'
import { NO_POSITION } from './entry.ts'
import { Journal } from './journal.ts'
import { cutRecord, entryRecord } from './journal-format.ts'
import { RaftFolder } from './raft-folder.ts'
import { decodeSeal, encodeSeal, type Seal } from './seal.ts'
import { NO_SNAPSHOT } from './snapshot.ts'

const votes = { groupId: 'g', node: 7, term: 2, vote: 7, unsyncedBoot: undefined }
const state = { ...votes, name: 'n0', positionMin: NO_POSITION, isInDoubt: false }

/** A folder with two sealed entries, of which one is applied. */
function sealed(unsyncedBoot?: string) {
  const disk = new MemoryDisk({ clock: { nowMs: () => 0 } })
  const folder = new RaftFolder(disk, '/store')
  folder.create(state, NO_SNAPSHOT)
  const path = folder.nextPath()
  const journal = new Journal(disk, folder)
  journal.begin(state, NO_SNAPSHOT, [])
  for (const index of [1, 2])
    journal.add(entryRecord({ index, term: 2, change: undefined, data: Buffer.alloc(0) }))
  journal.syncNow()
  const seal: Seal = {
    ...votes,
    unsyncedBoot,
    last: { index: 2, term: 2 },
    end: journal.synced,
    durable: 2,
    applied: 1,
    committedEnd: 0,
  }
  replaceWithoutBackupSync(disk, folder.sealPath, encodeSeal(seal))
  const kindWith = (content: Buffer, bootId?: string): string => {
    replaceWithoutBackupSync(disk, path, content)
    return runToEnd(folder.read(bootId)).kind
  }
  return { disk, folder, journal, path, seal, kindWith, bytes: readFile(disk, path) ?? assert.fail() }
}

/** The bytes cut at each offset, and with a flipped bit at each. */
function harmed(bytes: Buffer): Buffer[] {
  return [...bytes].flatMap((byte, at) => [
    bytes.subarray(0, at),
    Buffer.from(bytes).fill(byte ^ (1 << (at % 8)), at, at + 1),
  ])
}

describe('the seal of a Raft log', () => {
  it('reveals each cut and flipped bit of the journal, but accepts a torn record after its end', () => {
    const { bytes, kindWith } = sealed()
    for (const content of harmed(bytes)) assert.equal(kindWith(content), 'damaged')
    assert.equal(kindWith(Buffer.concat([bytes, cutRecord(1).subarray(0, 10)])), 'journal')
  })

  it('reveals an earlier and a missing journal', () => {
    const { disk, folder, path } = sealed()
    const earlier = `${path.slice(0, -1)}1`
    disk.renameSync(path, earlier)
    assert.equal(runToEnd(folder.read()).kind, 'damaged')
    disk.unlinkSync(earlier)
    assert.equal(runToEnd(folder.read()).kind, 'damaged')
    disk.rmdirSync(folder.dir)
    assert.equal(runToEnd(folder.read()).kind, 'nothing')
  })

  it('is ignored if it is damaged itself', () => {
    const { seal } = sealed()
    assert.deepEqual(decodeSeal(Buffer.concat([encodeSeal(seal), Buffer.from('0}\n')])), seal)
    for (const content of harmed(encodeSeal(seal))) assert.equal(decodeSeal(content), undefined)
  })

  it('does not count entries that were removed after it', () => {
    const { folder, journal } = sealed()
    journal.add(cutRecord(1))
    journal.syncNow()
    const found = runToEnd(folder.read())
    assert.deepEqual(found.kind === 'journal' && [found.journaled.durable, found.journaled.applied], [1, 1])
  })

  it('covers records that are not synced until a reboot', () => {
    const { bytes, kindWith } = sealed('boot')
    assert.deepEqual(
      ['boot', 'next'].map((id) => kindWith(bytes.subarray(0, -1), id)),
      ['damaged', 'journal'],
    )
  })

  it('does not condemn the journals of a release without seals', () => {
    const { disk, folder, path } = sealed()
    const later = folder.nextPath()
    folder.create({ ...state, node: 8 }, NO_SNAPSHOT)
    assert.equal(runToEnd(folder.read()).kind, 'journal')
    disk.renameSync(later, path)
    assert.equal(runToEnd(folder.read()).kind, 'journal')
  })
})

describe('two snapshots that are written ahead at once', () => {
  const snapshotOf = (index: number) => ({
    ...NO_SNAPSHOT,
    index,
    term: 2,
    tables: Buffer.alloc(300_000, index),
  })
  const [own, received] = [snapshotOf(3), snapshotOf(4)]

  for (const chosen of [own, received])
    it(`leave snapshot ${chosen.index} intact, at whichever step the second one begins`, () => {
      const stepCount = [...sealed().journal.prepare(own)].length
      for (let lead = 0; lead <= stepCount + 1; lead++) {
        const { folder, journal } = sealed()
        const first = journal.prepare(own)
        for (let step = 0; step < lead; step++) first.next()
        runToEnd(journal.prepare(received))
        runToEnd(first)
        journal.begin(state, chosen, [])
        journal.syncNow()
        const found = runToEnd(folder.read(undefined))
        assert.ok(
          found.kind === 'journal' && found.journaled.snapshot.tables.equals(chosen.tables),
          `step ${lead}`,
        )
      }
    })
})
