import type { Disk } from '../../base/host.ts'
import type { FastJsonObject } from '../../protocol/json/fastjson.ts'
import { type JsonBody, JsonFields } from '../../protocol/json/json-fields.ts'
import type { MetadataTable } from '../metadata/metadata.ts'

/** The empty file that a restore leaves for the first broker that accepts messages in the store. */
export function restoredSignOf(rootDir: string): string {
  return `${rootDir}/ternmq/restored`
}

/**
 * Where the log ended after the last restore, and when a broker began to add to it. Consumers can have read
 * further before the loss (`ReadersAhead`). Replicas copy this, as a new Raft group often changes its leader
 * at once.
 */
export class RestorePoint implements MetadataTable {
  readonly fileName = 'restorePoint.json'
  readonly journalKind = 'r'
  readonly isVital = false
  onChange: (text: string) => void = () => undefined
  #logEnd = 0
  #beganMs = 0

  get logEnd(): number {
    return this.#logEnd
  }

  /** Wall clock time. */
  get beganMs(): number {
    return this.#beganMs
  }

  get isUnused(): boolean {
    return this.#beganMs === 0
  }

  /**
   * Called before the log gets new messages.
   * @returns whether it has none since the restore
   * @throws the disk's error
   */
  begin(disk: Disk, rootDir: string, { logEnd, nowMs }: { logEnd: number; nowMs: number }): boolean {
    const sign = restoredSignOf(rootDir)
    const isFirst = disk.statSync(sign) !== undefined
    if (!isFirst && (this.isUnused || logEnd !== this.#logEnd)) return false
    const text = `${logEnd} ${nowMs}`
    this.replay(text)
    this.onChange(text)
    if (isFirst) disk.unlinkSync(sign)
    return true
  }

  load(content: JsonBody): void {
    const fields = JsonFields.ofBody(content, 'restore point')
    this.#logEnd = fields.integer('logEnd')
    this.#beganMs = fields.integer('beganMs')
  }

  replay(text: string): void {
    const [logEnd = 0, beganMs = 0] = text.split(' ').map(Number)
    this.#logEnd = logEnd
    this.#beganMs = beganMs
  }

  content(): FastJsonObject {
    return { logEnd: this.#logEnd, beganMs: this.#beganMs }
  }
}
