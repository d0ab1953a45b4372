import type { LocalReads } from '../../../protocol/body/consumer-offsets-body.ts'
import type { FastJsonObject } from '../../../protocol/json/fastjson.ts'
import { type JsonBody, JsonFields, readText } from '../../../protocol/json/json-fields.ts'
import { LazyList, mapLazily } from '../../../protocol/json/lazy-json.ts'
import type { SlaveCommit } from '../../../protocol/model/slave-commit.ts'
import type { MetadataTable } from '../../tables/metadata/metadata.ts'

/** Journal lines that record whether this replica may lack messages of its master. */
const [INCOMPLETE, COMPLETE] = ['incomplete', 'complete'] as const

/** Offset value that marks a journal line as the removal of a commit. */
const REMOVED = -1

/**
 * Offsets that clients have committed at this slave and that its master does not have yet. They
 * survive a restart, as the master may be down for longer than the slave.
 */
export class SlaveCommits implements MetadataTable {
  readonly fileName = 'slaveCommits.json'
  readonly about = 'offsets that clients have committed at a slave, until its master has them'
  readonly journalKind = 'c'
  readonly syncsAtOnce = false
  readonly isOwn = true
  onChange: (text: string) => void = () => undefined
  readonly #commits = new Map<string, SlaveCommit>()
  #isIncomplete = false

  /** Whether the master may have messages that this replica lacks. True for each slave until it becomes the master. */
  get isIncomplete(): boolean {
    return this.#isIncomplete
  }

  set isIncomplete(isIncomplete: boolean) {
    if (isIncomplete === this.#isIncomplete) return
    this.#isIncomplete = isIncomplete
    this.onChange(isIncomplete ? INCOMPLETE : COMPLETE)
  }

  list(): readonly SlaveCommit[] {
    return [...this.#commits.values()]
  }

  get count(): number {
    return this.#commits.size
  }

  /** Adds a commit, which replaces an earlier one of the group in this queue. */
  add(commit: SlaveCommit): void {
    this.#applyCommit(commit)
    this.onChange(lineOf(commit))
  }

  /** Removes commits, unless a newer commit has replaced them since. */
  remove(commits: readonly SlaveCommit[]): void {
    for (const commit of commits) {
      if (this.#commits.get(keyOf(commit))?.offset !== commit.offset) continue
      this.#commits.delete(keyOf(commit))
      this.onChange(lineOf({ ...commit, offset: REMOVED }))
    }
  }

  load(content: JsonBody): void {
    const fields = JsonFields.ofBody(content, 'commits')
    this.#commits.clear()
    this.#isIncomplete = fields.flag('isIncomplete', false)
    for (const line of fields.list('commits', readText)) this.replay(line)
  }

  replay(text: string): void {
    if (text === INCOMPLETE || text === COMPLETE) this.#isIncomplete = text === INCOMPLETE
    else {
      const resetCount = text.split(' ')[3]
      this.#applyCommit({ ...commitOf(text), ...(resetCount && { resetCount: Number(resetCount) }) })
    }
  }

  content(): FastJsonObject {
    return { isIncomplete: this.#isIncomplete, commits: new LazyList(mapLazily(this.list(), lineOf)) }
  }

  #applyCommit(commit: SlaveCommit): void {
    if (commit.offset === REMOVED) this.#commits.delete(keyOf(commit))
    else this.#commits.set(keyOf(commit), commit)
  }
}

/** Parses a commit from a journal line of this table or of `ConsumerOffsets`. */
export function commitOf(text: string): SlaveCommit {
  const [key = '', queueId, offset] = text.split(' ')
  const at = key.indexOf('@')
  return {
    topic: key.slice(0, at),
    group: key.slice(at + 1),
    queueId: Number(queueId),
    offset: Number(offset),
  }
}

/** Converts commits to the form in which a slave reports them to its master. */
export function readsOf(commits: readonly SlaveCommit[]): LocalReads {
  const pulls = new Map<string, Map<number, number>>()
  const resetCounts = new Map<string, number>()
  for (const { group, offset, queueId, resetCount, topic } of commits) {
    const key = `${topic}@${group}`
    pulls.set(key, (pulls.get(key) ?? new Map<number, number>()).set(queueId, offset))
    if (resetCount !== undefined) resetCounts.set(key, resetCount)
  }
  return { pulls, resetCounts }
}

function lineOf(commit: SlaveCommit): string {
  const line = `${keyOf(commit)} ${commit.offset}`
  return commit.resetCount === undefined ? line : `${line} ${commit.resetCount}`
}

function keyOf({ group, queueId, topic }: SlaveCommit): string {
  return `${topic}@${group} ${queueId}`
}
