import { MqError } from '../../../base/errors.ts'
import type { Host } from '../../../base/host.ts'
import { waitUntil } from '../../../base/wait-until.ts'
import { addressesOf } from '../../../base/written/address.ts'
import { COMPARE_GROUPS_ADVICE } from '../../../protocol/body/replication-status.ts'
import {
  type GroupLineage,
  holderText,
  joinedIds,
  type NameHolder,
  NO_LINEAGE,
} from '../../../protocol/model/group-lineage.ts'
import { majorityOf } from '../../../protocol/model/majority.ts'
import type { RemotingClient } from '../../../remoting/remoting-client.ts'
import { writeExclusion } from '../../../replication/exclusion.ts'
import type { Handicap } from '../../../replication/raft/leader-fitness.ts'
import { groupOf, isOfOtherGroup, type MemberReport } from '../../../replication/raft/links/member-report.ts'
import type { Peer } from '../../../replication/raft/links/peer.ts'
import { NO_ROSTER, type Roster, votersOf } from '../../../replication/raft/log/roster.ts'
import type { ClusterSettings } from '../../cluster-config.ts'
import type { RaftRegistrationGate } from '../../registration/broker-registration.ts'
import { LineageFile } from './lineage-file.ts'
import {
  mayTakeName,
  type NameEvidence,
  type RivalGroup,
  rivalOfFounder,
  rivalOfMember,
} from './name-rules.ts'
import { NameWatch } from './name-watch.ts'
import { memberAddresses, surroundingGroup } from './peer-groups.ts'
import { SuccessionProofs } from './succession-proofs.ts'

/** How long a starting member waits for the other members, and for a minority of the NameServers. */
const CONTACT_MS = 1000
const NAME_CHECK_MS = 1000

/** Minimum time that another group must be missing from the routes before it counts as gone. */
const ABSENT_MS_MIN = 5000
const ABSENT_ELECTION_TIMEOUTS = 5

/** The open store of a member. */
export interface GuardedStore {
  /** Id of the store's Raft group, even if the store is damaged. Undefined if it has none, or that is unknown. */
  readonly groupId: string | undefined
  readonly damage: string | undefined
  readonly node: { readonly roster: Roster } | undefined
  readonly cluster: { readonly client: RemotingClient }
}

interface NameGuardParts {
  readonly host: Host
  readonly config: ClusterSettings
  readonly namesrvAddrs: readonly string[]
  /** dLegerPeers: `host:port` by name. */
  readonly configured: ReadonlyMap<string, string>
  readonly peers: ReadonlyMap<string, Peer>
  /** Returns `host:port` of this member for clients. */
  readonly address: () => string
  readonly store: () => GuardedStore | undefined
  /** Called when this member becomes eligible for elections (`isAdmitted`), or is fenced or unfenced. */
  readonly onChange: () => void
}

/** Decides whether a member's Raft group may use its brokerName, and maintains the group's entry at the NameServers. */
export class NameGuard implements RaftRegistrationGate {
  /** Whether this member may be an election candidate. False at startup, until the NameServers were asked. */
  isAdmitted = false
  /** Why this member is fenced off from its group, and what to do. Empty unless another group has the name. */
  fence = ''
  readonly #parts: NameGuardParts
  readonly #proofs: SuccessionProofs
  readonly #lineageFile: LineageFile
  readonly #watches: readonly NameWatch[]
  /** Whether the store belongs to a Raft group. Like `#roster`, it keeps its value while the broker restarts. */
  #isInGroup = false
  #roster = NO_ROSTER
  /** Whether this member founded its group while no NameServer responded. */
  #isUnannounced = false
  #startedMs: number | undefined
  #reviewedMs = 0
  #isClosed = false

  constructor(parts: NameGuardParts) {
    const { config, configured, host, namesrvAddrs } = parts
    const { brokerName, dLegerSelfId, raftElectionTimeoutMs, storePathRootDir: rootDir } = config
    this.#parts = parts
    this.#proofs = new SuccessionProofs(config)
    this.#lineageFile = new LineageFile(host, {
      proofs: this.#proofs,
      rootDir,
      scope: `${brokerName} at ${namesrvAddrs.toSorted().join(';')}`,
    })
    const invoke: RemotingClient['invoke'] = (...request) =>
      parts.store()?.cluster.client.invoke(...request) ??
      Promise.reject(new MqError('shuttingDown', 'the broker starts again'))
    const watchParts = {
      ...{ host, brokerName, client: { invoke }, raftAddress: configured.get(dLegerSelfId) ?? '' },
      absentMs: Math.max(ABSENT_MS_MIN, ABSENT_ELECTION_TIMEOUTS * raftElectionTimeoutMs),
      own: () => (this.#isInGroup ? this.#ownEntry : { ...this.#ownEntry, id: '' }),
      onLook: () => this.review(),
    }
    const weightOf = (namesrv: string): number =>
      addressesOf(config.namesrvAddr).includes(namesrv) ? 1 : 0.5
    this.#watches = namesrvAddrs.map(
      (namesrv) => new NameWatch(namesrv, { ...watchParts, weight: weightOf(namesrv) }),
    )
  }

  /** The current group's id, with the groups that it replaces or follows. */
  get lineage(): GroupLineage {
    return this.#isInGroup ? this.#lineageFile.lineage : NO_LINEAGE
  }

  get groupId(): string {
    return this.lineage.id
  }

  get handicap(): Handicap | undefined {
    return this.fence === '' ? undefined : { kind: 'fenced', text: this.fence }
  }

  /**
   * Whether to accept a peer's frames. A fenced member neither votes nor confirms, so a leader of an earlier release
   * loses its majority.
   */
  worksWith({ report }: Peer): boolean {
    return this.fence === '' && !isOfOtherGroup(report, this.groupId)
  }

  /** Another group with this name that had a leader at the last NameServer poll. */
  get servingRival(): NameHolder | undefined {
    return this.#reachableWatches.find(
      ({ observation }) => observation?.isLed && observation.holder?.id !== this.groupId,
    )?.observation?.holder
  }

  /** Called when the store is open, and when it has entered a group. */
  opened({ damage, groupId }: GuardedStore): void {
    this.#lineageFile.opened(groupId)
    this.#isInGroup = (groupId ?? damage) !== undefined && this.#lineageFile.lineage.id !== ''
    this.#startedMs ??= this.#parts.host.clock.monoMs()
    // Restore the fence (another group has the name) from an earlier run before the first Raft frame arrives.
    this.fence = this.#isInGroup ? this.fence || this.#fenceOf(this.#lineageFile.rival) : ''
    this.isAdmitted &&= this.#isInGroup
  }

  /** Merges what another member knows about the group's predecessors. Called for each handshake and report. */
  learnLineage(other: GroupLineage | undefined): void {
    if (!other || !this.#isInGroup) return
    const before = this.#lineageFile.lineage
    this.#lineageFile.learn(other)
    if (this.#lineageFile.lineage !== before) this.#reviewedMs = Number.NEGATIVE_INFINITY
  }

  tick(): void {
    if (!this.#parts.store() || this.#isClosed) return
    for (const watch of this.#watches) if (watch.isDue) void this.#pollNamesrv(watch)
    if (!this.isAdmitted || this.#parts.host.clock.monoMs() - this.#reviewedMs >= NAME_CHECK_MS) this.review()
    this.#lineageFile.tick()
  }

  review(): void {
    const { config, host, onChange, store } = this.#parts
    if (!store() || this.#isClosed) return
    this.#reviewedMs = host.clock.monoMs()
    this.#roster = this.#leader?.roster ?? store()?.node?.roster ?? NO_ROSTER
    const fence = this.#isInGroup ? this.#fenceOf(this.#findRival()) : ''
    const isAdmitted =
      this.#isInGroup && fence === '' && (this.isAdmitted || this.#hasLeader || this.#hasAskedNamesrvs)
    if (fence === this.fence && isAdmitted === this.isAdmitted) return
    if (fence !== '' && fence !== this.fence) host.log.error({}, `this member is fenced: ${fence}`)
    else if (fence !== this.fence) host.log.info({}, 'this member is no longer fenced')
    this.fence = fence
    this.isAdmitted = isAdmitted
    writeExclusion(host, config.storePathRootDir, fence || undefined)
    onChange()
  }

  async mayRegister(namesrv: string): Promise<boolean> {
    const watch = this.#watches.find((each) => each.namesrv === namesrv)
    if (!watch) return this.fence === ''
    await watch.poll()
    if (watch.state === 'down') throw watch.failure
    // Wait briefly, because an empty member learns its group from the other members.
    if (!this.#isInGroup)
      await waitUntil(this.#parts.host.clock, () => this.#isClosed || this.#mayBeListedAt(watch), CONTACT_MS)
    return this.#updateNamesrvEntries(watch)
  }

  /** Returns why this store must not found a Raft group yet, or undefined if it may. */
  foundingProblem(): string | undefined {
    const { config } = this.#parts
    const former = this.#lineageFile.lineage.id
    if (!this.#hasAskedNamesrvs) return 'it asks the NameServers for other groups of its name'
    // An embedded NameServer that is not in namesrvAddr does not know the former group, so prefer the others.
    const shared = this.#watches.filter(({ namesrv }) => addressesOf(config.namesrvAddr).includes(namesrv))
    const informed = shared.length > 0 ? shared : this.#watches
    if (former !== '' && informed.length > 0 && !informed.some(({ state }) => state === 'up'))
      return `its store was in group ${former}, which may still run. Start a NameServer of namesrvAddr, so that it can check that`
    const rival = rivalOfFounder(this.#evidence(this.#reachableWatches))
    if (!rival) return undefined
    this.#storeLastingRival(rival)
    const taken = `it begins no group, because ${holderText(rival.holder)} has the name ${config.brokerName}`
    if (!rival.isLasting) return `${taken}. It does when that group has left the routes for some seconds`
    return `${taken}. For a trial, use another NameServer or brokerName. To replace that group, stop it, and run: ternmq broker recover ${config.brokerName} --from ${this.#parts.address()}`
  }

  /**
   * Stores the id and predecessors of a Raft group that this store is about to found.
   * @param givenUp set if an operator has chosen this store over all other groups
   * @throws the disk's error
   */
  begin(givenUp?: readonly string[]): GroupLineage {
    const former = this.#lineageFile.lineage
    const id = this.#parts.host.random.bytes(8).toString('hex')
    const replaces = joinedIds(
      former.replaces,
      [former.id],
      givenUp ? [...this.#otherGroupIds, ...givenUp] : [],
    )
    const follows = joinedIds(former.follows, this.#otherGroupIds).filter((each) => !replaces.includes(each))
    this.#lineageFile.begin({ id, replaces, follows })
    this.#isUnannounced = this.#reachableWatches.length === 0
    return this.#lineageFile.lineage
  }

  /** Called when an operator has chosen this group over all others. */
  replaceOtherGroups(givenUp: readonly string[]): void {
    this.#lineageFile.add({
      replaces: [...this.#otherGroupIds, ...givenUp].filter((id) => id !== this.groupId),
    })
    this.#lineageFile.rival = undefined
    this.review()
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.all(this.#watches.map((watch) => watch.unmarkKeptOut()))
  }

  /** This group's NameServer entry. Outside a group: the former group, with the members that would found the next. */
  get #ownEntry(): NameHolder {
    const { address, config, configured, peers } = this.#parts
    const { seats, votersAwaited } = this.#roster
    const names =
      seats.length > 0 && votersAwaited === 0 ? seats.map(({ name }) => name) : [...configured.keys()]
    const members = memberAddresses(names, peers, this.groupId)
    if (names.includes(config.dLegerSelfId)) members[config.dLegerSelfId] = address()
    return Object.assign({}, this.#lineageFile.lineage, { members })
  }

  get #reachableWatches(): NameWatch[] {
    return this.#watches.filter(({ state }) => state === 'up')
  }

  get #reports(): MemberReport[] {
    return [...this.#parts.peers.values()].flatMap(({ report }) => report ?? [])
  }

  get #hasLeader(): boolean {
    return this.#leader !== undefined
  }

  get #leader(): MemberReport | undefined {
    return this.#reports.find(({ groupId, isLeader }) => isLeader && groupId === this.groupId)
  }

  /** Whether enough NameServers were asked. One that is down counts, because a group must work without it. */
  get #hasAskedNamesrvs(): boolean {
    const { configured, host } = this.#parts
    const isLate = host.clock.monoMs() - (this.#startedMs ?? 0) >= CONTACT_MS
    // A sole voter needs no election, in which it would meet the other members, so wait for their reports.
    if (!isLate && votersOf(this.#roster).length === 1 && this.#reports.length < configured.size - 1)
      return false
    if (this.#watches.every(({ state }) => state !== 'unknown')) return true
    return isLate && this.#reachableWatches.length >= majorityOf(this.#watches.length)
  }

  get #otherGroupIds(): string[] {
    const holders = [this.#lineageFile.rival, ...this.#watches.map(({ observation }) => observation?.holder)]
    const lists = holders.flatMap((each) => (each ? [each.follows, each.replaces, [each.id]] : []))
    return joinedIds(...lists, [this.#lineageFile.lineage.replacedBy])
  }

  #evidence(watches: readonly NameWatch[]): NameEvidence {
    const { configured, peers } = this.#parts
    return {
      own: this.#ownEntry,
      sightings: watches.flatMap(({ observation }) => observation ?? []),
      surrounding: surroundingGroup([...configured.keys()], peers, this.groupId),
      remembered: this.#lineageFile.rival,
      hasLeader: this.#hasLeader,
      provenPart: (holder) => this.#proofs.provenPart(holder),
    }
  }

  #findRival(): NameHolder | undefined {
    for (const { lineage } of this.#reports) if (lineage) this.#lineageFile.learn(lineage)
    for (const { stored } of this.#watches)
      if (stored) this.#lineageFile.learn(this.#proofs.provenPart(stored))
    if (this.#isUnannounced && this.#reachableWatches.length > 0) {
      this.#isUnannounced = false
      this.#lineageFile.add({ follows: this.#otherGroupIds.filter((id) => id !== this.groupId) })
    }
    // Do not decide yet: the first NameServer to respond may be the only one that disagrees.
    if (!this.isAdmitted && !this.#hasLeader && !this.#hasAskedNamesrvs) return this.#lineageFile.rival
    const rival = rivalOfMember(this.#evidence(this.#watches))
    this.#storeLastingRival(rival)
    return rival?.holder
  }

  #storeLastingRival(rival: RivalGroup | undefined): void {
    if (!rival || rival.isLasting) this.#lineageFile.rival = rival?.holder
  }

  #fenceOf(rival: NameHolder | undefined): string {
    const { id, replacedBy } = this.#lineageFile.lineage
    if (replacedBy !== '')
      return `its group ${id} was replaced by group ${replacedBy}. ${COMPARE_GROUPS_ADVICE}`
    if (!rival) return ''
    return `its store is of group ${id}, but ${holderText(rival)} has the name ${this.#parts.config.brokerName}. ${COMPARE_GROUPS_ADVICE}`
  }

  #mayBeListedAt({ observation }: NameWatch): boolean {
    if (!observation || this.fence !== '') return false
    const { holder, isDeserted } = observation
    if (this.#isInGroup) return mayTakeName(this.#ownEntry, observation) || (this.isAdmitted && isDeserted)
    if (!holder || Object.values(holder.members).includes(this.#parts.address())) return true
    return this.#reports.some((report) => groupOf(report) === holder.id)
  }

  async #pollNamesrv(watch: NameWatch): Promise<void> {
    await watch.poll()
    if (watch.state === 'up') await this.#updateNamesrvEntries(watch)
  }

  /** Updates this group's entries at a NameServer. @returns whether this member may be in its routes */
  async #updateNamesrvEntries(watch: NameWatch): Promise<boolean> {
    if (this.#isClosed) return this.#mayBeListedAt(watch)
    if (!this.#mayBeListedAt(watch)) {
      await watch.markKeptOut(this.#parts.address())
      return false
    }
    // Only a member that is in the member list knows the other members, so only it writes the entry.
    const isSeated = this.#roster.seats.some(({ name }) => name === this.#parts.config.dLegerSelfId)
    const own = { ...this.#ownEntry, proofs: this.#proofs.of(this.#lineageFile.lineage) }
    const entry = this.isAdmitted && isSeated ? updatedEntry(watch.stored, own) : undefined
    if (entry) await watch.put(entry)
    await watch.unmarkKeptOut()
    return entry !== undefined || !this.#isInGroup || (watch.stored?.id ?? this.groupId) === this.groupId
  }
}

/** Returns the name's NameServer entry with this member's knowledge merged in. Undefined if nothing changes. */
function updatedEntry(stored: NameHolder | undefined, own: NameHolder): NameHolder | undefined {
  if (stored?.id !== own.id) return own
  const members = Object.entries(own.members).map(
    ([name, address]) => [name, address || (stored.members[name] ?? '')] as const,
  )
  const isSame =
    members.length === Object.keys(stored.members).length &&
    members.every(([name, address]) => stored.members[name] === address) &&
    own.proofs.every((proof) => stored.proofs.includes(proof)) &&
    own.replaces.every((id) => stored.replaces.includes(id)) &&
    own.follows.every((id) => stored.follows.includes(id))
  return isSame ? undefined : { ...own, members: Object.fromEntries(members) }
}
