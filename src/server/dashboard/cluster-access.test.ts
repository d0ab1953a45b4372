import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { AclTable } from '../../auth/acl-table.ts'
import { UserAuthority } from '../../auth/authority.ts'
import { decodeAcl } from '../../auth/policy.ts'
import { SecretBox } from '../../auth/secret-box.ts'
import { UserTable } from '../../auth/user-table.ts'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { needsCallerAddress } from './cluster-access.ts'

describe('needsAddress', () => {
  it('is true for a caller on another machine whose policy has addresses', () => {
    const random = new SeededRandom(1)
    const users = new UserTable(new SecretBox(random.bytes(32), random))
    const acls = new AclTable()
    for (const [name, sourceIps] of Object.entries({ office: ['10.0.0.0/8'], anywhere: [] })) {
      users.create(name, { password: name })
      const entries = [{ resource: '*', actions: ['All'], decision: 'Allow', sourceIps }]
      acls.put(decodeAcl(Buffer.from(JSON.stringify({ policies: [{ entries }] })), `User:${name}`))
    }
    const needs = (accessKey: string, address: string): boolean =>
      needsCallerAddress(new UserAuthority(users, acls, true), {
        owner: '',
        address,
        credentials: { accessKey, secretKey: accessKey },
      })
    assert.equal(needs('office', '192.0.2.7'), true)
    assert.equal(needs('office', '127.0.0.1'), false)
    assert.equal(needs('anywhere', '192.0.2.7'), false)
  })
})
