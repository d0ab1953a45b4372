import { MqError, messageOf } from '../../../base/errors.ts'
import type { Host } from '../../../base/host.ts'
import { jsonLine, type SavedState } from '../../../base/saved-state.ts'
import { StateFile } from '../../../base/store-file.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import {
  type GroupLineage,
  joinedIds,
  type NameHolder,
  NO_LINEAGE,
  readHolder,
  readLineage,
} from '../../../protocol/model/group-lineage.ts'

const RETRY_MS = 5000

interface Content {
  readonly lineage: GroupLineage
  /** A group that was seen in service, with the brokerName and the NameServers of that time. */
  readonly rival?: { readonly holder: NameHolder; readonly scope: string } | undefined
}

/** It is outside `ternmq/raft`, so it outlasts a manual recovery. Backups lack it: a restore may be a trial. */
export const LINEAGE_FILE = new StateFile<Content>('ternmq/raft-group.json', {
  about: 'id of the Raft group, the groups that it replaces, and the group that has fenced it',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  backup: 'leftOut',
  codec: { encode: jsonLine, decode },
})

/** What a store remembers about the groups of its name. A change applies at once, even if the disk refuses it. */
export class LineageNote {
  readonly #host: Host
  readonly #file: SavedState<Content>
  readonly #scope: string
  #content: Content = { lineage: NO_LINEAGE }
  #isRead = false
  /** Undefined unless a write has failed. */
  #retryMs: number | undefined

  /** @param scope the brokerName and the NameServers. A rival of another scope is forgotten */
  constructor(host: Host, { rootDir, scope }: { readonly rootDir: string; readonly scope: string }) {
    this.#host = host
    this.#file = LINEAGE_FILE.in(host.disk, rootDir)
    this.#scope = scope
  }

  get lineage(): GroupLineage {
    return this.#content.lineage
  }

  get rival(): NameHolder | undefined {
    const { rival } = this.#content
    return rival?.scope === this.#scope ? rival.holder : undefined
  }

  set rival(holder: NameHolder | undefined) {
    if (holder?.id !== this.rival?.id)
      this.#put({ lineage: this.lineage, rival: holder && { holder, scope: this.#scope } })
  }

  /** @param id from the Raft log, which decides: an earlier release may have moved the store to another group */
  opened(id: string | undefined): void {
    if (!this.#isRead) this.#read()
    if (id !== undefined && id !== this.lineage.id) this.#put({ lineage: { ...NO_LINEAGE, id } })
  }

  /**
   * Called before the Raft log of a new group is created.
   * @throws the disk's error
   */
  begin(lineage: GroupLineage): void {
    this.#file.replaceSync({ lineage })
    this.#content = { lineage }
  }

  /** Takes what another member or a NameServer knows about this group. */
  learn(other: GroupLineage): void {
    const own = this.lineage
    if (own.id === '') return
    if (other.id === own.id) this.add(other)
    else if (other.replaces.includes(own.id)) this.add({ replacedBy: other.id })
  }

  add({ follows = [], replacedBy = '', replaces = [] }: Partial<GroupLineage>): void {
    if (follows.length + replaces.length + replacedBy.length === 0) return
    const own = this.lineage
    const lineage = {
      id: own.id,
      replaces: joinedIds(own.replaces, replaces),
      follows: joinedIds(own.follows, follows),
      replacedBy: own.replacedBy || replacedBy,
    }
    if (JSON.stringify(lineage) !== JSON.stringify(own)) this.#put({ lineage, rival: this.#content.rival })
  }

  /** Repeats a failed write. */
  tick(): void {
    if (this.#retryMs !== undefined && this.#host.clock.monoMs() >= this.#retryMs) this.#put(this.#content)
  }

  #read(): void {
    try {
      this.#content = this.#file.read() ?? this.#content
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      this.#host.log.warn(
        { error: messageOf(error) },
        `${this.#file.path} is damaged; asking the other members and the NameServers instead`,
      )
    }
    this.#isRead = true
  }

  #put(content: Content): void {
    const { clock, log } = this.#host
    this.#content = content
    try {
      this.#file.replaceSync(content)
      this.#retryMs = undefined
    } catch (error) {
      if (this.#retryMs === undefined)
        log.warn({ error: messageOf(error) }, `could not write ${this.#file.path}; retrying`)
      this.#retryMs = clock.monoMs() + RETRY_MS
    }
  }
}

function decode(content: Buffer): Content {
  const fields = JsonFields.ofBody(content, 'lineage of the group')
  const rival = fields.optionalObject('rival')
  return {
    lineage: readLineage(fields.object('lineage')),
    rival: rival && { holder: readHolder(rival.object('holder')), scope: rival.text('scope') },
  }
}
