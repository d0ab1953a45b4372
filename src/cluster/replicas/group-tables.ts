import type { UserCopies } from '../../auth/user-copies.ts'
import type { Steps } from '../../base/steps.ts'
import type { OwnCommit } from '../../protocol/model/own-commit.ts'
import type { CopiedChange, ReplicaTables, TableContents } from '../../replication/replica-tables.ts'

/** Name of users and policies among the tables. */
export const USERS = 'usersAndPolicies'

/** The tables of the broker, and its users. */
export class GroupTables implements ReplicaTables {
  readonly #tables: ReplicaTables
  readonly #users: UserCopies | undefined

  /** @param users undefined if the broker has no users, or if they are not copied */
  constructor(tables: ReplicaTables, users: UserCopies | undefined) {
    this.#tables = tables
    this.#users = users
  }

  contents(): TableContents {
    const tables = this.#tables.contents()
    return this.#users?.isUnused === false ? [...tables, [USERS, this.#users.encode()]] : tables
  }

  follow(
    onLines: (lines: string, isBorder: boolean) => void,
    onTable: (name: string, content: Buffer) => void,
  ): () => void {
    const stops = [
      this.#tables.follow(onLines, onTable),
      this.#users?.follow((content) => onTable(USERS, content)),
    ]
    return () => {
      for (const stop of stops) stop?.()
    }
  }

  *prepare(name: string, content: Buffer, logEnd?: number): Steps<() => void> {
    if (name === USERS) return () => this.#users?.take(content)
    return yield* this.#tables.prepare(name, content, logEnd)
  }

  check(change: CopiedChange): void {
    if ('lines' in change || change.table !== USERS) this.#tables.check(change)
  }

  apply(lines: string): void {
    this.#tables.apply(lines)
  }

  ownCommits(): readonly OwnCommit[] {
    return this.#tables.ownCommits()
  }

  ownCommitsSent(commits: readonly OwnCommit[]): void {
    this.#tables.ownCommitsSent(commits)
  }

  takeCommits(commits: readonly OwnCommit[]): void {
    this.#tables.takeCommits(commits)
  }
}
