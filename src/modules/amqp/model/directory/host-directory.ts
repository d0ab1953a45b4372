import type { Draft } from '../../../../broker/tables/catalogue/section.ts'
import { DISPUTES, disputedBy, disputeKey } from '../../../../protocol/catalogue/disputes.ts'
import { GROUPS } from '../../../../protocol/catalogue/groups.ts'
import {
  DEFAULT_HOST,
  groupOfHost,
  HOSTS,
  type HostEntry,
  type HostSettings,
} from '../../../../protocol/catalogue/hosts.ts'
import { DEFAULT_SETTINGS } from '../host-state.ts'
import { unmet } from '../types/host-error.ts'
import { type DirectoryParts, HostSection } from './host-section.ts'

/** Each broker keeps the entry of a moved host in memory. */
const CARRIED_LENGTH_MAX = 64 * 1024

/** Returns the settings that change. It can be called again. */
type SettingsEdit = (before: HostSettings) => Partial<HostSettings>

/** The virtual hosts of all groups: where they are, and the way to create, move and delete them. */
export class HostDirectory {
  readonly #parts: DirectoryParts
  readonly #section: HostSection
  /** Clients must not add queues to these. */
  readonly #moving = new Set<string>()
  readonly #deletionListeners: ((name: string) => unknown)[] = []

  constructor(parts: DirectoryParts) {
    this.#parts = parts
    this.#section = new HostSection(parts)
    parts.catalogue.add(this.#section)
    parts.hosts.isHidden = (name) => this.#moving.has(name) || this.elsewhere(name) !== undefined
  }

  /** Returns the group that serves a host, if it is another one. */
  elsewhere(name: string): string | undefined {
    const { catalogue } = this.#parts
    const group = catalogue.isJoined ? groupOfHost(catalogue, name) : undefined
    return group === undefined || group === catalogue.group || this.#isOwn(name) ? undefined : group
  }

  /** Undefined if no group has this host. */
  settingsOf(name: string): HostSettings | undefined {
    const { catalogue, hosts } = this.#parts
    if (this.elsewhere(name) === undefined) return hosts.find(name)?.settings
    const entry = catalogue.get(HOSTS, name)
    return entry ? entry.settings : DEFAULT_SETTINGS
  }

  /** Returns the names of the hosts of all groups. */
  names(): string[] {
    const own = this.#parts.hosts.all().map(({ name }) => name)
    return [...new Set([...own, ...[...this.others().values()].flatMap((names) => [...names])])]
  }

  has(name: string): boolean {
    return this.settingsOf(name) !== undefined
  }

  /** Returns the names of the hosts that other groups have, by group. A disputed name appears several times. */
  others(): Map<string, Set<string>> {
    const { catalogue } = this.#parts
    const found = new Map<string, Set<string>>()
    const add = (name: string, group = catalogue.group): void => {
      if (group !== catalogue.group) found.set(group, (found.get(group) ?? new Set<string>()).add(name))
    }
    if (this.has(DEFAULT_HOST)) add(DEFAULT_HOST, this.elsewhere(DEFAULT_HOST))
    for (const [name, { group, settings }] of catalogue.all(HOSTS)) if (settings) add(name, group)
    for (const [key, { groups }] of catalogue.all(DISPUTES)) {
      const [kind, name] = disputedBy(key)
      if (kind === HOSTS.name) for (const group of groups) add(name, group)
    }
    return found
  }

  /**
   * Creates a host, or changes its settings. Outside a catalogue, it needs no promise.
   * @param group Default: the present one; for a new host, this group if it takes topics. Only its own leader can move a host
   * @returns whether it is new
   */
  put(name: string, edit: SettingsEdit, group?: string): boolean | Promise<boolean> {
    const { catalogue, hosts } = this.#parts
    const isAway = group !== undefined && group !== catalogue.group
    if (!this.has(name)) hosts.admitNew()
    if (this.#isOwn(name)) {
      if (isAway)
        throw unmet(`vhost ${name} is local to ${catalogue.group}, so it cannot be placed on ${group}`)
      return hosts.put(name, edit(hosts.find(name)?.settings ?? DEFAULT_SETTINGS))
    }
    if (isAway && groupOfHost(catalogue, name) === catalogue.group) return this.#move(name, edit, group)
    return this.#record(name, (before, draft) => {
      if (before && before.group !== (group ?? before.group))
        throw unmet(
          `vhost ${name} is on ${before.group}, and only the leader of that broker group can move it`,
        )
      const place = before ?? { id: this.#section.newId(), group: this.#chosen(draft, group) }
      return { ...place, settings: this.#edited(name, edit, before?.settings) }
    })
  }

  /** A group that is down deletes the queues at its start. @returns whether the host existed */
  async delete(name: string): Promise<boolean> {
    const { catalogue, hosts } = this.#parts
    const remove = (before: HostEntry | undefined): HostEntry | undefined => {
      checkUnprotected(name, before?.settings)
      return before && name === DEFAULT_HOST ? { id: this.#section.newId(), group: before.group } : undefined
    }
    const isOwn = this.#isOwn(name)
    if (isOwn) checkUnprotected(name, hosts.find(name)?.settings)
    const existed = isOwn ? await hosts.delete(name) : !(await this.#record(name, remove))
    const isShared =
      isOwn && catalogue.isJoined && [...this.others().values()].some((names) => names.has(name))
    if (existed && !isShared) for (const listener of this.#deletionListeners) await listener(name)
    return existed
  }

  /** The listener is called at the broker that has got the command, if no group has the name any more. */
  onDeleted(listener: (name: string) => unknown): void {
    this.#deletionListeners.push(listener)
  }

  /** Lets another module keep virtual hosts on this group, as long as it has data in them. */
  addContent(hasContent: (name: string) => boolean): void {
    this.#section.contentTests.push(hasContent)
  }

  /** Returns the hosts that cannot leave this group. */
  blocking(): string[] {
    return this.#section.keys().filter((name) => this.#section.hasContent(name) || this.#isOwn(name))
  }

  /** Moves the other hosts away from this group, which must be draining. */
  async vacate(): Promise<void> {
    const { catalogue } = this.#parts
    const staying = this.blocking()
    for (const name of new Set([DEFAULT_HOST, ...this.#section.keys()]))
      if (groupOfHost(catalogue, name) === catalogue.group && !staying.includes(name)) await this.#move(name)
  }

  /** Whether this group has a version of a host that the catalogue does not decide about. */
  #isOwn(name: string): boolean {
    const { catalogue } = this.#parts
    if (!catalogue.isJoined) return true
    const group = groupOfHost(catalogue, name)
    const isDisputed = catalogue.isDisputedHere(HOSTS.name, name)
    if (group === catalogue.group) return isDisputed
    const local = this.#section.local(name)
    return local !== undefined && (isDisputed || group === undefined || local.id === '')
  }

  async #move(name: string, edit?: SettingsEdit, group?: string): Promise<boolean> {
    const { catalogue, engine, hosts } = this.#parts
    engine.checkServing()
    this.#chosen(catalogue, group)
    const host = hosts.stored.get(name)
    this.#moving.add(name)
    try {
      this.#checkMovable(name)
      for (const connection of host?.connections ?? []) connection.force(`vhost '${name}' is moved`)
      return await this.#record(name, (before, draft) => {
        if (before?.group !== catalogue.group) throw unmet(`vhost ${name} has changed meanwhile; try again`)
        const carried = this.#checkMovable(name) ?? before.carried
        const settings = edit ? this.#edited(name, edit, before.settings) : before.settings
        return { id: before.id, group: this.#chosen(draft, group), settings, carried }
      })
    } finally {
      this.#moving.delete(name)
    }
  }

  /** @returns `HostEntry.carried` */
  #checkMovable(name: string): string | undefined {
    const obstacle = this.#section.obstacle(name)
    if (obstacle) throw unmet(obstacle)
    const state = this.#parts.hosts.stored.get(name)?.state
    const carried = state && JSON.stringify([...state.items()])
    if (!carried || carried.length <= CARRIED_LENGTH_MAX) return carried
    throw unmet(`vhost ${name} has too many definitions to be moved. Export them, delete it, and import them`)
  }

  /** @returns whether the host was missing before */
  #record(
    name: string,
    next: (before: HostEntry | undefined, draft: Draft) => HostEntry | undefined,
  ): boolean | Promise<boolean> {
    const edit = (draft: Draft): boolean => {
      const group = groupOfHost(draft, name)
      if (!draft.get(HOSTS, name) && draft.get(DISPUTES, disputeKey(HOSTS.name, name)))
        throw unmet(`vhost ${name} is local to several broker groups: choose one with --broker`)
      const implied = group && { id: this.#section.newId(), group, settings: DEFAULT_SETTINGS }
      const before = draft.get(HOSTS, name) ?? (implied || undefined)
      const after = next(before, draft)
      if (after) draft.set(HOSTS, name, after)
      else if (before) draft.delete(HOSTS, name)
      return !before?.settings
    }
    return this.#parts.catalogue.change(edit, { reach: 'live' })
  }

  /** This group is the default, because it runs and its clients need no further hop. The next has the fewest hosts. */
  #chosen(draft: Pick<Draft, 'get'>, wanted: string | undefined): string {
    const { catalogue } = this.#parts
    const others = this.others()
    const rank = (name: string): number => (name === catalogue.group ? -1 : (others.get(name)?.size ?? 0))
    const [best] = [...catalogue.all(GROUPS)]
      .flatMap(([name, { state, takesTopics }]) => (state === 'active' && takesTopics ? name : []))
      .sort((one, other) => rank(one) - rank(other))
    const group = wanted ?? best ?? catalogue.group
    const state = draft.get(GROUPS, group)?.state
    if (state === 'active') return group
    throw unmet(`broker group ${group} is ${state ?? 'not in the catalogue'}, so it takes no virtual hosts`)
  }

  #edited(name: string, edit: SettingsEdit, before = DEFAULT_SETTINGS): HostSettings {
    return this.#parts.hosts.changed(name, before, edit(before))
  }
}

function checkUnprotected(name: string, settings: HostSettings | undefined): void {
  if (settings?.isProtected)
    throw unmet(
      `vhost ${name} is protected from deletion. To end that, send DELETE /api/vhosts/${encodeURIComponent(name)}/deletion/protection to the management API`,
    )
}
