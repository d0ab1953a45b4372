import assert from 'node:assert/strict'
import { it } from 'node:test'
import { replaceWithoutBackupSync } from '../base/lone-file.ts'
import { SILENT_LOG } from '../base/silent-log.ts'
import { Turn } from '../base/turn.ts'
import { testHost } from '../broker/test-kit/broker-fixture.ts'
import { UserStore } from './user-store.ts'

for (const hasUser of [false, true])
  it(`a key beyond repair ${hasUser ? 'stops a start with users' : 'causes only a warning without users'}`, async (t) => {
    const warn = t.mock.fn()
    const [host, dir] = [{ ...testHost(), log: { ...SILENT_LOG, warn } }, '/store/auth']
    const open = (authenticationEnabled: boolean): UserStore => {
      const config = { authenticationEnabled, flushDiskType: 'SYNC_FLUSH', haSecret: '' } as const
      return new UserStore({ host, dir, config, turn: new Turn(host.clock) })
    }
    const first = open(false)
    first.ensureKey()
    if (hasUser) first.users.create('ann', { password: 'secret' })
    await host.clock.advanceUntilSettled(first.close(), 10_000)
    for (const name of host.disk.listSync(dir))
      if (name.startsWith('secret.key'))
        replaceWithoutBackupSync(host.disk, `${dir}/${name}`, Buffer.from('x'))
    assert.throws(() => open(!hasUser), { kind: 'storeUnreadable' })
    if (hasUser) return
    const next = open(false)
    assert.match(String(warn.mock.calls.at(-1)?.arguments[1]), /no user can be added/)
    warn.mock.resetCalls()
    next.ensureKey()
    assert.equal(warn.mock.callCount(), 0)
    assert.throws(() => next.users.create('bob', { password: 'secret' }), { kind: 'storeUnreadable' })
    assert.deepEqual(next.users.list(), [])
  })
