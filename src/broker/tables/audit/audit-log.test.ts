import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { readText, writeText } from '../../../base/host/disk-text.ts'
import { FaultyDisk } from '../../../base/host/simulated/faulty-disk.ts'
import { SeededRandom } from '../../../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../../../base/host/simulated/virtual-clock.ts'
import { Turn } from '../../../base/turn.ts'
import type { AuditEntry, AuditEvent, AuditFilter, AuditPart } from '../../../protocol/body/audit-entries.ts'
import { AuditLog } from './audit-log.ts'

const BYTES_MAX = 1024 * 1024
const FIRST_FILE = '/audit/changes-000001.ndjson'

const EVENT: AuditEvent = {
  ...{ user: 'root', address: '10.0.0.1', via: 'ternmq', request: 'DELETE_TOPIC_IN_BROKER' },
  ...{ subject: 'Topic:orders', details: '', outcome: 'ok' },
}

class Setup {
  readonly clock = new VirtualClock(1_000_000)
  readonly warnings: string[] = []
  disk = new FaultyDisk({ clock: this.clock })
  log = this.#open()

  /** Continues as a new process. */
  restart(disk: FaultyDisk): void {
    this.disk = disk
    this.log = this.#open()
  }

  async add(event: Partial<AuditEvent>, kind: 'changes' | 'messages' = 'changes'): Promise<void> {
    this.log.add({ ...EVENT, ...event }, kind)
    await this.clock.advance(1)
  }

  async entries(part: AuditPart, filter: AuditFilter = {}): Promise<AuditEntry[]> {
    const entries: AuditEntry[] = []
    let cursor: string | undefined
    do {
      const page = await this.clock.advanceUntilSettled(
        this.log.page({ ...filter, part, cursor, countMax: 1 }),
        1000,
      )
      entries.push(...page.entries.filter(({ id }) => !entries.some((known) => known.id === id)))
      cursor = page.cursor
    } while (cursor !== undefined)
    return entries
  }

  async subjects(filter: AuditFilter = {}): Promise<string[]> {
    return (await this.entries('changes', filter)).map(({ subject }) => subject)
  }

  #open(): AuditLog {
    const { clock, disk } = this
    const warn = (_: object, text: string): void => void this.warnings.push(text)
    const log = { debug() {}, info() {}, warn, error: warn }
    return new AuditLog({
      host: { clock, disk, log },
      turn: new Turn(clock),
      dir: '/audit',
      bytesMax: BYTES_MAX,
    })
  }
}

describe('the audit log', () => {
  it('has an entry after a kill in the next turn, and after a power loss a second later', async () => {
    const setup = new Setup()
    setup.disk.mkdirSync('/audit')
    setup.disk.syncDirSync('/')
    await setup.add({ subject: 'a' })
    setup.restart(setup.disk.afterProcessKill())
    await setup.add({ subject: 'b' })
    await setup.clock.advance(2000)
    setup.restart(setup.disk.afterPowerLoss('lost', new SeededRandom(1)))
    assert.deepEqual(await setup.subjects(), ['b', 'a'])
  })

  it('continues after a line that is torn at any byte, and after a long run of zeros', async () => {
    const whole = new Setup()
    await whole.add({ subject: 'ä' })
    const line = readText(whole.disk, FIRST_FILE) ?? ''
    const rests = Array.from({ length: line.length - 1 }, (_, length) => line.slice(0, length))
    for (const rest of [...rests, '\0'.repeat(70_000)]) {
      const setup = new Setup()
      setup.disk.mkdirSync('/audit')
      writeText(setup.disk, FIRST_FILE, line + rest)
      await setup.clock.advance(1)
      await setup.add({ subject: 'b' })
      assert.deepEqual(await setup.subjects(), ['b', 'ä'])
    }
  })

  it('keeps any text of a user in one line, and cuts long ones', async () => {
    const setup = new Setup()
    const subject = 'a\n{"user":"root"}\r\u2028\0"\\'
    await setup.add({ subject })
    await setup.add({ subject: '\0'.repeat(100_000), details: '\0'.repeat(100_000) })
    assert.deepEqual(await setup.subjects(), [`${'\0'.repeat(3999)}…`, subject])
    assert.equal(readText(setup.disk, FIRST_FILE)?.split('\n').length, 3)
  })

  it('counts repeated reads in one entry until they pause, and keeps the count', async () => {
    const setup = new Setup()
    for (let offset = 0; offset < 300; offset++) {
      await setup.add({ details: `offset=${offset}` }, 'messages')
      await setup.clock.advance(999)
    }
    await setup.add({ user: 'other' }, 'messages')
    const counts = async () =>
      (await setup.entries('messages'))
        .map(({ count, details, user }) => `${user} ${count} ${details}`)
        .sort()
    assert.deepEqual(await counts(), ['other 1 ', 'root 300 offset=0'])
    await setup.clock.advance(120_000)
    await setup.add({}, 'messages')
    setup.restart(setup.disk.afterProcessKill())
    assert.deepEqual(await counts(), ['other 1 ', 'root 1 ', 'root 300 offset=0'])
    assert.ok((readText(setup.disk, '/audit/messages-000001.ndjson')?.split('\n').length ?? 0) < 12)
  })

  it('stays within its size, and loses no change to floods of refusals and reads', async () => {
    const setup = new Setup()
    await setup.add({ subject: 'change' })
    await setup.add({ subject: 'first', outcome: 'refused' })
    for (let index = 0; index < 4000; index++) {
      const subject = `${index} ${'x'.repeat(200)}`
      setup.log.add({ ...EVENT, subject, outcome: 'refused', address: '10.0.0.2' }, 'changes')
      setup.log.add({ ...EVENT, subject }, 'messages')
    }
    await setup.clock.advance(1)
    assert.deepEqual(await setup.subjects(), ['change'])
    const refusals = await setup.entries('refusals')
    assert.equal(refusals.length, 101)
    assert.deepEqual(
      [refusals[0]?.request, refusals[0]?.count, refusals.at(-1)?.subject],
      ['*', 3901, 'first'],
    )
    const numbers = (await setup.entries('messages')).map(({ subject }) => Number.parseInt(subject, 10))
    assert.ok(numbers.length > 500)
    assert.deepEqual(
      numbers,
      numbers.map((_, index) => 3999 - index),
    )
    const sizes = setup.disk
      .listSync('/audit')
      .filter((name) => name.startsWith('messages'))
      .map((name) => setup.disk.statSync(`/audit/${name}`)?.sizeBytes ?? 0)
    assert.ok(sizes.reduce((sum, size) => sum + size) <= BYTES_MAX / 3)
  })

  it('keeps entries in memory while the disk fails, and writes each once afterwards', async () => {
    for (const kind of ['mkdir', 'create', 'write', 'datasync'] as const) {
      const setup = new Setup()
      const end = setup.disk.fail((op) => op.kind === kind, 'ENOSPC')
      await setup.add({ subject: 'a' })
      await setup.add({ subject: 'b' })
      await setup.clock.advance(5000)
      assert.deepEqual(await setup.subjects(), ['b', 'a'])
      assert.equal(setup.warnings.length, 1, kind)
      end()
      await setup.clock.advance(1000)
      assert.equal(readText(setup.disk, FIRST_FILE)?.split('\n').length, 3, kind)
    }
  })

  it('reads no older lines than a search needs', async () => {
    const setup = new Setup()
    for (let index = 0; index < 1000; index++) setup.log.add(EVENT, 'changes')
    await setup.clock.advance(7_200_000)
    const fromMs = setup.clock.nowMs()
    await setup.add({ subject: 'new' })
    let reads = 0
    setup.disk.fail(({ kind }) => kind === 'read' && ++reads > 2, 'EIO')
    assert.deepEqual(await setup.subjects({ fromMs }), ['new'])
    assert.ok((setup.disk.statSync('/audit/changes-000003.ndjson')?.sizeBytes ?? 0) > 0)
  })

  it('finds entries by user, request, text and time', async () => {
    const setup = new Setup()
    await setup.add({ subject: 'a', user: 'ann' })
    await setup.add({ subject: 'b', request: 'AUTH_CREATE_USER' })
    await setup.add({ subject: 'c', details: 'Perm=6' })
    assert.deepEqual(await setup.subjects({ user: 'ann' }), ['a'])
    assert.deepEqual(await setup.subjects({ request: 'create' }), ['b'])
    assert.deepEqual(await setup.subjects({ grep: 'pERM' }), ['c'])
    assert.deepEqual(await setup.subjects({ fromMs: 1_000_001, toMs: 1_000_001 }), ['b'])
    await assert.rejects(setup.log.page({ part: 'changes', countMax: 1, cursor: '../x' }), /cursor/)
  })
})
