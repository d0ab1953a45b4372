import { MqError } from '../base/errors.ts'
import { SizeTrackingMap } from '../base/size-tracking-map.ts'
import { type FastJsonObject, readFastJson } from '../protocol/json/fastjson.ts'
import { writeFastJson } from '../protocol/json/fastjson-writer.ts'
import { type JsonBody, JsonFields } from '../protocol/json/json-fields.ts'
import { LazyList, mapLazily } from '../protocol/json/lazy-json.ts'
import {
  type Acl,
  aclJson,
  decodeAcl,
  type Policies,
  type PolicyType,
  withEntries,
  withoutEntry,
} from './policy.ts'
import { type ResourcePattern, resourcePatternText } from './resource.ts'
import { parseRoleName, ROLE_PREFIX, roleOfSubject } from './roles.ts'

/** Maximum number of ACL entries that requests can give one user (guarantee R20). */
const ENTRIES_MAX = 1000

/** Estimated heap size of one ACL entry, for the memory budget. */
const ENTRY_BYTES = 768

/** Prefix of every ACL subject. RocketMQ has no subject type but users. */
const USER_PREFIX = 'User:'

/** Returns a user's ACL subject, `User:name`. */
export function subjectOf(username: string): string {
  return USER_PREFIX + username
}

/** @throws MqError invalidParameter if the subject is not a user */
export function usernameOf(subject: string): string {
  if (/^user:./i.test(subject)) return subject.slice(USER_PREFIX.length)
  throw new MqError(
    'invalidParameter',
    `a subject must have the form User:name or Role:name, got "${subject.slice(0, 100)}"`,
  )
}

/** Like `usernameOf`, but also accepts `Role:name`, which is the name under which that role is stored. */
export function holderOf(subject: string): string {
  const role = roleOfSubject(subject)
  return role === undefined ? usernameOf(subject) : ROLE_PREFIX + parseRoleName(role)
}

/** @throws MqError busy if `count` exceeds the limit of ACL entries per user */
export function checkEntryCount(subject: string, count: number): void {
  if (count > ENTRIES_MAX)
    throw new MqError('busy', `${subject} would have ${count} policy entries, more than ${ENTRIES_MAX}`)
}

/** Policies of all users, like RocketMQ's AuthorizationMetadataManager. Stored as a metadata table. */
export class AclTable {
  readonly fileName = 'acls.json'
  readonly journalKind = 'a'
  readonly syncsAtOnce = true
  onChange: (text: string) => void = () => undefined
  /** Grows with each change. */
  revision = 0
  readonly #acls = new SizeTrackingMap<string, Policies>(
    (policies) => ENTRY_BYTES * [...policies.values()].flat().length,
  )

  get memoryBytes(): number {
    return this.#acls.bytes
  }

  get(username: string): Policies | undefined {
    return this.#acls.get(username)
  }

  /** Returns the policies whose subject and resource contain these texts, with only the matching resources. */
  list(subjectFilter = '', resourceFilter = ''): Acl[] {
    const found: Acl[] = []
    for (const [username, policies] of this.#acls) {
      const subject = subjectOf(username)
      if (!subject.includes(subjectFilter)) continue
      const kept = new Map(
        [...policies]
          .map(([type, entries]) => {
            const left = entries.filter(({ resource }) =>
              resourcePatternText(resource).includes(resourceFilter),
            )
            return [type, left] as const
          })
          .filter(([, entries]) => entries.length > 0),
      )
      if (kept.size > 0) found.push({ subject, policies: kept })
    }
    return found
  }

  /**
   * Adds ACL entries, and replaces existing entries for the same resource.
   * @throws MqError invalidParameter, busy
   */
  put({ subject, policies }: Acl): void {
    const username = usernameOf(subject)
    if (policies.size === 0) throw new MqError('invalidParameter', 'the policies are empty')
    const merged = withEntries(this.#acls.get(username) ?? new Map(), policies)
    checkEntryCount(subject, [...merged.values()].flat().length)
    this.#put(username, merged)
  }

  /** Replaces all policies of a user. The caller checks their number of entries. */
  replace(username: string, policies: Policies): void {
    if (policies.size > 0) this.#put(username, policies)
    else this.deleteUser(username)
  }

  /**
   * Deletes the entry of a resource, or all entries of the user.
   * @throws MqError noPermission if there is none
   */
  delete(username: string, type: PolicyType, resource: ResourcePattern | undefined): void {
    const policies = this.#acls.get(username)
    if (!policies) throw new MqError('noPermission', 'the acl is not exist')
    this.replace(username, resource ? withoutEntry(policies, type, resource) : new Map())
  }

  /** Deletes all policies of a user. */
  deleteUser(username: string): void {
    this.revision++
    if (this.#acls.delete(username)) this.onChange(`-${username}`)
  }

  load(content: JsonBody): void {
    this.revision++
    this.#acls.clear()
    for (const acl of JsonFields.ofBody(content, 'acls').list('acls', (item) => decodeAcl(item, ''))) {
      this.#acls.set(usernameOf(acl.subject), acl.policies)
    }
  }

  replay(text: string): void {
    this.revision++
    if (text.startsWith('-')) {
      this.#acls.delete(text.slice(1))
      return
    }
    const { subject, policies } = decodeAcl(readFastJson(text.slice(1)), '')
    this.#acls.set(usernameOf(subject), policies)
  }

  content(): FastJsonObject {
    return { acls: new LazyList(mapLazily(this.list(), aclJson)) }
  }

  #put(username: string, policies: Policies): void {
    this.revision++
    this.#acls.set(username, policies)
    this.onChange(`+${writeFastJson(aclJson({ subject: subjectOf(username), policies }))}`)
  }
}
