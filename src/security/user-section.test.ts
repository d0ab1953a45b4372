import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { AclTable } from '../auth/acl-table.ts'
import { UserAuthority } from '../auth/authority.ts'
import { decodeAcl } from '../auth/policy.ts'
import { SecretBox } from '../auth/secret-box.ts'
import { UserDirectory, type UserEdit } from '../auth/user-directory.ts'
import { deleteUser, type UserTables } from '../auth/user-entries.ts'
import { UserReplication } from '../auth/user-replication.ts'
import { UserTable } from '../auth/user-table.ts'
import { SeededRandom } from '../base/host/simulated/seeded-random.ts'
import { runToEnd } from '../base/steps.ts'
import { TestCatalogue } from '../broker/tables/catalogue/test-kit/test-catalogue.ts'
import { USERS } from '../protocol/catalogue/access-kinds.ts'
import { DISPUTES, disputeKey } from '../protocol/catalogue/disputes.ts'
import { fastJsonBytes } from '../protocol/json/fastjson-writer.ts'
import { UserSection } from './user-section.ts'

const random = new SeededRandom(1)
const create: UserEdit = ({ users }, name) => users.create(name, { password: 'open sesame' })
const rotate: UserEdit = ({ users }, name) => users.update(name, { password: 'new' })

function grant(resource: string): UserEdit {
  const policies = [{ entries: [{ resource, actions: 'Pub', decision: 'Allow' }] }]
  return ({ acls }, name) => acls.put(decodeAcl({ policies }, `User:${name}`))
}

function newTables(): UserTables {
  return { users: new UserTable(new SecretBox(random.bytes(32), random)), acls: new AclTable() }
}

async function start(test: TestCatalogue, group: string, { acls, users } = newTables(), secret = 'inner') {
  const copies = new UserReplication({ acls, users, secret: 'ha', clock: test.clock, random })
  const directory = new UserDirectory({ acls, users, copies, secret })
  test.prepare = ({ broker }) => void new UserSection(broker, directory, copies)
  const { catalogue } = (await test.start(group)).broker
  return {
    ...{ acls, users, catalogue, copies, directory },
    change: (name: string, edit: UserEdit) => test.run(directory.change([name], edit)),
    logins: () => users.list().map(({ password, username }) => `${username}:${password}`),
  }
}

/** Two groups with the users ann and bob. */
async function pair() {
  const test = new TestCatalogue()
  const [a, b] = [await start(test, 'a'), await start(test, 'b')]
  await test.run(a.directory.change(['ann', 'bob'], create))
  return { test, a, b }
}

describe('users in a catalogue', () => {
  it('show neither their passwords, nor that two are equal', async () => {
    const { a, b } = await pair()
    assert.deepEqual(b.logins(), ['ann:open sesame', 'bob:open sesame'])
    assert.doesNotMatch(fastJsonBytes(b.catalogue.table.content()).toString(), /sesame/)
    assert.notEqual(a.catalogue.get(USERS, 'ann')?.secret, a.catalogue.get(USERS, 'bob')?.secret)
    assert.deepEqual(a.directory.entries.get('ann'), b.directory.entries.get('ann'))
  })

  it('keep simultaneous changes, and their logins', async () => {
    const { a, b, test } = await pair()
    const before = b.users.get('ann')
    await test.run(
      Promise.all([a, b].map((each, index) => each.directory.change(['ann'], grant(`Topic:t${index}`)))),
    )
    for (const { acls } of [a, b]) assert.equal(acls.get('ann')?.get('Custom')?.length, 2)
    assert.equal(b.users.get('ann'), before)
  })

  it('are corrected after outdated files, and after an outdated copy of a leader', async () => {
    const { a, b, test } = await pair()
    const [file, copy] = [fastJsonBytes(b.users.content()), b.copies.encode()]
    await a.change('ann', deleteUser)
    await a.change('bob', rotate)
    b.copies.applyFromMaster(copy)
    assert.deepEqual(b.logins(), ['bob:new'])
    await test.stop('a')
    await test.stop('b')
    b.users.load(file)
    assert.deepEqual((await start(test, 'b', b)).logins(), ['bob:new'])
  })

  it('go back with a copy whose last entries were never committed', async () => {
    const { a } = await pair()
    const [before, snapshot] = [a.logins(), fastJsonBytes(a.catalogue.table.content())]
    await a.change('eve', create)
    await a.change('bob', rotate)
    runToEnd(a.catalogue.table.prepare(snapshot))()
    assert.deepEqual(a.logins(), before)
  })

  it('are refused by a broker that cannot decrypt them, whose edits keep their passwords', async () => {
    const { a, b, test } = await pair()
    await test.stop('b')
    await a.change('bob', rotate)
    const again = await start(test, 'b', b, 'another')
    const refusalOf = (name: string) => new UserAuthority(b.users, b.acls, true).principal(name)?.refusal('')
    assert.equal(refusalOf('ann'), undefined)
    assert.match(refusalOf('bob') ?? '', /cannot decrypt/)
    assert.notEqual(b.users.get('bob')?.password, 'open sesame')
    await again.change('bob', grant('Topic:t'))
    assert.equal(a.users.get('bob')?.password, 'new')
  })

  it('stay local while they are disputed, and after their group has left', async () => {
    const { a, b, test } = await pair()
    const dispute = disputeKey(USERS.name, 'ann')
    await test.run(
      a.catalogue.change((draft) => {
        draft.delete(USERS, 'ann')
        draft.set(DISPUTES, dispute, { groups: ['b'] })
      }),
    )
    assert.deepEqual([a.users.size, b.users.size], [1, 2])
    await assert.rejects(b.change('ann', rotate), /cluster resolve/)
    await test.run(a.catalogue.change((draft) => draft.delete(DISPUTES, dispute)))
    b.catalogue.table.clear()
    assert.deepEqual(b.logins(), ['bob:open sesame'])
    assert.equal(b.users.get('bob')?.origin, undefined)
  })

  it('are written once each, and never copied as a whole [sweep]', async () => {
    const { a, b, test } = await pair()
    let lines = 0
    b.copies.isAtOnce = true
    b.copies.follow(() => assert.fail('copied'))
    b.users.onChange = () => {
      lines++
      b.copies.scheduleReplication()
    }
    await test.run(
      a.directory.change(
        Array.from({ length: 600 }, (_, index) => `u${index}`),
        create,
      ),
    )
    assert.equal(lines, 600)
  })
})
