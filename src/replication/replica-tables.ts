import type { OwnCommit } from '../protocol/model/own-commit.ts'

/** Tables of the broker that slaves copy in addition to the log. `server` connects them. */
export interface ReplicaTables {
  /** The file of each table, by name. */
  contents(): Iterable<readonly [string, Buffer]>
  /**
   * Calls `onLines` with the changes of each turn, one per line, and `onTable` with the whole
   * content of tables whose changes are not lines. `isBorder`: the lines must be applied before the
   * messages that follow them, because they delete a topic.
   * @returns stops it
   */
  follow(
    onLines: (lines: string, isBorder: boolean) => void,
    onTable: (name: string, content: Buffer) => void,
  ): () => void
  /**
   * Replaces a table with that of the master.
   * @param logEnd end of the master's log before the content was requested. Only for a master that
   *   does not report when topics were deleted
   * @throws MqError badBody
   */
  take(name: string, content: Buffer, logEnd?: number): void
  /** Applies changes of the master. */
  apply(lines: string): void
  /** Offsets that clients have committed at this slave since `ownCommitsSent`. */
  ownCommits(): readonly OwnCommit[]
  ownCommitsSent(commits: readonly OwnCommit[]): void
  /** Takes over offsets that clients have committed at a slave, unless they are older. */
  takeCommits(commits: readonly OwnCommit[]): void
}
