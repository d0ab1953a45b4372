import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { topicAccess } from '../auth/accesses.ts'
import type { Principal } from '../auth/principal.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import { Quotas } from '../broker/tables/quotas/quotas.ts'
import { AccessDenied, Caller, type QuotaWait } from './caller.ts'
import { testAccess } from './test-kit/test-access.ts'

const ORDERS = topicAccess('orders', ['Pub'])

const ALICE: Principal = {
  name: 'alice',
  secret: 'secret',
  isSuper: false,
  mayDo: ({ resource }, ip) => resource.name === 'orders' && ip === '10.0.0.1',
  verdict: () => assert.fail('not used'),
  refusal: () => undefined,
}

function setUp(claimed?: string) {
  const [clock, quotas, users] = [new VirtualClock(0), new Quotas(), new Map([['alice', ALICE]])]
  const host = { clock, log: { debug() {}, info() {}, warn() {}, error() {} } }
  const access = testAccess({ host, quotas }, { authority: { principal: (name) => users.get(name) } })
  return {
    clock,
    quotas,
    users,
    caller: new Caller(access, { address: '10.0.0.1:1', ip: '10.0.0.1', claimed }),
  }
}

describe('Caller', () => {
  it('admits only operations without permissions before the login', () => {
    const { caller } = setUp()
    caller.admit({ permissions: 'none' }, undefined)
    for (const permissions of ['login', 'perItem', () => []] as const) {
      assert.equal(caller.hasRequiredLogin({ permissions }), false)
      assert.throws(() => caller.admit({ permissions }, undefined), AccessDenied)
    }
  })

  it('loses its permissions when its user is disabled, gets another password or is deleted', () => {
    const { caller, users } = setUp()
    caller.logIn(ALICE)
    users.set('alice', { ...ALICE })
    assert.deepEqual([caller.mayDo(ORDERS), caller.isUnchanged], [true, false])
    users.set('alice', { ...ALICE, refusal: () => 'disabled' })
    assert.throws(() => caller.require([ORDERS]), /disabled/)
    users.set('alice', { ...ALICE, secret: 'new' })
    assert.throws(() => caller.require([ORDERS]), /password of User:alice was changed/)
    users.clear()
    assert.throws(() => caller.require([]), /was deleted/)
  })

  it('needs a permission from a claimed address too', () => {
    const { caller } = setUp('10.0.0.2')
    caller.logIn(ALICE)
    assert.throws(() => caller.require([ORDERS]), /Topic:orders from 10.0.0.2: it needs Pub$/)
  })

  it('ends each wait for a quota once: when it gives up, is released or is allowed', async () => {
    const { caller, clock, quotas } = setUp()
    quotas.setRules('send client:alice 1/s')
    caller.logIn(ALICE)
    caller.admitSend({}, 2, 0)
    const ends: unknown[] = []
    const ended: QuotaWait['ended'] = (error) => ends.push(error?.kind ?? clock.nowMs())
    const wait = (pauseMs: QuotaWait['pauseMs']) =>
      caller.awaitQuota({ direction: 'send', uses: [{}], pauseMs, ended })
    const releases = [wait(() => undefined), wait(() => 500), wait((waitMs) => waitMs)]
    releases[1]?.()
    await clock.advance(5000)
    for (const release of releases) release()
    assert.deepEqual(ends, ['busy', 0, 2000])
  })
})
