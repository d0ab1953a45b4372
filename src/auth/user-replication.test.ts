import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import { fastJsonBytes } from '../protocol/json/fastjson-writer.ts'
import { AclTable } from './acl-table.ts'
import { saltedHashOf } from './salted-hash.ts'
import { SecretBox } from './secret-box.ts'
import { UserReplication } from './user-replication.ts'
import { UserTable } from './user-table.ts'
import { NO_GRANTS } from './vhost-grants.ts'

const random = new SeededRandom(3)
const hashesOf = () => ({
  sha256: {
    iterations: 4096,
    salt: random.bytes(8),
    storedKey: random.bytes(32),
    serverKey: random.bytes(32),
  },
})

function replica(isPartial = false) {
  const users = new UserTable(new SecretBox(random.bytes(32), random))
  const copies = new UserReplication({
    users,
    acls: new AclTable(),
    secret: 'ha',
    isPartial,
    clock: new VirtualClock(0),
    random,
  })
  return { users, copies }
}

describe('a user with only hashes', () => {
  it('is stored sealed, without its random password', () => {
    const [{ users }, hashes] = [replica(), hashesOf()]
    users.create('eve', { hashes })
    const [before, stored] = [users.get('eve')?.password, fastJsonBytes(users.content())]
    assert.ok(!stored.includes(hashes.sha256.storedKey.toString('base64')))
    users.load(stored)
    assert.deepEqual(users.get('eve')?.hashes, hashes)
    assert.match(users.get('eve')?.password ?? '', /^.{44}$/)
    assert.notEqual(users.get('eve')?.password, before)
  })

  it('is copied, and keeps its logins at the replica until its credentials change', () => {
    const [master, slave] = [replica(), replica()]
    const copied = () => {
      assert.notEqual(slave.copies.digest(), master.copies.digest())
      slave.copies.applyFromMaster(master.copies.encode())
      assert.equal(slave.copies.digest(), master.copies.digest())
      return slave.users.get('eve')?.password
    }
    master.users.create('eve', { hashes: hashesOf() })
    for (const { users } of [master, slave]) users.create('ann', { password: 'pw' })
    const first = copied()
    assert.notEqual(first, master.users.get('eve')?.password)
    master.users.update('eve', { userType: 'Super' })
    assert.equal(copied(), first)
    master.users.update('eve', { hashes: hashesOf() })
    assert.notEqual(copied(), first)
    master.users.update('eve', { password: 'pw' })
    assert.deepEqual([copied(), slave.users.get('eve')?.hashes], ['pw', undefined])
  })
})

describe('a broker without authentication', () => {
  const imported = { hashes: { salted: saltedHashOf('pw', random) }, grants: { ...NO_GRANTS, tags: ['a'] } }
  const namesOf = ({ users }: ReturnType<typeof replica>) => users.list().map(({ username }) => username)

  it('copies only the users of virtual hosts, and leaves the other users of a replica alone', () => {
    const [open, secured] = [replica(true), replica()]
    open.users.create('former', { password: 'pw' })
    assert.ok(open.copies.hasNoUsers)
    open.users.create('app', imported)
    secured.users.create('root', { password: 'pw' })
    secured.users.create('gone', imported)
    secured.copies.applyFromMaster(open.copies.encode())
    assert.deepEqual(namesOf(secured), ['root', 'app'])
    secured.users.load(fastJsonBytes(secured.users.content()))
    const { grants, hashes } = secured.users.get('app') ?? {}
    assert.deepEqual({ grants, hashes }, imported)
    open.copies.applyFromMaster(secured.copies.encode())
    assert.deepEqual(namesOf(open), ['former', 'app'])
  })
})
