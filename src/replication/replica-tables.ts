import type { Clock } from '../base/host.ts'
import { runToEnd, type Steps } from '../base/steps.ts'
import type { FastJsonObject } from '../protocol/json/fastjson.ts'
import { fastJsonBytes } from '../protocol/json/fastjson-writer.ts'
import { writeInSlices } from '../protocol/json/sliced-json.ts'
import type { OwnCommit } from '../protocol/model/own-commit.ts'

/** The content of tables at one moment, by name: the bytes of a file, or its JSON. */
export type TableContents = readonly (readonly [name: string, content: Buffer | FastJsonObject])[]

/** The whole content of a table, by its name, or lines with changes. */
export type CopiedChange = { readonly table: string } | { readonly lines: string }

/** Tables of the broker that slaves copy in addition to the log. `server` connects them. */
export interface ReplicaTables {
  /** Later changes of the tables leave the result as it is. */
  contents(): TableContents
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
   * Decodes a table of the master. The steps change nothing, so they may be given up.
   * @param logEnd end of the master's log before the content was requested. Only for a master that
   *   does not report when topics were deleted
   * @returns replaces the table at once
   * @throws MqError badBody, also from the result
   */
  prepare(name: string, content: Buffer, logEnd?: number): Steps<() => void>
  /**
   * Refuses a table that this program does not have, as `prepare` and `apply` do.
   * @throws MqError storeTooNew
   */
  check(change: CopiedChange): void
  /** Applies changes of the master. */
  apply(lines: string): void
  /** Offsets that clients have committed at this slave since `ownCommitsSent`. */
  ownCommits(): readonly OwnCommit[]
  ownCommitsSent(commits: readonly OwnCommit[]): void
  /** Takes over offsets that clients have committed at a slave, unless they are older. */
  takeCommits(commits: readonly OwnCommit[]): void
}

/** Replaces a small table in this turn. */
export function takeTableSync(tables: Pick<ReplicaTables, 'prepare'>, name: string, content: Buffer): void {
  runToEnd(tables.prepare(name, content))()
}

/** A table as bytes, in pieces. */
export type EncodedTable = readonly [name: string, pieces: readonly Buffer[]]

/** Encodes tables in slices. */
export async function encodeTables(contents: TableContents, clock: Clock): Promise<EncodedTable[]> {
  const tables: EncodedTable[] = []
  for (const [name, content] of contents)
    tables.push([name, Buffer.isBuffer(content) ? [content] : await writeInSlices(content, clock)])
  return tables
}

/** Encodes tables at once, for a broker that serves nobody. */
export function encodeTablesSync(contents: TableContents): (readonly [string, Buffer])[] {
  return contents.map(([name, content]) => [
    name,
    Buffer.isBuffer(content) ? content : fastJsonBytes(content),
  ])
}
