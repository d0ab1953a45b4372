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
import type { SuccessionProofs } from './succession-proofs.ts'

const RETRY_MS = 5000

interface LineageState {
  readonly lineage: GroupLineage
  /** Tokens by which a successor Raft group proves that it replaces this one: one per haSecret the store has used. */
  readonly heldProofs: readonly string[]
  /** Another group that was seen serving under this name, with the brokerName and NameServers of that time. */
  readonly rival?: { readonly holder: NameHolder; readonly scope: string } | undefined
}

interface LineageFileOptions {
  readonly rootDir: string
  /** The brokerName and the NameServers. A rival that was recorded for a different scope is ignored. */
  readonly scope: string
  readonly proofs: SuccessionProofs
}

/**
 * File with the store's Raft group history. It is outside `ternmq/raft` to survive a manual recovery. Backups omit it,
 * as a restore may be a test.
 */
export const LINEAGE_FILE = new StateFile<LineageState>('ternmq/raft-group.json', {
  about: 'id of the Raft group, the groups that it replaces, and the group that has fenced it',
  detectedBy: 'twin',
  repairedFrom: 'twin',
  backup: 'leftOut',
  codec: { encode: jsonLine, decode },
})

/**
 * What a store remembers about the Raft groups that have had its name. Changes apply at once, even if the write fails.
 */
export class LineageFile {
  readonly #host: Host
  readonly #file: SavedState<LineageState>
  readonly #scope: string
  readonly #proofs: SuccessionProofs
  #content: LineageState = { lineage: NO_LINEAGE, heldProofs: [] }
  #isRead = false
  /** When to retry a failed write. Undefined if none has failed. */
  #retryMs: number | undefined

  constructor(host: Host, { proofs, rootDir, scope }: LineageFileOptions) {
    this.#host = host
    this.#file = LINEAGE_FILE.in(host.disk, rootDir)
    this.#scope = scope
    this.#proofs = proofs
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
      this.#save({ ...this.#content, rival: holder && { holder, scope: this.#scope } })
  }

  /**
   * Called when the store opens. @param id the Raft log's group id, which wins: an older release may have changed it
   */
  opened(id: string | undefined): void {
    if (!this.#isRead) this.#read()
    if (id === undefined) return
    const [proof, { heldProofs }] = [this.#proofs.ofReplaced(id), this.#content]
    if (id !== this.lineage.id) this.#save({ lineage: { ...NO_LINEAGE, id }, heldProofs: [proof] })
    else if (!heldProofs.includes(proof))
      this.#save({ ...this.#content, heldProofs: joinedIds(heldProofs, [proof]) })
  }

  /**
   * Called before the Raft log of a new group is created.
   * @throws the disk's error
   */
  begin({ follows, id, replaces }: Pick<GroupLineage, 'follows' | 'id' | 'replaces'>): void {
    const proofs = joinedIds(this.lineage.proofs, this.#content.heldProofs)
    const content = {
      lineage: { id, replaces, follows, replacedBy: '', proofs },
      heldProofs: [this.#proofs.ofReplaced(id)],
    }
    this.#file.replaceSync(content)
    this.#content = content
  }

  /** Merges what another member or a NameServer entry proves about this Raft group's predecessors and successor. */
  learn(other: GroupLineage): void {
    const own = this.lineage
    if (own.id === '') return
    if (other.id === own.id) this.add(other)
    else if (other.replaces.includes(own.id)) this.add({ replacedBy: other.id })
  }

  add({ follows = [], proofs = [], replacedBy = '', replaces = [] }: Partial<GroupLineage>): void {
    if (follows.length + replaces.length + replacedBy.length === 0) return
    const own = this.lineage
    const lineage = {
      id: own.id,
      replaces: joinedIds(own.replaces, replaces),
      follows: joinedIds(own.follows, follows),
      replacedBy: own.replacedBy || replacedBy,
      proofs: own.proofs.length > 0 ? own.proofs : proofs,
    }
    if (JSON.stringify(lineage) !== JSON.stringify(own)) this.#save({ ...this.#content, lineage })
  }

  /** Repeats a failed write. */
  tick(): void {
    if (this.#retryMs !== undefined && this.#host.clock.monoMs() >= this.#retryMs) this.#save(this.#content)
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

  #save(content: LineageState): void {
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

function decode(content: Buffer): LineageState {
  const fields = JsonFields.ofBody(content, 'lineage of the group')
  const rival = fields.optionalObject('rival')
  return {
    lineage: readLineage(fields.object('lineage')),
    heldProofs: fields.texts('heldProofs'),
    rival: rival && { holder: readHolder(rival.object('holder')), scope: rival.text('scope') },
  }
}
