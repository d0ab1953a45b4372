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

interface Content {
  readonly lineage: GroupLineage
  /** What a successor needs to fence this group: one proof for each haSecret that the store has had in it. */
  readonly heldProofs: readonly string[]
  /** A group that was seen in service, with the brokerName and the NameServers of that time. */
  readonly rival?: { readonly holder: NameHolder; readonly scope: string } | undefined
}

interface Options {
  readonly rootDir: string
  /** The brokerName and the NameServers. A rival of another scope is forgotten. */
  readonly scope: string
  readonly proofs: SuccessionProofs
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
  readonly #proofs: SuccessionProofs
  #content: Content = { lineage: NO_LINEAGE, heldProofs: [] }
  #isRead = false
  /** Undefined unless a write has failed. */
  #retryMs: number | undefined

  constructor(host: Host, { proofs, rootDir, scope }: Options) {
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
      this.#put({ ...this.#content, rival: holder && { holder, scope: this.#scope } })
  }

  /** @param id from the Raft log, which decides: an earlier release may have moved the store to another group */
  opened(id: string | undefined): void {
    if (!this.#isRead) this.#read()
    if (id === undefined) return
    const [proof, { heldProofs }] = [this.#proofs.ofReplaced(id), this.#content]
    if (id !== this.lineage.id) this.#put({ lineage: { ...NO_LINEAGE, id }, heldProofs: [proof] })
    else if (!heldProofs.includes(proof))
      this.#put({ ...this.#content, heldProofs: joinedIds(heldProofs, [proof]) })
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

  /** Takes what another member knows about this group, or what an entry proves. */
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
    if (JSON.stringify(lineage) !== JSON.stringify(own)) this.#put({ ...this.#content, lineage })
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
    heldProofs: fields.texts('heldProofs'),
    rival: rival && { holder: readHolder(rival.object('holder')), scope: rival.text('scope') },
  }
}
