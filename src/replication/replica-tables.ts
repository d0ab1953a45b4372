import type { Clock } from '../base/host.ts'
import { runToEnd, type Steps } from '../base/steps.ts'
import type { FastJsonObject } from '../protocol/json/fastjson.ts'
import { fastJsonBytes } from '../protocol/json/fastjson-writer.ts'
import { writeInSlices } from '../protocol/json/sliced-json.ts'
import type { SlaveCommit } from '../protocol/model/slave-commit.ts'

/** A point-in-time copy of the tables, by name: the bytes of each table's file, or its JSON. */
export type TableContents = readonly (readonly [name: string, content: Buffer | FastJsonObject])[]

/** A replicated change: the name of a table that is replaced as a whole, or lines of incremental changes. */
export type CopiedChange = { readonly table: string } | { readonly lines: string }

/** The broker's tables, which replicas copy in addition to the log. The `server` layer implements this interface. */
export interface ReplicaTables {
  /** Returns a point-in-time copy of all tables, which later changes do not affect. */
  contents(): TableContents
  /**
   * Calls `onLines` with each turn's changes, one per line, and `onTable` with the whole content of tables that have no
   * incremental changes. `isBorder`: the lines delete a topic, so they must be applied before the messages that follow.
   * @returns a function that unsubscribes
   */
  follow(
    onLines: (lines: string, isBorder: boolean) => void,
    onTable: (name: string, content: Buffer) => void,
  ): () => void
  /**
   * Decodes a master's table in steps, which change nothing and so can be abandoned.
   * @param logEnd the master's log end before the table was requested. Only for a master that does not report when
   * topics were deleted
   * @returns a function that replaces the table at once
   * @throws MqError badBody, also from that function
   */
  prepare(name: string, content: Buffer, logEnd?: number): Steps<() => void>
  /**
   * Rejects a table that this release does not know, as `prepare` and `apply` do.
   * @throws MqError storeTooNew
   */
  check(change: CopiedChange): void
  /** Applies the master's table changes, one per line. */
  apply(lines: string): void
  /** The consumer offsets committed at this slave that have not been sent to the master yet. */
  ownCommits(): readonly SlaveCommit[]
  ownCommitsSent(commits: readonly SlaveCommit[]): void
  /** Adopts offsets that clients have committed at a slave, unless they are older than the local ones. */
  takeCommits(commits: readonly SlaveCommit[]): void
}

/** Replaces a small table synchronously. */
export function replaceTableSync(
  tables: Pick<ReplicaTables, 'prepare'>,
  name: string,
  content: Buffer,
): void {
  runToEnd(tables.prepare(name, content))()
}

/** A table as bytes, in pieces. */
export type EncodedTable = readonly [name: string, pieces: readonly Buffer[]]

/** Encodes tables in time slices, so that the event loop is not blocked. */
export async function encodeTables(contents: TableContents, clock: Clock): Promise<EncodedTable[]> {
  const tables: EncodedTable[] = []
  for (const [name, content] of contents)
    tables.push([name, Buffer.isBuffer(content) ? [content] : await writeInSlices(content, clock)])
  return tables
}

/** Encodes tables synchronously. Only for a broker that serves no clients. */
export function encodeTablesSync(contents: TableContents): (readonly [string, Buffer])[] {
  return contents.map(([name, content]) => [
    name,
    Buffer.isBuffer(content) ? content : fastJsonBytes(content),
  ])
}
