import { messageOf } from '../../base/errors.ts'
import { endpointText } from '../../base/written/address.ts'
import {
  type AwaitCall,
  type AwaitResult,
  type FollowerReport,
  PROBE_CATALOGUE,
} from '../../protocol/catalogue/calls.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import type { CatalogueOverview } from '../../protocol/catalogue/overview.ts'
import { planOf } from '../../protocol/catalogue/slot-plan.ts'
import type { CatalogueStatus } from '../../protocol/catalogue/status.ts'
import { WATCHERS } from '../../protocol/catalogue/watchers.ts'
import { CatalogueFollower, type FollowerUpdate } from './follower.ts'
import type { CatalogueParticipant } from './participant.ts'
import {
  askStatus,
  type Command,
  failureOf,
  type StatusResponse,
  scaledWaitMs,
  statusesIn,
} from './survey.ts'

const PROBE_MS = 1500

/** How long a cluster overview waits for groups that have not reported recently. */
const OVERVIEW_MS = 700

/** Time for a closed port to refuse a connection. A dead machine delays each overview by this much. */
const REFUSAL_MS = 100

/** Tracks the broker groups and watchers that follow a catalogue, as one broker sees them. */
export class CatalogueFollowers {
  /** The processes that follow the catalogue without leading a broker group, such as NameServers, by name. */
  readonly watchers = new Map<string, CatalogueFollower>()
  readonly #groups = new Map<string, CatalogueFollower>()
  /** Slaves and Raft followers. Changes wait for them too, because they check logins themselves. */
  readonly #replicas = new Map<string, CatalogueFollower>()
  readonly #participant: CatalogueParticipant
  readonly #ownReport: (revision: number) => Promise<FollowerReport>

  /** @param ownReport reports this group's state after briefly waiting for a revision, if this broker leads */
  constructor(own: CatalogueParticipant, ownReport: (revision: number) => Promise<FollowerReport>) {
    this.#participant = own
    this.#ownReport = ownReport
  }

  groups(): CatalogueFollower[] {
    return Array.from(this.#participant.broker.catalogue.all(GROUPS), ([name]) => this.#group(name))
  }

  watcher(name: string): CatalogueFollower {
    return this.#getOrCreateFollower(this.watchers, name, () => this.#probeWatcher(name))
  }

  recordReport(report: FollowerReport): void {
    const follower = report.isGroup ? this.#group(report.name) : this.watcher(report.name)
    follower.recordReport(followerReportOf(report))
  }

  async reach({ isForAll, revision }: AwaitCall): Promise<AwaitResult> {
    const { group } = this.#participant.broker.catalogue
    const others = isForAll ? [...this.#outdatedWatchers(), ...this.#presentReplicas()] : []
    // Probe the keeper's own group, because it does not poll itself.
    void this.#group(group).probe(revision)
    const missed = await Promise.all(
      [...this.groups(), ...others].map((each) => each.awaitRevision(revision, isForAll)),
    )
    return { missed: missed.flatMap((text) => text ?? []) }
  }

  /** @param problem why the catalogue keeper has not responded, if so */
  async overview(problem = ''): Promise<CatalogueOverview> {
    const { broker, keeperName: keeper, membership } = this.#participant
    const { catalogue } = broker
    for (const [name] of problem ? [] : catalogue.all(WATCHERS)) this.watcher(name)
    const isCurrent = ({ address, applied, hasPolledRecently, state }: CatalogueFollower): boolean =>
      !problem &&
      hasPolledRecently &&
      state.liveness === 'live' &&
      applied === catalogue.position.revision &&
      membership.peers.client.connected(address) !== undefined
    const probe = (unknown: CatalogueFollower[], withinMs: number) =>
      membership.scope.sleep(withinMs, Promise.all(unknown.map((each) => each.probe())))
    const outdated = this.groups().filter((each) => !isCurrent(each))
    const silent = [...this.watchers.values()].filter(({ hasPolledRecently }) => !hasPolledRecently)
    await Promise.all([probe(outdated, OVERVIEW_MS + 100), probe(silent, REFUSAL_MS)])
    const plan = planOf(catalogue)
    const groups = Array.from(catalogue.all(GROUPS), ([name, entry]) => {
      const { address, state } = this.#group(name)
      const slots = plan.countsOf(name)
      return { ...entry, ...state, leader: address, ...(slots && { slots }) }
    }).sort((one, other) => (one.name < other.name ? -1 : 1))
    const watchers = Array.from(this.watchers.values(), ({ address, state }) => ({ ...state, address }))
    const { clusterId, revision } = catalogue.position
    return { clusterId, keeper, revision, problem, groups, watchers }
  }

  #group(name: string): CatalogueFollower {
    return this.#getOrCreateFollower(this.#groups, name, (revision, last) =>
      this.#probeGroup(name, revision, last),
    )
  }

  #getOrCreateFollower(
    all: Map<string, CatalogueFollower>,
    name: string,
    probe: (revision: number | undefined, last: string) => Promise<FollowerUpdate>,
  ): CatalogueFollower {
    const follower =
      all.get(name) ??
      new CatalogueFollower({
        ...this.#participant.membership.peers,
        name,
        probe,
        polls: all !== this.#replicas,
      })
    all.set(name, follower)
    return follower
  }

  async #probeGroup(name: string, revision: number | undefined, last: string): Promise<FollowerUpdate> {
    const { broker, groups, membership } = this.#participant
    const { group } = broker.catalogue
    if (name === group && membership.isLeader) return followerReportOf(await this.#ownReport(revision ?? 0))
    const serves = ({ isCleared, isLeader }: CatalogueStatus): boolean => isCleared && isLeader
    const answers = await groups.statusesOf(name, {
      command: this.#probeCommandOf(revision),
      more: [last],
      isEnough: serves,
      withinMs: revision === undefined ? OVERVIEW_MS : scaledWaitMs(membership.peers, PROBE_MS),
    })
    const leader = statusesIn(answers).find(serves)
    if (!leader) return leaderlessReport(answers, groups.explain(answers))
    return this.#reportOfStatus(leader)
  }

  *#outdatedWatchers(): Generator<CatalogueFollower> {
    const { log } = this.#participant.broker.catalogue.table
    for (const [name, { kinds }] of log.all(WATCHERS)) {
      const watcher = this.watcher(name)
      if (log.pageAfter(watcher.applied, kinds).entries.length > 0) yield watcher
    }
  }

  /** Yields the replicas to wait for. Includes Raft leaders: if one is cut off, its successor reports for the group. */
  *#presentReplicas(): Generator<CatalogueFollower> {
    const { catalogue, settings } = this.#participant.broker
    const skipped = ['', endpointText(settings.advertised)]
    for (const [group, { members }] of catalogue.all(GROUPS)) {
      for (const { address, name } of members)
        if (name !== '' && !skipped.includes(address))
          yield this.#getOrCreateFollower(this.#replicas, `${address} of ${group}`, (revision) =>
            this.#probeReplica(group, address, revision),
          )
    }
  }

  async #probeReplica(group: string, address: string, revision: number | undefined): Promise<FollowerUpdate> {
    const answer = await askStatus(
      this.#participant.membership.peers,
      address,
      this.#probeCommandOf(revision),
    )
    if (typeof answer === 'object' && answer.group === group) return this.#reportOfStatus(answer)
    const isRunning = answer === 'unreachable' || answer === 'foreign'
    return { liveness: isRunning ? 'unreachable' : 'down', address, problem: 'it does not report' }
  }

  /** Returns the probe request for followers. Undefined unless this broker leads the catalogue keeper and serves. */
  #probeCommandOf(revision = 0): Command | undefined {
    const { broker, clearance, membership } = this.#participant
    const { group: keeper, isKeeper, position } = broker.catalogue
    if (!(isKeeper && membership.isLeader && clearance.isCleared)) return undefined
    const address = endpointText(broker.settings.advertised)
    return {
      code: PROBE_CATALOGUE.code,
      ...PROBE_CATALOGUE.encode({ clusterId: position.clusterId, revision, keeper, address }),
    }
  }

  #reportOfStatus(status: CatalogueStatus): FollowerUpdate {
    const { broker, keeper } = this.#participant
    const conflict = broker.catalogue.isKeeper ? keeper.conflictWith(status.position) : undefined
    return followerReportOf(conflict === undefined ? status : { ...status, applied: 0, problem: conflict })
  }

  async #probeWatcher(name: string): Promise<FollowerUpdate> {
    const { broker, cluster } = this.#participant
    const address = broker.catalogue.get(WATCHERS, name)?.address ?? ''
    try {
      if (address !== '') await cluster.client.connection(address)
      return { liveness: 'unreachable', address, problem: 'it does not report' }
    } catch (error) {
      return { liveness: failureOf(error), address, problem: messageOf(error) }
    }
  }
}

function followerReportOf({
  address,
  applied,
  isCleared,
  problem,
}: Omit<FollowerReport, 'name' | 'isGroup'>): FollowerUpdate {
  return { liveness: isCleared ? 'live' : 'waiting', address, applied, problem }
}

/** Returns the state of a group without a leader. It counts as live if any member may serve clients. */
function leaderlessReport(answers: ReadonlyMap<string, StatusResponse>, problem: string): FollowerUpdate {
  const running = statusesIn(answers)
  if (running.some(({ isCleared }) => isCleared)) return { liveness: 'live', address: '', problem }
  if ([...answers.values()].some((answer) => answer === 'unreachable' || answer === 'foreign'))
    return { liveness: 'unreachable', address: '', problem }
  return { liveness: running[0] ? 'waiting' : 'down', address: '', problem: running[0]?.problem ?? '' }
}
