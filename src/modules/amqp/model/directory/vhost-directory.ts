import type { CatalogueDraft } from '../../../../broker/tables/catalogue/section.ts'
import { DISPUTES, disputeKey, parseDisputeKey } from '../../../../protocol/catalogue/disputes.ts'
import { GROUPS } from '../../../../protocol/catalogue/groups.ts'
import {
  DEFAULT_VHOST,
  groupOfVhost,
  VHOSTS,
  type VhostEntry,
  type VhostSettings,
} from '../../../../protocol/catalogue/vhosts.ts'
import { invalidRequest } from '../types/vhost-error.ts'
import { DEFAULT_SETTINGS } from '../vhost-state.ts'
import { type DirectoryParts, VhostSection } from './vhost-section.ts'

/** Limits the definitions that move with a virtual host, because every broker keeps them in memory. */
const MOVED_DEFINITIONS_LENGTH_MAX = 64 * 1024

/** Returns the settings to change. It may be called more than once. */
type SettingsEdit = (before: VhostSettings) => Partial<VhostSettings>

/** Locates, creates, moves and deletes the virtual hosts of all broker groups. */
export class VhostDirectory {
  readonly #parts: DirectoryParts
  readonly section: VhostSection
  /** The virtual hosts that are moving to another group. Clients must not add queues to them. */
  readonly #moving = new Set<string>()
  readonly #deletionListeners: ((name: string) => unknown)[] = []

  constructor(parts: DirectoryParts) {
    this.#parts = parts
    this.section = new VhostSection(parts)
    parts.catalogue.add(this.section)
    parts.vhosts.isHidden = (name) => this.#moving.has(name) || this.otherGroupOf(name) !== undefined
  }

  /** Returns the broker group that has a virtual host, unless that is this group. */
  otherGroupOf(name: string): string | undefined {
    const { catalogue } = this.#parts
    const group = catalogue.isJoined ? groupOfVhost(catalogue, name) : undefined
    return group === undefined || group === catalogue.group || this.#isLocalOnly(name) ? undefined : group
  }

  /** Returns a virtual host's settings, or undefined if no group has it. */
  settingsOf(name: string): VhostSettings | undefined {
    const { catalogue, vhosts } = this.#parts
    if (this.otherGroupOf(name) === undefined) return vhosts.find(name)?.settings
    const entry = catalogue.get(VHOSTS, name)
    return entry ? entry.settings : DEFAULT_SETTINGS
  }

  /** Returns the names of the virtual hosts of all groups. */
  names(): string[] {
    const own = this.#parts.vhosts.all().map(({ name }) => name)
    return [...new Set([...own, ...[...this.namesByOtherGroup().values()].flatMap((names) => [...names])])]
  }

  has(name: string): boolean {
    return this.settingsOf(name) !== undefined
  }

  /** Returns the virtual host names of the other groups, by group. Several groups can claim the same name. */
  namesByOtherGroup(): Map<string, Set<string>> {
    const { catalogue } = this.#parts
    const found = new Map<string, Set<string>>()
    const add = (name: string, group = catalogue.group): void => {
      if (group !== catalogue.group) found.set(group, (found.get(group) ?? new Set<string>()).add(name))
    }
    if (this.has(DEFAULT_VHOST)) add(DEFAULT_VHOST, this.otherGroupOf(DEFAULT_VHOST))
    for (const [name, { group, settings }] of catalogue.all(VHOSTS)) if (settings) add(name, group)
    for (const [key, { groups }] of catalogue.all(DISPUTES)) {
      const [kind, name] = parseDisputeKey(key)
      if (kind === VHOSTS.name) for (const group of groups) add(name, group)
    }
    return found
  }

  /**
   * Creates a virtual host, or changes its settings. Returns synchronously without a catalogue.
   * @param group where it belongs. Default: its current group; for a new one, this group if it accepts topics. Only the
   * current group's leader can move it
   * @returns whether it is new
   */
  put(name: string, edit: SettingsEdit, group?: string): boolean | Promise<boolean> {
    const { catalogue, vhosts } = this.#parts
    const isAway = group !== undefined && group !== catalogue.group
    if (!this.has(name)) vhosts.admitNew()
    if (this.#isLocalOnly(name)) {
      if (isAway)
        throw invalidRequest(
          `vhost ${name} is local to ${catalogue.group}, so it cannot be placed on ${group}`,
        )
      return vhosts.put(name, edit(vhosts.find(name)?.settings ?? DEFAULT_SETTINGS))
    }
    if (isAway && groupOfVhost(catalogue, name) === catalogue.group) return this.#move(name, edit, group)
    return this.#updateEntry(name, (before, draft) => {
      if (before && before.group !== (group ?? before.group))
        throw invalidRequest(
          `vhost ${name} is on ${before.group}, and only the leader of that broker group can move it`,
        )
      const place = before ?? { id: this.section.newId(), group: this.#chooseGroup(draft, group) }
      return { ...place, settings: this.#edited(name, edit, before?.settings) }
    })
  }

  /** Deletes a virtual host. A stopped group deletes its queues when it starts. @returns whether it existed */
  async delete(name: string): Promise<boolean> {
    const { catalogue, vhosts } = this.#parts
    const remove = (before: VhostEntry | undefined): VhostEntry | undefined => {
      checkUnprotected(name, before?.settings)
      return before && name === DEFAULT_VHOST ? { id: this.section.newId(), group: before.group } : undefined
    }
    const isOwn = this.#isLocalOnly(name)
    if (isOwn) checkUnprotected(name, vhosts.find(name)?.settings)
    const existed = isOwn ? await vhosts.delete(name) : !(await this.#updateEntry(name, remove))
    const isShared =
      isOwn && catalogue.isJoined && [...this.namesByOtherGroup().values()].some((names) => names.has(name))
    if (existed && !isShared) for (const listener of this.#deletionListeners) await listener(name)
    return existed
  }

  /** Adds a listener for the cluster-wide deletion of a virtual host. It runs only on the deleting broker. */
  onDeleted(listener: (name: string) => unknown): void {
    this.#deletionListeners.push(listener)
  }

  /** Lets another module prevent a virtual host from moving away while that module has data in it. */
  addContentCheck(hasContent: (name: string) => boolean): void {
    this.section.contentTests.push(hasContent)
  }

  /** Returns the virtual hosts that cannot move away from this group. */
  unmovableVhosts(): string[] {
    return this.section.keys().filter((name) => this.section.hasContent(name) || this.#isLocalOnly(name))
  }

  /** Moves all movable virtual hosts to other groups. This group must be draining. */
  async vacate(): Promise<void> {
    const { catalogue } = this.#parts
    const staying = this.unmovableVhosts()
    for (const name of new Set([DEFAULT_VHOST, ...this.section.keys()]))
      if (groupOfVhost(catalogue, name) === catalogue.group && !staying.includes(name)) await this.#move(name)
  }

  /** Whether this group has its own version of a virtual host, which the catalogue does not control. */
  #isLocalOnly(name: string): boolean {
    const { catalogue } = this.#parts
    if (!catalogue.isJoined) return true
    const group = groupOfVhost(catalogue, name)
    const isDisputed = catalogue.isDisputedHere(VHOSTS.name, name)
    if (group === catalogue.group) return isDisputed
    const local = this.section.local(name)
    return local !== undefined && (isDisputed || group === undefined || local.id === '')
  }

  async #move(name: string, edit?: SettingsEdit, group?: string): Promise<boolean> {
    const { catalogue, engine, vhosts } = this.#parts
    engine.checkServing()
    this.#chooseGroup(catalogue, group)
    const host = vhosts.stored.get(name)
    this.#moving.add(name)
    try {
      this.#checkMovable(name)
      for (const connection of host?.connections ?? []) connection.forceClose(`vhost '${name}' is moved`)
      return await this.#updateEntry(name, (before, draft) => {
        if (before?.group !== catalogue.group)
          throw invalidRequest(`vhost ${name} has changed meanwhile; try again`)
        const carried = this.#checkMovable(name) ?? before.carried
        const settings = edit ? this.#edited(name, edit, before.settings) : before.settings
        return { id: before.id, group: this.#chooseGroup(draft, group), settings, carried }
      })
    } finally {
      this.#moving.delete(name)
    }
  }

  /** Throws unless the virtual host can move. @returns its definitions as JSON, for the catalogue entry */
  #checkMovable(name: string): string | undefined {
    const obstacle = this.section.obstacle(name)
    if (obstacle) throw invalidRequest(obstacle)
    const state = this.#parts.vhosts.stored.get(name)?.state
    const carried = state && JSON.stringify([...state.items()])
    if (!carried || carried.length <= MOVED_DEFINITIONS_LENGTH_MAX) return carried
    throw invalidRequest(
      `vhost ${name} has too many definitions to be moved. Export them, delete it, and import them`,
    )
  }

  /** Changes a virtual host's catalogue entry. @returns whether the virtual host was missing before */
  #updateEntry(
    name: string,
    next: (before: VhostEntry | undefined, draft: CatalogueDraft) => VhostEntry | undefined,
  ): boolean | Promise<boolean> {
    const edit = (draft: CatalogueDraft): boolean => {
      const group = groupOfVhost(draft, name)
      if (!draft.get(VHOSTS, name) && draft.get(DISPUTES, disputeKey(VHOSTS.name, name)))
        throw invalidRequest(`vhost ${name} is local to several broker groups: choose one with --broker`)
      const implied = group && { id: this.section.newId(), group, settings: DEFAULT_SETTINGS }
      const before = draft.get(VHOSTS, name) ?? (implied || undefined)
      const after = next(before, draft)
      if (after) draft.set(VHOSTS, name, after)
      else if (before) draft.delete(VHOSTS, name)
      return !before?.settings
    }
    return this.#parts.catalogue.change(edit, { reach: 'live' })
  }

  /** Chooses the broker group for a virtual host: preferably this one, else the one with the fewest virtual hosts. */
  #chooseGroup(draft: Pick<CatalogueDraft, 'get'>, wanted: string | undefined): string {
    const { catalogue } = this.#parts
    const others = this.namesByOtherGroup()
    const rank = (name: string): number => (name === catalogue.group ? -1 : (others.get(name)?.size ?? 0))
    const [best] = [...catalogue.all(GROUPS)]
      .flatMap(([name, { state, takesTopics }]) => (state === 'active' && takesTopics ? name : []))
      .sort((one, other) => rank(one) - rank(other))
    const group = wanted ?? best ?? catalogue.group
    const state = draft.get(GROUPS, group)?.state
    if (state === 'active') return group
    throw invalidRequest(
      `broker group ${group} is ${state ?? 'not in the catalogue'}, so it takes no virtual hosts`,
    )
  }

  #edited(name: string, edit: SettingsEdit, before = DEFAULT_SETTINGS): VhostSettings {
    return this.#parts.vhosts.changedSettings(name, before, edit(before))
  }
}

function checkUnprotected(name: string, settings: VhostSettings | undefined): void {
  if (settings?.isProtected)
    throw invalidRequest(
      `vhost ${name} is protected from deletion. To end that, send DELETE /api/vhosts/${encodeURIComponent(name)}/deletion/protection to the management API`,
    )
}
