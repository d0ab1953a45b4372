import { MqError } from '../../base/errors.ts'
import { endpointOf, isLoopback } from '../../base/written/address.ts'
import type { EntryLog } from '../../protocol/catalogue/entry-log.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { CANNOT_REACH_TEXT, type CatalogueStatus } from '../../protocol/catalogue/status.ts'
import { LEADER_LOST } from '../../protocol/frame/leader-lost.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { PeerCall } from '../../protocol/peer/peer-call.ts'
import { PeerRefusal } from '../peer-calls.ts'
import { registeredGroup } from '../registration/registered-members.ts'
import {
  ANSWER_MS,
  askStatus,
  type BrokerStatus,
  type Command,
  REQUEST_TIMEOUT_MS,
  type StatusResponse,
  type SurveyParts,
  scaledWaitMs,
  sendTo,
  statusesIn,
} from './survey.ts'

const NAMESRV_MS = 500

/** A leader that is silent for this long may have been replaced. */
const SILENT_MS = 500

/** Interval at which a leader is tried directly while a follower relays the calls. */
const DIRECT_RETRY_MS = 2000

const FAILURE_TEXTS = {
  down: 'is down',
  unreachable: 'does not respond',
  foreign: 'refuses the request (check its release, haSecret and innerClientAuthenticationCredentials)',
}

interface StatusQueryOptions {
  /** The request to send, which must return a status. Default: the plain status request. */
  readonly command?: Command | undefined
  /** More addresses to ask, besides those in the catalogue and at the NameServers. */
  readonly more?: readonly string[]
  /** Returns true for a status after which the other members need not be awaited. */
  readonly isEnough?: (status: BrokerStatus) => boolean
  readonly withinMs?: number
}

/** How calls reach the leader of a group. */
interface LeaderRoute {
  readonly leader: string
  /** Where calls are sent: to the leader, or to a follower that relays them. */
  readonly address: string
  /** The connection for which the route is valid. After a restart, another broker can have the same port. */
  readonly connection: unknown
}

/** Finds and calls any broker group's leader, without the catalogue keeper. Timeouts are for the default `Timing`. */
export class GroupCalls {
  readonly #parts: SurveyParts
  readonly #catalogueCopy: () => EntryLog
  readonly #routes = new Map<string, LeaderRoute>()
  readonly #searches = new Map<string, Promise<LeaderRoute>>()
  /** Groups whose leader is silent, and whose members are being asked for a new one. */
  readonly #groupsBeingChecked = new Set<string>()
  /** Groups whose calls are relayed through a follower. */
  readonly #relayedGroups = new Set<string>()

  constructor(parts: SurveyParts, copy: () => EntryLog) {
    this.#parts = parts
    this.#catalogueCopy = copy
  }

  /** Describes the leaders that this broker reaches only through one of their followers. */
  get linkProblem(): string | undefined {
    const links = [...this.#relayedGroups].flatMap((group) => {
      const via = this.relayAddressOf(group)
      return via
        ? `${this.#routes.get(group)?.leader}, the leader of ${group}, so its calls go through ${via}`
        : []
    })
    return links.length > 0 ? `${CANNOT_REACH_TEXT} ${links.join('; ')}` : undefined
  }

  /** Like `invoke`, but encodes the call and decodes the result. */
  async call<Call, Result>(
    group: string,
    kind: PeerCall<Call, Result>,
    call: Call,
    timeoutMs: number,
  ): Promise<Result> {
    return kind.decodeResult(await this.invoke(group, { code: kind.code, ...kind.encode(call) }, timeoutMs))
  }

  /**
   * Sends a request once, and returns the body of its response.
   * @throws MqError busy if nothing was sent; PeerRefusal. After another error, the outcome is unknown
   */
  async invoke(group: string, command: Command, timeoutMs: number): Promise<Buffer> {
    return this.#invokeAt(await this.#routeTo(group), group, command, timeoutMs)
  }

  /**
   * Like `invoke`, for a leader-only request whose refusal has no effect. The timeout includes the leader search, and
   * the wait ends soon after the group has replaced a hanging leader.
   */
  invokeAtLeader(group: string, command: Command, timeoutMs: number): Promise<Buffer> {
    const { clock } = this.#parts.host
    const untilMs = clock.monoMs() + scaledWaitMs(this.#parts, timeoutMs)
    return new Promise((resolve, reject) => {
      let sentTo: LeaderRoute | undefined
      let isOver = false
      const send = async (): Promise<Buffer> => {
        sentTo = undefined
        const route = await this.#routeTo(group)
        if (isOver) throw new MqError('busy', `${group} has no leader`)
        sentTo = route
        return this.#invokeAt(route, group, command, Math.max(timeoutMs, REQUEST_TIMEOUT_MS))
      }
      const check = (): void => {
        const leftMs = untilMs - clock.monoMs()
        isOver = leftMs <= 0 || (sentTo !== undefined && this.#isReplaced(group, sentTo))
        if (!isOver) timer = clock.after(Math.min(SILENT_MS, leftMs), check)
        else reject(new MqError(sentTo ? 'timeout' : 'busy', `the leader of ${group} does not respond`))
      }
      let timer = clock.after(Math.min(SILENT_MS, timeoutMs), check)
      send()
        .catch((error) => (error instanceof PeerRefusal ? send() : Promise.reject(error)))
        .finally(() => timer.cancel())
        .then(resolve, reject)
    })
  }

  /** Whether a different route to the group is known. If not, asks the members in the background for the next check. */
  #isReplaced(group: string, { address, leader }: LeaderRoute): boolean {
    if ((this.#routes.get(group)?.address ?? address) !== address) return true
    if (this.#groupsBeingChecked.has(group)) return false
    this.#groupsBeingChecked.add(group)
    const isEnough = (status: BrokerStatus): boolean =>
      status.address !== leader && this.#isTrustedLeader(status)
    void this.statusesOf(group, { isEnough, withinMs: scaledWaitMs(this.#parts, SILENT_MS / 2) }).then(
      (answers) => {
        this.#groupsBeingChecked.delete(group)
        const next = statusesIn(answers).find(isEnough)
        if (next) this.#cacheRoute(group, next)
      },
    )
    return false
  }

  async #invokeAt(
    { address, leader }: LeaderRoute,
    group: string,
    command: Command,
    timeoutMs: number,
  ): Promise<Buffer> {
    try {
      const isForLeader = address !== leader
      const { body, code, remark } = await sendTo(this.#parts, address, command, { isForLeader, timeoutMs })
      if (code === ResponseCode.SUCCESS) return body
      // Report an unknown outcome, because the leader may have handled the relayed request.
      if (remark === LEADER_LOST) throw new MqError('connectionLost', `${address} responds: ${remark}`)
      throw new PeerRefusal(code, remark)
    } catch (error) {
      if (this.#routes.get(group)?.address === address) this.forget(group)
      throw error
    }
  }

  /**
   * Returns a group's leader address. It may be a former Raft leader, which forwards requests.
   * @throws MqError busy
   */
  async leaderOf(group: string): Promise<string> {
    return (await this.#routeTo(group)).leader
  }

  /** The follower that relays the calls to a group. Undefined if they go directly. */
  relayAddressOf(group: string): string | undefined {
    const route = this.#routes.get(group)
    return route?.address === route?.leader ? undefined : route?.address
  }

  forget(group: string): void {
    this.#routes.delete(group)
  }

  /**
   * Asks all group members listed by the catalogue or a NameServer for their status. A leader that is silent for half
   * of the time is also asked through its followers.
   * @returns the responses by address
   */
  async statusesOf(
    group: string,
    {
      command,
      isEnough,
      more = [],
      withinMs = scaledWaitMs(this.#parts, ANSWER_MS),
    }: StatusQueryOptions = {},
  ): Promise<Map<string, StatusResponse>> {
    const { client, namesrvAddrs, scope } = this.#parts
    const answers = new Map<string, StatusResponse>()
    const asked = new Map<string, { readonly way: string | undefined; readonly end: Promise<void> }>()
    const lacks = (address: string): boolean => typeof answers.get(address) !== 'object'
    let isOver = false
    const done = new Promise<void>((resolve) => {
      const take = (address: string, answer: StatusResponse): void => {
        if (!lacks(address) && typeof answer !== 'object') return
        answers.set(address, answer)
        if (typeof answer === 'object' && isEnough?.(answer)) resolve()
      }
      const askThrough = async ({ address: via, leader }: BrokerStatus): Promise<void> => {
        // Ask that leader directly too, because the NameServers that this broker reaches may not list it.
        ask(leader)
        await scope.sleep(withinMs / 2, asked.get(leader)?.end)
        if (isOver || !lacks(leader)) return
        const answer = await this.#statusAt(via, group, command, true)
        if (
          typeof answer === 'object' &&
          answer.address === leader &&
          this.#isTrustedLeader(answer) &&
          lacks(leader)
        )
          take(leader, { ...answer, via })
      }
      const askNow = async (address: string): Promise<void> => {
        if (!lacks(address)) return
        answers.set(address, 'unreachable')
        const answer = await this.#statusAt(address, group, command)
        take(address, answer)
        if (!isOver && typeof answer === 'object' && this.#isTrustedFollower(answer)) await askThrough(answer)
      }
      // Ask again at a new address: a port-mapped one can refuse until a NameServer supplies the broker's internal
      // address.
      const ask = (address: string): void => {
        const [way, before] = [client.direct?.addressesToTry(address)[0], asked.get(address)]
        if (address === '' || (before && before.way === way)) return
        asked.set(address, { way, end: before ? before.end.then(() => askNow(address)) : askNow(address) })
      }
      const members = this.#catalogueCopy().get(GROUPS, group)?.members ?? []
      for (const address of [...more, ...members.map((member) => member.address)]) ask(address)
      const lookups = namesrvAddrs.map(async (namesrv) => {
        for (const address of (await registeredGroup(client, namesrv, group)).values()) ask(address)
      })
      // Ignore NameServer errors here, because the broker registration logs them.
      void scope
        .sleep(scaledWaitMs(this.#parts, NAMESRV_MS), Promise.allSettled(lookups))
        .then(() => Promise.all(Array.from(asked.values(), ({ end }) => end)))
        .then(() => resolve())
    })
    await scope.sleep(withinMs, done)
    isOver = true
    return answers
  }

  async #statusAt(
    address: string,
    group: string,
    command?: Command,
    isForLeader = false,
  ): Promise<StatusResponse> {
    const answer = await askStatus(this.#parts, address, command, isForLeader)
    const isOther =
      typeof answer === 'object' && (answer.group !== group || answer.clusterName !== this.#parts.clusterName)
    return isOther ? 'down' : answer
  }

  /** Whether a broker belongs to a different catalogue than the local copy. */
  hasOtherCatalogue({ isJoined, position }: CatalogueStatus): boolean {
    const { clusterId } = this.#catalogueCopy().position
    return isJoined && clusterId !== '' && position.clusterId !== clusterId
  }

  /** Explains why none of these members can be called as the leader. */
  explain(answers: ReadonlyMap<string, StatusResponse>): string {
    const textOf = (answer: StatusResponse): string => {
      if (typeof answer === 'string') return FAILURE_TEXTS[answer]
      if (!this.#isTrusted(answer)) return 'is on another machine. Without users, both need the same haSecret'
      if (!this.hasOtherCatalogue(answer)) return 'is not the leader'
      return `has the cluster id ${answer.position.clusterId} instead of ${this.#catalogueCopy().position.clusterId}`
    }
    return (
      [...answers].map(([address, answer]) => `${address} ${textOf(answer)}`).join(', ') ||
      'no NameServer lists it'
    )
  }

  #isTrusted(status: CatalogueStatus): boolean {
    const { client, trust } = this.#parts
    if (!trust || trust.isProven(status)) return true
    const connection = client.connected(status.address)
    return connection?.isLocal === true || isLoopback((connection?.remote ?? endpointOf(status.address)).host)
  }

  #isTrustedLeader(status: CatalogueStatus): boolean {
    return status.isLeader && !this.hasOtherCatalogue(status) && this.#isTrusted(status)
  }

  /** Whether a follower may relay calls. It sees their content, so it must authenticate just as a leader does. */
  #isTrustedFollower(status: CatalogueStatus): boolean {
    return (
      !status.isLeader && status.leader !== '' && !this.hasOtherCatalogue(status) && this.#isTrusted(status)
    )
  }

  #routeTo(group: string): LeaderRoute | Promise<LeaderRoute> {
    const known = this.#routes.get(group)
    if (known?.connection && known.connection === this.#parts.client.connected(known.address)) return known
    const search =
      this.#searches.get(group) ?? this.#search(group).finally(() => this.#searches.delete(group))
    this.#searches.set(group, search)
    return search
  }

  async #search(group: string): Promise<LeaderRoute> {
    const isEnough = (status: CatalogueStatus): boolean => this.#isTrustedLeader(status)
    const answers = await this.statusesOf(group, { isEnough })
    const leader = statusesIn(answers).find(isEnough)
    if (leader) return this.#cacheRoute(group, leader)
    throw new MqError('busy', `${group} has no leader: ${this.explain(answers)}`)
  }

  #cacheRoute(group: string, { address: leader, via: address = leader }: BrokerStatus): LeaderRoute {
    const route = { leader, address, connection: this.#parts.client.connected(address) }
    this.#routes.set(group, route)
    if (address !== leader && !this.#relayedGroups.has(group)) void this.#watchRelay(group, route)
    return route
  }

  /** Repeats the leader search until calls to the group go directly again, or the group has no leader. */
  async #watchRelay(group: string, { address: via, leader }: LeaderRoute): Promise<void> {
    const { host, scope } = this.#parts
    host.log.warn(
      { group, leader, via },
      'cannot reach the leader of another group; calling it through a follower',
    )
    this.#relayedGroups.add(group)
    do {
      await scope.sleep(DIRECT_RETRY_MS)
      // Ignore a failed search: the next call reports the error.
      if (!scope.isClosed) await this.#search(group).catch(() => this.forget(group))
    } while (!scope.isClosed && this.relayAddressOf(group))
    this.#relayedGroups.delete(group)
  }
}
