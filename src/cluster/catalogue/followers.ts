import { messageOf } from '../../base/errors.ts'
import { endpointText } from '../../base/written/address.ts'
import { PROBE, type ReachCall, type Reached, type Report } from '../../protocol/catalogue/calls.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import type { Overview } from '../../protocol/catalogue/overview.ts'
import { planOf } from '../../protocol/catalogue/slot-plan.ts'
import type { CatalogueStatus } from '../../protocol/catalogue/status.ts'
import { WATCHERS } from '../../protocol/catalogue/watchers.ts'
import { Follower, type News } from './follower.ts'
import type { Participant } from './participant.ts'
import { type Answer, askStatus, type Command, failureOf, statusesIn, waitMs } from './survey.ts'

const PROBE_MS = 1500

/** An overview waits so long for groups without news. */
const OVERVIEW_MS = 700

/** Time for a closed port to refuse a connection. A dead machine delays each overview by it. */
const REFUSAL_MS = 100

/** The groups and watchers of a catalogue, as one broker sees them. */
export class Followers {
  /** By name. */
  readonly watchers = new Map<string, Follower>()
  readonly #groups = new Map<string, Follower>()
  /** Slaves and Raft followers check logins themselves. */
  readonly #replicas = new Map<string, Follower>()
  readonly #own: Participant
  readonly #ownReport: (revision: number) => Promise<Report>

  /** @param ownReport waits briefly for a revision, if this broker leads */
  constructor(own: Participant, ownReport: (revision: number) => Promise<Report>) {
    this.#own = own
    this.#ownReport = ownReport
  }

  groups(): Follower[] {
    return Array.from(this.#own.broker.catalogue.all(GROUPS), ([name]) => this.#group(name))
  }

  watcher(name: string): Follower {
    return this.#entry(this.watchers, name, () => this.#probeWatcher(name))
  }

  take(report: Report): void {
    const follower = report.isGroup ? this.#group(report.name) : this.watcher(report.name)
    follower.take(newsOf(report))
  }

  async reach({ isForAll, revision }: ReachCall): Promise<Reached> {
    const { group } = this.#own.broker.catalogue
    const others = isForAll ? [...this.#dueWatchers(), ...this.#presentReplicas()] : []
    // the keeper does not poll itself
    void this.#group(group).probe(revision)
    const missed = await Promise.all(
      [...this.groups(), ...others].map((each) => each.reach(revision, isForAll)),
    )
    return { missed: missed.flatMap((text) => text ?? []) }
  }

  /** @param problem why the keeper has not responded */
  async overview(problem = ''): Promise<Overview> {
    const { broker, keeperName: keeper, seat } = this.#own
    const { catalogue } = broker
    for (const [name] of problem ? [] : catalogue.all(WATCHERS)) this.watcher(name)
    const isCurrent = ({ address, applied, isHeard, state }: Follower): boolean =>
      !problem &&
      isHeard &&
      state.liveness === 'live' &&
      applied === catalogue.position.revision &&
      seat.peers.client.connected(address) !== undefined
    const probe = (unknown: Follower[], withinMs: number) =>
      seat.scope.sleep(withinMs, Promise.all(unknown.map((each) => each.probe())))
    const outdated = this.groups().filter((each) => !isCurrent(each))
    const silent = [...this.watchers.values()].filter(({ isHeard }) => !isHeard)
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

  #group(name: string): Follower {
    return this.#entry(this.#groups, name, (revision, last) => this.#probeGroup(name, revision, last))
  }

  #entry(
    all: Map<string, Follower>,
    name: string,
    probe: (revision: number | undefined, last: string) => Promise<News>,
  ): Follower {
    const follower =
      all.get(name) ?? new Follower({ ...this.#own.seat.peers, name, probe, polls: all !== this.#replicas })
    all.set(name, follower)
    return follower
  }

  async #probeGroup(name: string, revision: number | undefined, last: string): Promise<News> {
    const { broker, groups, seat } = this.#own
    const { group } = broker.catalogue
    if (name === group && seat.isLeader) return newsOf(await this.#ownReport(revision ?? 0))
    const serves = ({ isCleared, isLeader }: CatalogueStatus): boolean => isCleared && isLeader
    const answers = await groups.statusesOf(name, {
      command: this.#probeOf(revision),
      more: [last],
      isEnough: serves,
      withinMs: revision === undefined ? OVERVIEW_MS : waitMs(seat.peers, PROBE_MS),
    })
    const leader = statusesIn(answers).find(serves)
    if (!leader) return withoutLeader(answers, groups.explain(answers))
    return this.#newsOf(leader)
  }

  *#dueWatchers(): Generator<Follower> {
    const { log } = this.#own.broker.catalogue.table
    for (const [name, { kinds }] of log.all(WATCHERS)) {
      const watcher = this.watcher(name)
      if (log.pageAfter(watcher.applied, kinds).entries.length > 0) yield watcher
    }
  }

  /** Includes Raft leaders: if one is cut off, its successor reports for the group. */
  *#presentReplicas(): Generator<Follower> {
    const { catalogue, settings } = this.#own.broker
    const skipped = ['', endpointText(settings.advertised)]
    for (const [group, { members }] of catalogue.all(GROUPS)) {
      for (const { address, name } of members)
        if (name !== '' && !skipped.includes(address))
          yield this.#entry(this.#replicas, `${address} of ${group}`, (revision) =>
            this.#probeReplica(group, address, revision),
          )
    }
  }

  async #probeReplica(group: string, address: string, revision: number | undefined): Promise<News> {
    const answer = await askStatus(this.#own.seat.peers, address, this.#probeOf(revision))
    if (typeof answer === 'object' && answer.group === group) return this.#newsOf(answer)
    const isRunning = answer === 'unreachable' || answer === 'foreign'
    return { liveness: isRunning ? 'unreachable' : 'down', address, problem: 'it does not report' }
  }

  /** Undefined unless this broker decides changes. */
  #probeOf(revision = 0): Command | undefined {
    const { broker, clearance, seat } = this.#own
    const { group: keeper, isKeeper, position } = broker.catalogue
    if (!(isKeeper && seat.isLeader && clearance.isCleared)) return undefined
    const address = endpointText(broker.settings.advertised)
    return { code: PROBE.code, ...PROBE.encode({ clusterId: position.clusterId, revision, keeper, address }) }
  }

  #newsOf(status: CatalogueStatus): News {
    const { broker, keeper } = this.#own
    const conflict = broker.catalogue.isKeeper ? keeper.conflictWith(status.position) : undefined
    return newsOf(conflict === undefined ? status : { ...status, applied: 0, problem: conflict })
  }

  async #probeWatcher(name: string): Promise<News> {
    const { broker, cluster } = this.#own
    const address = broker.catalogue.get(WATCHERS, name)?.address ?? ''
    try {
      if (address !== '') await cluster.client.connection(address)
      return { liveness: 'unreachable', address, problem: 'it does not report' }
    } catch (error) {
      return { liveness: failureOf(error), address, problem: messageOf(error) }
    }
  }
}

function newsOf({ address, applied, isCleared, problem }: Omit<Report, 'name' | 'isGroup'>): News {
  return { liveness: isCleared ? 'live' : 'waiting', address, applied, problem }
}

/** Any member that has its clearance could begin to serve. */
function withoutLeader(answers: ReadonlyMap<string, Answer>, problem: string): News {
  const running = statusesIn(answers)
  if (running.some(({ isCleared }) => isCleared)) return { liveness: 'live', address: '', problem }
  if ([...answers.values()].some((answer) => answer === 'unreachable' || answer === 'foreign'))
    return { liveness: 'unreachable', address: '', problem }
  return { liveness: running[0] ? 'waiting' : 'down', address: '', problem: running[0]?.problem ?? '' }
}
