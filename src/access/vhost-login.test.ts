import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { AclTable } from '../auth/acl-table.ts'
import { UserAuthority } from '../auth/authority.ts'
import { SALTED_ALGORITHMS, saltedHashOf } from '../auth/salted-hash.ts'
import { fullPermission, NO_GRANTS, type VhostGrants } from '../auth/vhost-grants.ts'
import { SeededRandom } from '../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import { SILENT_LOG } from '../base/silent-log.ts'
import { VhostPermit } from '../modules/amqp/model/access/vhost-permit.ts'
import { TestHosts } from '../modules/amqp/test-kit/test-hosts.ts'
import { testAccess } from './test-kit/test-access.ts'
import { testHostAccounts, testUsers } from './test-kit/test-users.ts'
import { VhostLogin } from './vhost-login.ts'

/** Of the password test12, computed with Python's hashlib. */
const HASHES = {
  sha256: 'kI3GCqW5JLMJa4iX1lo7X4D6XbYqlLgxIs30+P6tENUV2POR',
  sha512: 'kI3GChuNuIYf8lRbCCxZjgjKwsY19ns6+uFO0zcXRBGA/XGJPYD8OWMy7EB8TaOmAzjP2azv84GbINYwX2cDWb4DHnc=',
  md5: 'kI3GChNpte2FApYFXScl+0dIluk=',
}

const random = new SeededRandom(5)
const hashesOf = (password: string) => ({ salted: saltedHashOf(password, random) })

function setUp(given: Parameters<typeof testHostAccounts>[0] = {}) {
  const accounts = testHostAccounts(given)
  const host = { clock: new VirtualClock(0), log: SILENT_LOG }
  const access = testAccess({ host, quotas: undefined }, { authority: given.authority })
  const { users } = accounts.tables
  return {
    accounts,
    users,
    add: (name: string, grants: Partial<VhostGrants> = {}) =>
      users.create(name, { hashes: hashesOf(name), grants: { ...NO_GRANTS, ...grants } }),
    logIn: (user: string, password = user, ip = '10.0.0.1') =>
      VhostLogin.open({ access, accounts }, { address: ip, ip }, { user, password }),
  }
}

describe('HostLogin', () => {
  it('accepts only guest/guest until there is a user, and warns of the other ports then', async () => {
    const { accounts, add, logIn } = setUp()
    const guest = await logIn('guest')
    assert.ok(
      guest.may('declare', { kind: 'queue', vhost: 'any', name: 'q' }) && guest.hasTag('administrator'),
    )
    await assert.rejects(logIn('guest', 'other'), /is wrong/)
    await assert.rejects(logIn('app'), /is wrong/)
    add('app')
    assert.ok(!guest.isValid && (await logIn('app')).isValid)
    await assert.rejects(logIn('guest'), /is wrong/)
    assert.match(accounts.warnings().join(), /all other ports/)
    add('guest')
    await assert.rejects(logIn('guest'), /only connect via localhost/)
    await logIn('guest', 'guest', '127.0.0.1')
  })

  it('checks the three kinds of hashes', async () => {
    const { logIn, users } = setUp()
    for (const algorithm of SALTED_ALGORITHMS) {
      users.create(algorithm, {
        hashes: { salted: { algorithm, text: HASHES[algorithm] } },
        grants: NO_GRANTS,
      })
      await logIn(algorithm, 'test12')
      await assert.rejects(logIn(algorithm, HASHES[algorithm]), /is wrong/)
    }
  })

  it('applies patterns, and their changes to an open login', async () => {
    const { accounts, add, logIn } = setUp()
    add('a.b', {
      permissions: [{ vhost: '/', configure: '', write: '^out', read: 'in' }],
      topicPermissions: [{ vhost: '/', exchange: 'x', write: '^{username}-', read: '' }],
    })
    const login = await logIn('a.b')
    assert.ok(
      login.may('write', { kind: 'queue', vhost: '/', name: 'out1' }) &&
        login.may('read', { kind: 'queue', vhost: '/', name: 'main' }),
    )
    assert.ok(
      !login.may('write', { kind: 'queue', vhost: '/', name: 'about' }) &&
        !login.may('declare', { kind: 'queue', vhost: '/', name: 'q' }) &&
        !login.mayEnter('b'),
    )
    assert.ok(login.mayRoute('write', '/', 'x', 'a.b-1') && login.mayRoute('read', '/', 'y', 'k'))
    assert.ok(!login.mayRoute('write', '/', 'x', 'axb-1') && !login.mayRoute('read', '/', 'x', 'k'))
    accounts.removeVhostPermissions('/')
    assert.ok(login.isValid && !login.may('write', { kind: 'queue', vhost: '/', name: 'out1' }))
  })

  it('needs permissions for the dead-letter queue that it names', async (t) => {
    const { add, logIn } = setUp()
    add('app', { permissions: [{ vhost: '/', configure: '^[qab]$', write: '^[ac]$', read: '^q$' }] })
    const permit = new VhostPermit(await logIn('app'), new TestHosts(t).host)
    const declare = (name: string) => permit.checkDeclare('queue', 'q', { 'x-jms-dead-letter-queue': name })
    declare('a')
    assert.throws(() => declare('b'), /write access to queue 'b'/)
    assert.throws(() => declare('c'), /configure access to queue 'c'/)
  })

  it('ends with another password, but not with another salt', async () => {
    const { add, logIn, users } = setUp()
    add('app', { permissions: [fullPermission('/')] })
    const login = await logIn('app')
    users.update('app', { hashes: hashesOf('app') })
    assert.ok(login.mayEnter('/'))
    users.update('app', { hashes: hashesOf('new') })
    assert.ok(!login.mayEnter('/'))
  })

  for (const isAuthorizing of [true, false])
    it(`limits users to their grants with authorizationEnabled=${isAuthorizing}`, async () => {
      const { users } = testUsers('native', 'root')
      const { add, logIn } = setUp({
        users,
        authority: new UserAuthority(users, new AclTable(), isAuthorizing),
      })
      users.update('root', { userType: 'Super' })
      add('app')
      const enters = async (name: string) => (await logIn(name)).mayEnter('/')
      assert.deepEqual(await Promise.all(['root', 'native', 'app'].map(enters)), [
        true,
        !isAuthorizing,
        false,
      ])
      await assert.rejects(logIn('guest'), /is wrong/)
    })
})
