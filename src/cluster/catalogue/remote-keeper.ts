import { MqError } from '../../base/errors.ts'
import {
  AWAIT_CATALOGUE,
  type AwaitCall,
  type AwaitResult,
  type CatalogueHead,
  COMMIT_CATALOGUE,
  GET_CATALOGUE_HEAD,
  GET_CATALOGUE_OVERVIEW,
  type HeadCall,
  READ_CATALOGUE,
  type ReadCall,
} from '../../protocol/catalogue/calls.ts'
import { CLUSTER, checkLevel } from '../../protocol/catalogue/cluster.ts'
import type { Commit, CommitResult } from '../../protocol/catalogue/commit.ts'
import type { CataloguePage } from '../../protocol/catalogue/entry.ts'
import type { EntryLog } from '../../protocol/catalogue/entry-log.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import type { CatalogueOverview } from '../../protocol/catalogue/overview.ts'
import type { CatalogueStatus } from '../../protocol/catalogue/status.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { PeerCall } from '../../protocol/peer/peer-call.ts'
import { PeerRefusal } from '../peer-calls.ts'
import { GroupCalls } from './group-calls.ts'
import { type SurveyParts, statusesIn, survey } from './survey.ts'

/** Timeout for queries. It is below the clients' 3 s, so that they get the reason for a failure. */
const QUERY_MS = 2000

/** Timeout for changes. It exceeds the catalogue keeper's own wait for its disk and for the groups. */
const CHANGE_MS = 6000

/** Maps the response codes that mean "nothing was changed" to error kinds. */
const REFUSALS: Readonly<Record<number, MqError['kind']>> = {
  [ResponseCode.SYSTEM_BUSY]: 'busy',
  [ResponseCode.GO_AWAY]: 'busy',
  [ResponseCode.NOT_LEADER_FOR_QUEUE]: 'notLeader',
  [ResponseCode.INVALID_PARAMETER]: 'refused',
  [ResponseCode.NO_PERMISSION]: 'refused',
}

/**
 * Calls to the catalogue keeper's leader. After MqError busy, notLeader, refused or invalidParameter, nothing was
 * changed.
 */
export interface KeeperPort {
  head(call: HeadCall): Promise<CatalogueHead>
  commit(commit: Commit): Promise<CommitResult>
  reach(call: AwaitCall): Promise<AwaitResult>
}

/** Calls the catalogue keeper's leader over the network, without retries. */
export class RemoteKeeper implements KeeperPort {
  readonly groups: GroupCalls
  readonly #parts: SurveyParts
  readonly #catalogueCopy: () => EntryLog
  #keeperOverride: string | undefined

  constructor(parts: SurveyParts, copy: () => EntryLog) {
    this.#parts = parts
    this.#catalogueCopy = copy
    this.groups = new GroupCalls(parts, copy)
  }

  /** Name of the group that keeps the catalogue. Empty if unknown. */
  get name(): string {
    return this.#keeperOverride || (this.#catalogueCopy().get(CLUSTER, '')?.keeper ?? '')
  }

  /** Sets the group to call as the keeper. @param group undefined for the one that the local copy names */
  useKeeperGroup(group: string | undefined): void {
    this.#keeperOverride = group
  }

  /** Returns a sample of the brokers that have this catalogue, with the newest copy first. */
  async sampleBrokers(): Promise<CatalogueStatus[]> {
    const known = [...this.#catalogueCopy().all(GROUPS)].flatMap(([, { members }]) =>
      members.map(({ address }) => address),
    )
    return statusesIn((await survey(this.#parts, known.filter(Boolean))).answers)
      .filter((status) => status.isJoined && !this.groups.hasOtherCatalogue(status))
      .sort((one, other) => other.applied - one.applied)
  }

  /**
   * Asks other brokers for the catalogue keeper, which may have changed since the local copy was made.
   * @param ownGroup is never chosen: a new keeper first needs the page that names it, which any group can serve
   * @returns as `sampleBrokers`
   */
  async search(ownGroup = ''): Promise<CatalogueStatus[]> {
    const found = await this.sampleBrokers()
    const best = found.find(({ group, isCleared, keeper }) => isCleared && group === keeper) ?? found[0]
    this.useKeeperGroup([best?.keeper, best?.group].find((name) => name !== ownGroup))
    return found
  }

  /** Reads a page of catalogue entries. @param group any group can return the entries that the caller lacks */
  async read(call: ReadCall, group = this.name): Promise<CataloguePage> {
    const page = await this.#call(READ_CATALOGUE, call, Math.max(call.waitMs + QUERY_MS, CHANGE_MS), group)
    checkLevel(page)
    return page
  }

  head(call: HeadCall): Promise<CatalogueHead> {
    return this.#call(GET_CATALOGUE_HEAD, call, QUERY_MS)
  }

  commit(commit: Commit): Promise<CommitResult> {
    return this.#call(COMMIT_CATALOGUE, commit, CHANGE_MS)
  }

  reach(call: AwaitCall): Promise<AwaitResult> {
    return this.#call(AWAIT_CATALOGUE, call, CHANGE_MS)
  }

  overview(): Promise<CatalogueOverview> {
    return this.#call(GET_CATALOGUE_OVERVIEW, { isForwarded: true }, QUERY_MS)
  }

  /** Returns the address of a group's leader. Default: the keeper's. @throws MqError busy */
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
