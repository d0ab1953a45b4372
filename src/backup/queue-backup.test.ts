import assert from 'node:assert/strict'
import { it } from 'node:test'
import { RELEASE } from '../base/release.ts'
import { TestBacklog } from '../broker/test-kit/test-backlog.ts'
import { sortEarly } from '../broker/test-kit/test-reclaim.ts'
import { TestMachine } from './test-kit/test-backups.ts'

const MIB = 1024 * 1024

for (const [name, commitLogFileBytes, rounds, kept] of [
  ['sorted queues', 65_536, 40, 100],
  ['the largest message of a queue', 16 * MIB, 1, 15 * MIB + 200 * 1024],
] as const)
  it(`a backup restores ${name}, but not with an older release${rounds === 1 ? ' [sweep]' : ''}`, async (t) => {
    const machine = new TestMachine()
    const { clock } = machine
    const test = machine.broker({ commitLogFileBytes })
    const backlog = new TestBacklog()
    await backlog.add(test.broker, clock, rounds, { kept, dropped: 8000 })
    if (rounds > 1) await sortEarly(test)
    assert.deepEqual((await machine.backup()).problems, [])
    assert.deepEqual((await machine.restore('/new')).problems, [])
    const { broker } = machine.open('/new', { commitLogFileBytes })
    await backlog.check(broker, clock)
    await backlog.add(broker, clock, 1)
    await backlog.check(broker, clock)

    const older = { ...machine.host, release: { ...RELEASE, level: 5 } }
    t.mock.getter(machine, 'host', () => older)
    await assert.rejects(machine.restore('/old'), /needs TernMQ 0\.12\.0/)
  })
