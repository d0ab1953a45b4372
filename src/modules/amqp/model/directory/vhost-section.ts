import { messageOf } from '../../../../base/errors.ts'
import type { Logger, Random } from '../../../../base/host.ts'
import type { Scope } from '../../../../base/scope.ts'
import type { QueueEngine } from '../../../../broker/queues/queue-engine.ts'
import type { Catalogue } from '../../../../broker/tables/catalogue/catalogue.ts'
import type { CatalogueSection } from '../../../../broker/tables/catalogue/section.ts'
import { DEFAULT_VHOST, VHOSTS, type VhostEntry } from '../../../../protocol/catalogue/vhosts.ts'
import type { VirtualHosts } from '../virtual-hosts.ts'

const RETRY_INTERVAL_MS = 1000

export interface DirectoryParts {
  readonly catalogue: Catalogue
  readonly engine: QueueEngine
  readonly vhosts: VirtualHosts
  readonly log: Logger
  readonly random: Random
  readonly scope: Scope
}

/**
 * Applies the catalogue's virtual host entries to this group. It retries on its own, so that loading queues or a full
 * disk cannot block other entries. Each new leader rechecks all virtual hosts.
 */
export class VhostSection implements CatalogueSection<VhostEntry> {
  /** Checks by other modules for whether they have data in a virtual host. */
  readonly contentTests: ((name: string) => boolean)[] = []
  readonly kind = VHOSTS
  readonly placement = {
    isHere: ({ group }: VhostEntry): boolean => group === this.#parts.catalogue.group,
    merge: (recorded: VhostEntry | undefined, local: VhostEntry, prevails: boolean): VhostEntry =>
      recorded && !prevails ? recorded : { ...local, id: recorded?.id ?? this.newId() },
  }
  readonly #parts: DirectoryParts
  /** The virtual hosts that may not match their catalogue entries yet. */
  readonly #pending = new Set<string>()
  #hasRetryTimer = false

  constructor(parts: DirectoryParts) {
    this.#parts = parts
    parts.catalogue.listen(() => this.#startRetryTimer())
  }

  /** Reapplies all catalogue entries after each takeover. Call it after other modules have added their listeners. */
  followTakeovers(): void {
    const { catalogue, engine, vhosts } = this.#parts
    engine.listen({
      serving: () => {
        if (!catalogue.isJoined) return
        for (const [name] of [...vhosts.stored, ...catalogue.all(VHOSTS)]) this.#pending.add(name)
        this.#retry()
        this.#startRetryTimer()
      },
    })
  }

  newId(): string {
    const { catalogue, random } = this.#parts
    return `${catalogue.position.revision}-${random.bytes(8).toString('hex')}`
  }

  /** Lists the local virtual hosts. @throws MqError busy while the queues load, because some would be missing */
  keys(): string[] {
    const { engine, vhosts } = this.#parts
    if (!engine.isLoaded) engine.checkServing()
    return [...new Set([DEFAULT_VHOST, ...vhosts.stored.keys()])].filter((name) => this.local(name))
  }

  /** Always true: the check for an empty store already covers virtual hosts, because they are in the log. */
  isBlank(): boolean {
    return true
  }

  /** Describes a local virtual host as a catalogue entry. `/` exists everywhere, so it counts only if used. */
  local(name: string): VhostEntry | undefined {
    const { catalogue, vhosts } = this.#parts
    const state = vhosts.stored.get(name)?.state
    const exists = this.hasContent(name) || (state && !(name === DEFAULT_VHOST && state.isUnmodified))
    return exists ? { id: state?.id ?? '', group: catalogue.group, settings: state?.settings } : undefined
  }

  /** Whether this group has queues, MQTT sessions or retained messages in a virtual host. */
  hasContent(name: string): boolean {
    const { engine } = this.#parts
    return engine.countOf(name) > 0 || this.contentTests.some((hasContent) => hasContent(name))
  }

  compared({ group, settings }: VhostEntry): object {
    return { group, settings }
  }

  obstacle(name: string): string | undefined {
    if (!this.hasContent(name)) return undefined
    return `vhost ${name} has queues, sessions or retained messages on ${this.#parts.catalogue.group}. Empty and delete them first`
  }

  forget(): void {
    for (const { state } of this.#parts.vhosts.stored.values()) state.forgetId()
  }

  async apply(name: string, entry: VhostEntry | undefined): Promise<void> {
    const { engine, vhosts, log } = this.#parts
    if (!engine.isServing) return
    try {
      if (this.#isObsolete(name, entry)) await vhosts.delete(name)
      if (entry && this.placement.isHere(entry)) vhosts.applyCatalogueEntry(name, entry)
      else if (this.hasContent(name)) {
        vhosts.stored.get(name)?.state.forgetId()
        log.warn(
          { vhost: name },
          'a virtual host has queues or sessions here, but the catalogue does not place it here. It stays local to this broker group',
        )
      }
    } catch (error) {
      this.#pending.add(name)
      log.warn({ vhost: name, error: messageOf(error) }, 'could not change a virtual host; retrying')
    }
  }

  /** Whether to delete a local virtual host. One with content is deleted only if the catalogue has dropped its id. */
  #isObsolete(name: string, entry: VhostEntry | undefined): boolean {
    const id = this.#parts.vhosts.stored.get(name)?.state.id
    if (id && id !== entry?.id) return true
    if (entry && this.placement.isHere(entry)) return !entry.settings
    return this.local(name) !== undefined && !this.hasContent(name)
  }

  #startRetryTimer(): void {
    const { catalogue, engine, scope } = this.#parts
    if (this.#hasRetryTimer || !catalogue.isJoined || !engine.isServing) return
    this.#hasRetryTimer = true
    scope.every(RETRY_INTERVAL_MS, () => {
      this.#retry()
      return this.#recordDefault()
    })
  }

  /** Retries the pending catalogue entries, except those newer than `catalogue.applied`, which may not be durable. */
  #retry(): void {
    const { catalogue } = this.#parts
    const { log } = catalogue.table
    for (const name of [...this.#pending]) {
      const revision = log.entry(VHOSTS.name, name)?.revision ?? 0
      if (!log.isConsistent || revision > catalogue.applied) continue
      this.#pending.delete(name)
      if (revision > 0 && !catalogue.isDisputedHere(VHOSTS.name, name))
        void this.apply(name, catalogue.get(VHOSTS, name))
    }
  }

  /** Pins the virtual host `/` to this group once it is used, so that it does not follow a change of the keeper. */
  async #recordDefault(): Promise<void> {
    const { catalogue, log } = this.#parts
    const isFree =
      !catalogue.get(VHOSTS, DEFAULT_VHOST) && !catalogue.isDisputedHere(VHOSTS.name, DEFAULT_VHOST)
    const local = isFree && catalogue.changes && this.local(DEFAULT_VHOST)
    if (!local) return
    const entry = { ...local, id: this.newId() }
    try {
      await catalogue.change(
        (draft) => draft.get(VHOSTS, DEFAULT_VHOST) ?? draft.set(VHOSTS, DEFAULT_VHOST, entry),
        { reach: 'here' },
      )
    } catch (error) {
      log.warn({ error: messageOf(error) }, 'could not add vhost / to the catalogue; retrying')
    }
  }
}
