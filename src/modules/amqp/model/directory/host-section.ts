import { messageOf } from '../../../../base/errors.ts'
import type { Logger, Random } from '../../../../base/host.ts'
import type { Scope } from '../../../../base/scope.ts'
import type { QueueEngine } from '../../../../broker/queues/queue-engine.ts'
import type { Catalogue } from '../../../../broker/tables/catalogue/catalogue.ts'
import type { Section } from '../../../../broker/tables/catalogue/section.ts'
import { DEFAULT_HOST, HOSTS, type HostEntry } from '../../../../protocol/catalogue/hosts.ts'
import type { VirtualHosts } from '../virtual-hosts.ts'

const UPKEEP_MS = 1000

export interface DirectoryParts {
  readonly catalogue: Catalogue
  readonly engine: QueueEngine
  readonly hosts: VirtualHosts
  readonly log: Logger
  readonly random: Random
  readonly scope: Scope
}

/**
 * Makes the virtual hosts of this group match the catalogue. Queues that load or a full disk must not hold up
 * other entries, so it retries by itself, and each new leader checks all hosts.
 */
export class HostSection implements Section<HostEntry> {
  /** See `HostDirectory.addContent`. */
  readonly contentTests: ((name: string) => boolean)[] = []
  readonly kind = HOSTS
  readonly placement = {
    isHere: ({ group }: HostEntry): boolean => group === this.#parts.catalogue.group,
    merge: (recorded: HostEntry | undefined, local: HostEntry, prevails: boolean): HostEntry =>
      recorded && !prevails ? recorded : { ...local, id: recorded?.id ?? this.newId() },
  }
  readonly #parts: DirectoryParts
  /** Names that may not match their entries. */
  readonly #pending = new Set<string>()
  #hasUpkeep = false

  constructor(parts: DirectoryParts) {
    const { catalogue, engine, hosts } = parts
    this.#parts = parts
    catalogue.listen(() => this.#beginUpkeep())
    engine.listen({
      serving: () => {
        if (!catalogue.isJoined) return
        for (const [name] of [...hosts.stored, ...catalogue.all(HOSTS)]) this.#pending.add(name)
        this.#retry()
        this.#beginUpkeep()
      },
    })
  }

  newId(): string {
    const { catalogue, random } = this.#parts
    return `${catalogue.position.revision}-${random.bytes(8).toString('hex')}`
  }

  /** @throws MqError busy while the queues load, because hosts would be missing */
  keys(): string[] {
    const { engine, hosts } = this.#parts
    if (!engine.isLoaded) engine.checkServing()
    return [...new Set([DEFAULT_HOST, ...hosts.stored.keys()])].filter((name) => this.local(name))
  }

  /** Virtual hosts are records of the log. */
  isBlank(): boolean {
    return true
  }

  /** Each broker has `/`, which counts only if it is used. */
  local(name: string): HostEntry | undefined {
    const { catalogue, hosts } = this.#parts
    const state = hosts.stored.get(name)?.state
    const exists = this.hasContent(name) || (state && !(name === DEFAULT_HOST && state.isPlain))
    return exists ? { id: state?.id ?? '', group: catalogue.group, settings: state?.settings } : undefined
  }

  /** Whether this group has queues, sessions or retained messages of a host. */
  hasContent(name: string): boolean {
    const { engine } = this.#parts
    return engine.countOf(name) > 0 || this.contentTests.some((hasContent) => hasContent(name))
  }

  compared({ group, settings }: HostEntry): object {
    return { group, settings }
  }

  obstacle(name: string): string | undefined {
    if (!this.hasContent(name)) return undefined
    return `vhost ${name} has queues, sessions or retained messages on ${this.#parts.catalogue.group}. Empty and delete them first`
  }

  forget(): void {
    for (const { state } of this.#parts.hosts.stored.values()) state.forgetId()
  }

  async apply(name: string, entry: HostEntry | undefined): Promise<void> {
    const { engine, hosts, log } = this.#parts
    if (!engine.isServing) return
    try {
      if (this.#isObsolete(name, entry)) await hosts.delete(name)
      if (entry && this.placement.isHere(entry)) hosts.take(name, entry)
      else if (this.hasContent(name)) {
        hosts.stored.get(name)?.state.forgetId()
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

  /** Only the deletion of its id removes a host with content. */
  #isObsolete(name: string, entry: HostEntry | undefined): boolean {
    const id = this.#parts.hosts.stored.get(name)?.state.id
    if (id && id !== entry?.id) return true
    if (entry && this.placement.isHere(entry)) return !entry.settings
    return this.local(name) !== undefined && !this.hasContent(name)
  }

  #beginUpkeep(): void {
    const { catalogue, engine, scope } = this.#parts
    if (this.#hasUpkeep || !catalogue.isJoined || !engine.isServing) return
    this.#hasUpkeep = true
    scope.every(UPKEEP_MS, () => {
      this.#retry()
      return this.#recordDefault()
    })
  }

  /** Entries after `applied` may not be durable yet. */
  #retry(): void {
    const { catalogue } = this.#parts
    const { log } = catalogue.table
    for (const name of [...this.#pending]) {
      const revision = log.entry(HOSTS.name, name)?.revision ?? 0
      if (!log.isWhole || revision > catalogue.applied) continue
      this.#pending.delete(name)
      if (revision > 0 && !catalogue.isDisputedHere(HOSTS.name, name))
        void this.apply(name, catalogue.get(HOSTS, name))
    }
  }

  /** Once `/` is used, it must stay here also if another group becomes the keeper. */
  async #recordDefault(): Promise<void> {
    const { catalogue, log } = this.#parts
    const isFree = !catalogue.get(HOSTS, DEFAULT_HOST) && !catalogue.isDisputedHere(HOSTS.name, DEFAULT_HOST)
    const local = isFree && catalogue.changes && this.local(DEFAULT_HOST)
    if (!local) return
    const entry = { ...local, id: this.newId() }
    try {
      await catalogue.change(
        (draft) => draft.get(HOSTS, DEFAULT_HOST) ?? draft.set(HOSTS, DEFAULT_HOST, entry),
        { reach: 'here' },
      )
    } catch (error) {
      log.warn({ error: messageOf(error) }, 'could not add vhost / to the catalogue; retrying')
    }
  }
}
