import { type FileAcl, type FileUser, initialUserAt } from '../../../../admin/cluster-file/acl-file.ts'
import { entryOf } from '../../../../admin/cluster-file/file-entries.ts'
import { isAccepted } from '../../../../admin/users/login-check.ts'
import { subjectOf, usernameOf } from '../../../../auth/acl-table.ts'
import { isSameResource } from '../../../../auth/resource.ts'
import { ADMIN_ROLE, ROLE_PREFIX, roleOfSubject } from '../../../../auth/roles.ts'
import { firstFew } from '../../../../base/written/first-few.ts'
import type { ImportJob } from './import-job.ts'
import type { SkippedItem } from './import-report.ts'
import { readSubjects, storeSubjects } from './known-subjects.ts'

const DELETED_REASON =
  'The source no longer has it, but it can still log in at the target. Delete or disable it there, or keep it with --skip-users.'

const PASSWORD_REASON =
  'The target refuses its password of the source, so another one may log in, and it gets no Allow. Set the same password at both, or keep the difference with --skip-users.'

const EXTRA_ALLOW_REASON =
  'Only the target allows this. Remove it with ternmq acl revoke, grant it at the source too, or keep it with --skip-users.'

/** The warnings for what does not make an import fail. Each is followed by names. */
const warningTexts = {
  own: 'The target has users or roles of its own, whose permissions also apply to the imported topics',
  administrators: 'These administrators of the target keep another password than at the source',
  unknown: 'The source does not return these passwords, so the target may accept older ones',
} as const

/**
 * Finds, in one pass over the target's servers, who may do more there than at the source. It changes no user.
 * All methods throw ClientError.
 */
export class AccessCheck {
  /** Whether the target may show messages to somebody to whom the source does not. */
  isExposed = false
  readonly #job: ImportJob
  readonly #sources: readonly FileAcl[]
  /** The subjects that the source has now. */
  readonly #current: ReadonlySet<string>
  /** The subjects that the source has, or had in an earlier run, without the target's own administrators. */
  #known: ReadonlySet<string> = new Set()
  readonly #atTarget = new Set<string>()
  readonly #administrators = new Set<string>()
  readonly #warned = { own: new Set<string>(), administrators: new Set<string>(), unknown: new Set<string>() }

  constructor(job: ImportJob, sources: readonly FileAcl[]) {
    this.#job = job
    this.#sources = sources
    this.#current = new Set(sources.flatMap(subjectsOf))
  }

  /** The users of the source, without the target's own administrators. */
  get users(): Set<string> {
    const names = this.#sources.flatMap(({ users }) => Object.keys(users))
    return new Set(names.filter((name) => !this.isOwnAdministrator(name)))
  }

  get warnings(): string[] {
    return (Object.keys(warningTexts) as (keyof typeof warningTexts)[])
      .filter((kind) => this.#warned[kind].size > 0)
      .map((kind) => `${warningTexts[kind]}: ${firstFew([...this.#warned[kind]]).join(', ')}.`)
  }

  /** Stores the source's subjects before any is copied, so that a later run notices their deletion. */
  async begin(
    address: string,
    { acl, accounts }: { acl: FileAcl | undefined; accounts: FileAcl },
  ): Promise<void> {
    const { context } = this.#job
    const before = await readSubjects(this.#job)
    const earlier = new Set(before)
    for (const name of [context.user, acl && (await initialUserAt(context.cluster, address))])
      if (name !== undefined) this.#administrators.add(name)
    for (const [name, user] of Object.entries({ ...acl?.users, ...accounts.users }))
      if (isSuper(user) && !earlier.has(subjectOf(name))) this.#administrators.add(name)
    const own = new Set([...this.#administrators].map(subjectOf))
    this.#known = new Set([...before, ...[...this.#current].filter((subject) => !own.has(subject))])
    await storeSubjects(this.#job, before, [...this.#known])
  }

  /** Forgets the subjects that neither cluster has, so that the target may use their names. */
  async end(): Promise<void> {
    const known = [...this.#known]
    const kept = known.filter((subject) => this.#current.has(subject) || this.#atTarget.has(subject))
    if (!this.isExposed) await storeSubjects(this.#job, known, kept)
  }

  /** Whether this user runs the import, is the target's initial one, or was a super user there before any import. */
  isOwnAdministrator(name: string): boolean {
    return this.#administrators.has(name)
  }

  /** Reports a difference that keeps the import from copying messages. */
  fail(what: SkippedItem['what'], name: string, reason: string): void {
    this.isExposed = true
    this.#job.report.addSkipped({ what, name, reason, isFailure: true })
  }

  /** Reports the users that only this server of the target has. */
  checkUsers(now: FileAcl): void {
    for (const subject of subjectsOf(now)) this.#atTarget.add(subject)
    for (const [name, { status }] of Object.entries(now.users)) {
      const subject = subjectOf(name)
      if (this.#current.has(subject) || status === 'disable' || name === this.#job.context.user) continue
      if (this.#known.has(subject) && !this.isOwnAdministrator(name)) this.fail('user', name, DELETED_REASON)
      else this.#warned.own.add(name)
    }
  }

  /** Reports what only this server of the target allows. */
  checkAllows(now: FileAcl): void {
    for (const part of ['rights', 'defaultRights'] as const)
      for (const [subject, rights] of Object.entries(now[part])) {
        if (!this.#isOfSource(subject)) continue
        const held = new Set(this.#sources.flatMap((acl) => Object.keys(entryOf(acl[part], subject) ?? {})))
        const extra = Object.entries(rights).filter(
          ([resource, { decision }]) =>
            decision === 'Allow' &&
            !held.has(resource) &&
            ![...held].some((each) => isSameResource(each, resource)),
        )
        for (const [resource] of extra) this.fail('permission', `${subject} ${resource}`, EXTRA_ALLOW_REASON)
      }
  }

  /** Whether the source decides a subject's Allows. Notes the target's own roles; `checkUsers` covers its other users. */
  #isOfSource(subject: string): boolean {
    if (roleOfSubject(subject) === undefined)
      return this.#current.has(subject) && !this.isOwnAdministrator(usernameOf(subject))
    if (!this.#known.has(subject)) this.#warned.own.add(subject)
    return this.#known.has(subject)
  }

  /**
   * Logs in at a broker of the target with a user's password of the source, because the target does not return its own.
   * @returns false if the difference is a failure
   */
  async checkPassword(address: string, accessKey: string, secretKey: string | undefined): Promise<boolean> {
    const { context } = this.#job
    const isOwn = this.isOwnAdministrator(accessKey)
    if (!secretKey || !context.connectAs) {
      if (!isOwn) this.#warned.unknown.add(accessKey)
      return true
    }
    const client = await context.connectAs({ accessKey, secretKey })
    if (await isAccepted(client, address).finally(() => client.close())) return true
    if (isOwn) this.#warned.administrators.add(accessKey)
    else this.fail('user', accessKey, PASSWORD_REASON)
    return isOwn
  }
}

function subjectsOf({ defaultRights, rights, users }: FileAcl): string[] {
  return [
    ...Object.entries(users).flatMap(([name, { roles = [] }]) => [
      subjectOf(name),
      ...roles.map((role) => ROLE_PREFIX + role),
    ]),
    ...Object.keys({ ...rights, ...defaultRights }).filter((subject) => roleOfSubject(subject) !== undefined),
  ]
}

function isSuper({ roles, type }: FileUser): boolean {
  return type === 'Super' || roles?.includes(ADMIN_ROLE) === true
}
