import { MqError } from '../../base/errors.ts'
import {
  COMMIT,
  HEAD,
  type Head,
  type HeadCall,
  OVERVIEW,
  REACH,
  READ,
  type ReachCall,
  type Reached,
  type ReadCall,
} from '../../protocol/catalogue/calls.ts'
import { CLUSTER, checkLevel } from '../../protocol/catalogue/cluster.ts'
import type { Commit, Committed } from '../../protocol/catalogue/commit.ts'
import type { Page } from '../../protocol/catalogue/entry.ts'
import type { EntryLog } from '../../protocol/catalogue/entry-log.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import type { Overview } from '../../protocol/catalogue/overview.ts'
import type { CatalogueStatus } from '../../protocol/catalogue/status.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { PeerCall } from '../../protocol/peer/peer-call.ts'
import { PeerRefusal } from '../peer-calls.ts'
import { GroupCalls } from './group-calls.ts'
import { type SurveyParts, statusesIn, survey } from './survey.ts'

/** Less than the 3 s of clients, so that they get the reason. */
const QUERY_MS = 2000

/** More than the keeper waits for its disk and for the groups. */
const CHANGE_MS = 6000

/** The response codes after which nothing has happened, with their errors. */
const REFUSALS: Readonly<Record<number, MqError['kind']>> = {
  [ResponseCode.SYSTEM_BUSY]: 'busy',
  [ResponseCode.GO_AWAY]: 'busy',
  [ResponseCode.NOT_LEADER_FOR_QUEUE]: 'notLeader',
  [ResponseCode.INVALID_PARAMETER]: 'refused',
  [ResponseCode.NO_PERMISSION]: 'refused',
}

/** The keeper's leader. After MqError busy, notLeader, refused and invalidParameter, nothing has happened. */
export interface KeeperPort {
  head(call: HeadCall): Promise<Head>
  commit(commit: Commit): Promise<Committed>
  reach(call: ReachCall): Promise<Reached>
}

/** Calls the keeper's leader over the network. It repeats no call. */
export class RemoteKeeper implements KeeperPort {
  readonly groups: GroupCalls
  readonly #parts: SurveyParts
  readonly #copy: () => EntryLog
  #hint: string | undefined

  constructor(parts: SurveyParts, copy: () => EntryLog) {
    this.#parts = parts
    this.#copy = copy
    this.groups = new GroupCalls(parts, copy)
  }

  /** Empty if it is unknown. */
  get name(): string {
    return this.#hint || (this.#copy().get(CLUSTER, '')?.keeper ?? '')
  }

  /** @param group undefined: the keeper that the copy names */
  use(group: string | undefined): void {
    this.#hint = group
  }

  /** Returns a sample of the brokers that have this catalogue, with the newest copy first. */
  async others(): Promise<CatalogueStatus[]> {
    const known = [...this.#copy().all(GROUPS)].flatMap(([, { members }]) =>
      members.map(({ address }) => address),
    )
    return statusesIn((await survey(this.#parts, known.filter(Boolean))).answers)
      .filter((status) => status.isJoined && !this.groups.isStranger(status))
      .sort((one, other) => other.applied - one.applied)
  }

  /**
   * Asks other brokers for the keeper, which can have changed since the copy was made.
   * @param ownGroup never the result, because a new keeper needs the page that names it. Any group can have that
   * @returns as `others`
   */
  async search(ownGroup = ''): Promise<CatalogueStatus[]> {
    const found = await this.others()
    const best = found.find(({ group, isCleared, keeper }) => isCleared && group === keeper) ?? found[0]
    this.use([best?.keeper, best?.group].find((name) => name !== ownGroup))
    return found
  }

  /** @param group any group returns the entries that the caller lacks */
  async read(call: ReadCall, group = this.name): Promise<Page> {
    const page = await this.#call(READ, call, Math.max(call.waitMs + QUERY_MS, CHANGE_MS), group)
    checkLevel(page)
    return page
  }

  head(call: HeadCall): Promise<Head> {
    return this.#call(HEAD, call, QUERY_MS)
  }

  commit(commit: Commit): Promise<Committed> {
    return this.#call(COMMIT, commit, CHANGE_MS)
  }

  reach(call: ReachCall): Promise<Reached> {
    return this.#call(REACH, call, CHANGE_MS)
  }

  overview(): Promise<Overview> {
    return this.#call(OVERVIEW, { isForwarded: true }, QUERY_MS)
  }

  /** @throws MqError busy */
  async leader(group = this.name): Promise<string> {
    if (group === '') throw new MqError('busy', 'no running broker names the keeper')
    return this.groups.leaderOf(group)
  }

  async #call<Call, Result>(
    kind: PeerCall<Call, Result>,
    call: Call,
    timeoutMs: number,
    group = this.name,
  ): Promise<Result> {
    try {
      await this.leader(group)
      return await this.groups.call(group, kind, call, timeoutMs)
    } catch (cause) {
      if (!(cause instanceof PeerRefusal)) throw cause
      throw new MqError(REFUSALS[cause.code] ?? 'timeout', `${group} responds: ${cause.reason}`, { cause })
    }
  }
}
