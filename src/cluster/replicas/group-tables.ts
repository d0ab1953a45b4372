import type { UserReplication } from '../../auth/user-replication.ts'
import type { Steps } from '../../base/steps.ts'
import type { SlaveCommit } from '../../protocol/model/slave-commit.ts'
import type { CopiedChange, ReplicaTables, TableContents } from '../../replication/replica-tables.ts'

/** Table name under which users and policies are replicated. */
export const USERS_TABLE = 'usersAndPolicies'

/** What replicas copy besides messages: the broker's tables and its users. */
export class GroupTables implements ReplicaTables {
  readonly #tables: ReplicaTables
  readonly #users: UserReplication | undefined

  /** @param users undefined if the broker has no users, or if they are not copied */
  constructor(tables: ReplicaTables, users: UserReplication | undefined) {
    this.#tables = tables
    this.#users = users
  }

  contents(): TableContents {
    const tables = this.#tables.contents()
    return this.#users?.hasNoUsers === false ? [...tables, [USERS_TABLE, this.#users.encode()]] : tables
  }

  follow(
    onLines: (lines: string, isBorder: boolean) => void,
    onTable: (name: string, content: Buffer) => void,
  ): () => void {
    const stops = [
      this.#tables.follow(onLines, onTable),
      this.#users?.follow((content) => onTable(USERS_TABLE, content)),
    ]
    return () => {
      for (const stop of stops) stop?.()
    }
  }

  *prepare(name: string, content: Buffer, logEnd?: number): Steps<() => void> {
    if (name === USERS_TABLE) return () => this.#users?.applyFromMaster(content)
    return yield* this.#tables.prepare(name, content, logEnd)
  }

  check(change: CopiedChange): void {
    if ('lines' in change || change.table !== USERS_TABLE) this.#tables.check(change)
  }

  apply(lines: string): void {
    this.#tables.apply(lines)
  }

  ownCommits(): readonly SlaveCommit[] {
    return this.#tables.ownCommits()
  }

  ownCommitsSent(commits: readonly SlaveCommit[]): void {
    this.#tables.ownCommitsSent(commits)
  }

  takeCommits(commits: readonly SlaveCommit[]): void {
    this.#tables.takeCommits(commits)
  }
}
