import { pushAll } from '../../../base/lists.ts'
import { type LeaderChange, readLeaderChange } from '../../../protocol/body/leader-changes.ts'
import { LineFiles, type LineFilesParts } from './line-files.ts'

/** Size limit of the leader history. It is enough for more than a thousand changes. */
const BYTES_MAX = 256 * 1024

/** The changes of master or leader that a broker has seen. */
export class LeaderHistory {
  readonly #files: LineFiles

  constructor(parts: Pick<LineFilesParts, 'dir' | 'host' | 'turn'>) {
    this.#files = new LineFiles({ ...parts, name: 'leaders', bytesMax: BYTES_MAX })
  }

  add(change: LeaderChange): void {
    this.#files.add(change)
  }

  /**
   * Returns all changes, the last one first.
   * @throws the disk's error
   */
  async changes(): Promise<LeaderChange[]> {
    const changes: LeaderChange[] = []
    let cursor: string | undefined
    do {
      const chunk = await this.#files.readBefore(cursor, readLeaderChange)
      pushAll(changes, chunk.values)
      cursor = chunk.cursor
    } while (cursor !== undefined)
    return changes
  }

  close(): Promise<void> {
    return this.#files.close()
  }
}
