import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { readFile } from '../../base/atomic-file.ts'
import { FileCatalogue } from '../../base/file-catalogue.ts'
import { MemoryDisk } from '../../base/host/simulated/memory-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import type { Disk } from '../../base/host.ts'
import { StoreFile } from '../../base/store-file.ts'
import { writeAll } from '../../store/files/file-sequence.ts'
import { DerivedFiles } from './derived-files.ts'
import { FrameKind } from './links/frame-link.ts'
import { type MemberReport, NO_NODE } from './links/member-report.ts'
import { ticksOf } from './timing.ts'

const TIMERS = '/store/ternmq/timers'

const ignore = (): void => undefined

function* check(disk: Disk, path: string): Generator<{ bytes: number }, boolean, void> {
  yield { bytes: 1 }
  return readFile(disk, path)?.toString() !== 'damaged'
}

function memberWith(files: Readonly<Record<string, string>>) {
  const clock = new VirtualClock(0)
  const disk = new MemoryDisk({ clock })
  const put = (name: string, text: string): void => {
    disk.mkdirSync(TIMERS)
    const file = disk.openSync(`${TIMERS}/${name}`, 'create')
    file.truncateSync(0)
    writeAll(file, Buffer.from(text), 0)
    file.closeSync()
  }
  for (const [name, text] of Object.entries(files)) put(name, text)
  const contents = () =>
    Object.fromEntries(
      disk.listSync(TIMERS).map((name) => [name, readFile(disk, `${TIMERS}/${name}`)?.toString()]),
    )
  const derived = new DerivedFiles(
    { clock, disk, log: { debug: ignore, info: ignore, warn: ignore, error: ignore } },
    '/store',
    new FileCatalogue([
      new StoreFile('ternmq/timers/', {
        about: '',
        detectedBy: 'nothing',
        repairedFrom: 'scratch',
        toFollowers: true,
        check,
      }),
    ]),
  )
  return { disk, put, contents, derived }
}

type Member = ReturnType<typeof memberWith>

/** @returns the paths that the follower has asked for */
async function round(
  follower: Member,
  leader: Member,
  term: number,
  onRead = (_path: string): void => undefined,
) {
  const paths: string[] = []
  const report = { ...NO_NODE, term, isServing: true } as MemberReport
  const sendBack = (_: number, parts: readonly Buffer[]): boolean => {
    follower.derived.handleResponse(Buffer.concat(parts))
    return true
  }
  const send = (kind: number, parts: readonly Buffer[]): boolean => {
    assert.equal(kind, FrameKind.READ_FILE)
    paths.push(String(parts[1]))
    onRead(String(parts[1]))
    leader.derived.respond({ report, send: sendBack }, Buffer.concat(parts))
    return true
  }
  const peer = { report, send }
  for (let tick = 0; tick < ticksOf(5000); tick++) follower.derived.tick(peer)
  for (let turn = 0; turn < 30; turn++) await nextTurn()
  return paths
}

describe('The derived files of a follower', () => {
  it('become those of the leader, and only new ones are copied again', async () => {
    const large = 'x'.repeat(600_000)
    const leader = memberWith({ snapshot: 'one', 'run-1': large, 'snapshot.bak': 'older' })
    const follower = memberWith({ snapshot: 'own', 'snapshot.bak': 'own', 'run-7': 'own' })
    await round(follower, leader, 2)
    assert.deepEqual(follower.contents(), { snapshot: 'one', 'run-1': large })
    leader.put('run-2', 'b')
    leader.put('snapshot', 'two')
    assert.deepEqual(await round(follower, leader, 2), ['', 'ternmq/timers/run-2'])
    assert.deepEqual(follower.contents(), { snapshot: 'two', 'run-1': large, 'run-2': 'b' })
  })

  it('never include a damaged one, and are copied again if they are lost', async () => {
    const leader = memberWith({ snapshot: 'damaged', 'run-1': 'damaged', 'run-2': 'b' })
    const follower = memberWith({})
    for (let count = 0; count < 2; count++) await round(follower, leader, 2)
    follower.disk.unlinkSync(`${TIMERS}/run-2`)
    await round(follower, leader, 2)
    for (const member of [leader, follower]) assert.deepEqual(member.contents(), { 'run-2': 'b' })
  })

  it('are all copied again from a new leader, whose files have the same names and sizes', async () => {
    const follower = memberWith({})
    await round(follower, memberWith({ snapshot: 'one', 'run-1': 'a' }), 2)
    await round(follower, memberWith({ snapshot: 'one', 'run-1': 'b' }), 3)
    assert.deepEqual(follower.contents(), { snapshot: 'one', 'run-1': 'b' })
  })

  for (const [what, interrupt] of [
    ['the leader deletes a file', (_: Member, leader: Member) => leader.disk.unlinkSync(`${TIMERS}/run-2`)],
    ['the follower becomes the leader', (follower: Member) => follower.derived.stop()],
  ] as const)
    it(`stay as they were if ${what} meanwhile`, async () => {
      const leader = memberWith({ snapshot: 'new', 'run-1': 'a', 'run-2': 'b' })
      const follower = memberWith({ snapshot: 'own', 'run-1': 'own' })
      await round(follower, leader, 2, (path) => path.endsWith('run-2') && interrupt(follower, leader))
      const { snapshot, 'run-1': run } = follower.contents()
      assert.deepEqual([snapshot, run], ['own', 'own'])
    })
})
