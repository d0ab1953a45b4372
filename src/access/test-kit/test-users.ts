import { AclTable, subjectOf } from '../../auth/acl-table.ts'
import { type Authority, UserAuthority } from '../../auth/authority.ts'
import { decodeAcl } from '../../auth/policy.ts'
import { SecretBox } from '../../auth/secret-box.ts'
import { UserDirectory } from '../../auth/user-directory.ts'
import { UserTable } from '../../auth/user-table.ts'
import { VhostAccounts } from '../../auth/vhost-accounts.ts'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'

interface TestUsers {
  readonly authority: Authority
  readonly users: UserTable
  /** Adds entries such as `Deny Pub,Sub Topic:orders`. */
  readonly grant: (user: string, ...lines: string[]) => void
}

/** Default: a broker without authentication, which accepts guest/guest until `tables.users` has a user with grants. */
export function testHostAccounts({
  authority,
  users = testUsers().users,
}: Partial<TestUsers> = {}): VhostAccounts {
  const rest = { acls: new AclTable(), copies: undefined, random: new SeededRandom(2) }
  const directory = new UserDirectory({ ...rest, users })
  return new VhostAccounts({ ...rest, authority, directory, users, settings: { amqpRemoteGuest: false } })
}

/** Returns users without policies. Their password is their name. */
export function testUsers(...names: string[]): TestUsers {
  const random = new SeededRandom(1)
  const [users, acls] = [new UserTable(new SecretBox(random.bytes(32), random)), new AclTable()]
  for (const name of names) users.create(name, { password: name })
  const grant = (user: string, ...lines: string[]): void => {
    const entries = lines
      .map((line) => line.split(' '))
      .map(([decision, actions, resource]) => ({ decision, actions, resource }))
    acls.put(decodeAcl(Buffer.from(JSON.stringify({ policies: [{ entries }] })), subjectOf(user)))
  }
  return { authority: new UserAuthority(users, acls, true), users, grant }
}
