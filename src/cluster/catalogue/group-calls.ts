import { MqError } from '../../base/errors.ts'
import { endpointOf, isLoopback } from '../../base/written/address.ts'
import type { EntryLog } from '../../protocol/catalogue/entry-log.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import type { CatalogueStatus } from '../../protocol/catalogue/status.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import type { PeerCall } from '../../protocol/peer/peer-call.ts'
import { PeerRefusal } from '../peer-calls.ts'
import { registeredGroup } from '../registration/registered-members.ts'
import {
  ANSWER_MS,
  type Answer,
  askStatus,
  type Command,
  REQUEST_TIMEOUT_MS,
  type SurveyParts,
  statusesIn,
} from './survey.ts'

const NAMESRV_MS = 500

/** A leader that is silent for this long may have been replaced. */
const SILENT_MS = 500

const FAILURES = {
  down: 'is down',
  unreachable: 'does not respond',
  foreign: 'refuses the request (check its release, haSecret and innerClientAuthenticationCredentials)',
}

interface Wish {
  /** Must return a status. Default: the request for the status. */
  readonly command?: Command | undefined
  /** Addresses besides the recorded and the registered ones. */
  readonly more?: readonly string[]
  /** Ends the wait for the other members. */
  readonly isEnough?: (status: CatalogueStatus) => boolean
  readonly withinMs?: number
}

/** Finds and calls the leader of any group, without the keeper. */
export class GroupCalls {
  readonly #parts: SurveyParts
  readonly #copy: () => EntryLog
  /** A leader is valid for one connection: after a restart, another broker can have its port. */
  readonly #leaders = new Map<string, { readonly address: string; readonly connection: unknown }>()
  readonly #searches = new Map<string, Promise<string>>()
  /** Groups whose leader is in doubt, and whose members are being asked. */
  readonly #doubted = new Set<string>()

  constructor(parts: SurveyParts, copy: () => EntryLog) {
    this.#parts = parts
    this.#copy = copy
  }

  /** Like `invoke`. */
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
    return this.#invokeAt(await this.leaderOf(group), group, command, timeoutMs)
  }

  /**
   * Like `invoke`, for a request that only a leader accepts, and whose refusal has no effect. The time includes the
   * search, and the wait ends soon after the group has replaced a leader that hangs.
   */
  invokeAtLeader(group: string, command: Command, timeoutMs: number): Promise<Buffer> {
    const { clock } = this.#parts.host
    const untilMs = clock.monoMs() + timeoutMs
    return new Promise((resolve, reject) => {
      let sentTo: string | undefined
      let isOver = false
      const send = async (): Promise<Buffer> => {
        sentTo = undefined
        const address = await this.leaderOf(group)
        if (isOver) throw new MqError('busy', `${group} has no leader`)
        sentTo = address
        return this.#invokeAt(address, group, command, Math.max(timeoutMs, REQUEST_TIMEOUT_MS))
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

  /** Whether another leader is known. If not, it asks the members for the next call. */
  #isReplaced(group: string, address: string): boolean {
    if ((this.#leaders.get(group)?.address ?? address) !== address) return true
    if (this.#doubted.has(group)) return false
    this.#doubted.add(group)
    const isEnough = (status: CatalogueStatus): boolean => status.address !== address && this.#leads(status)
    void this.statusesOf(group, { isEnough, withinMs: SILENT_MS / 2 }).then((answers) => {
      this.#doubted.delete(group)
      const next = statusesIn(answers).find(isEnough)
      if (next) this.#remember(group, next.address)
    })
    return false
  }

  async #invokeAt(address: string, group: string, command: Command, timeoutMs: number): Promise<Buffer> {
    const { client, trust } = this.#parts
    try {
      const { body, code, remark } = await client.invoke(
        address,
        trust?.signed(command) ?? command,
        timeoutMs,
      )
      if (code === ResponseCode.SUCCESS) return body
      throw new PeerRefusal(code, remark)
    } catch (error) {
      if (this.#leaders.get(group)?.address === address) this.forget(group)
      throw error
    }
  }

  /**
   * A former Raft leader can stay the result, because it passes requests on.
   * @throws MqError busy
   */
  async leaderOf(group: string): Promise<string> {
    const known = this.#leaders.get(group)
    if (known?.connection && known.connection === this.#parts.client.connected(known.address))
      return known.address
    const search =
      this.#searches.get(group) ?? this.#search(group).finally(() => this.#searches.delete(group))
    this.#searches.set(group, search)
    return search
  }

  forget(group: string): void {
    this.#leaders.delete(group)
  }

  /** Asks all members that the copy or a NameServer has. @returns by address */
  async statusesOf(
    group: string,
    { command, isEnough, more = [], withinMs = ANSWER_MS }: Wish = {},
  ): Promise<Map<string, Answer>> {
    const { client, clusterName, namesrvAddrs, scope } = this.#parts
    const answers = new Map<string, Answer>()
    const asked = new Map<string, { readonly way: string | undefined; readonly end: Promise<void> }>()
    const done = new Promise<void>((resolve) => {
      const askNow = async (address: string): Promise<void> => {
        if (typeof answers.get(address) === 'object') return
        answers.set(address, 'unreachable')
        const answer = await askStatus(this.#parts, address, command)
        const isOther =
          typeof answer === 'object' && (answer.group !== group || answer.clusterName !== clusterName)
        answers.set(address, isOther ? 'down' : answer)
        if (!isOther && typeof answer === 'object' && isEnough?.(answer)) resolve()
      }
      // behind a port mapping, a recorded address can refuse until a NameServer has told the direct one
      const ask = (address: string): void => {
        const [way, before] = [client.direct?.waysTo(address)[0], asked.get(address)]
        if (address === '' || (before && before.way === way)) return
        asked.set(address, { way, end: before ? before.end.then(() => askNow(address)) : askNow(address) })
      }
      const members = this.#copy().get(GROUPS, group)?.members ?? []
      for (const address of [...more, ...members.map((member) => member.address)]) ask(address)
      const lookups = namesrvAddrs.map(async (namesrv) => {
        for (const address of (await registeredGroup(client, namesrv, group)).values()) ask(address)
      })
      // the registration logs the errors of NameServers
      void scope
        .sleep(NAMESRV_MS, Promise.allSettled(lookups))
        .then(() => Promise.all(Array.from(asked.values(), ({ end }) => end)))
        .then(() => resolve())
    })
    await scope.sleep(withinMs, done)
    return answers
  }

  /** Whether a broker has another catalogue than the copy. */
  isStranger({ isJoined, position }: CatalogueStatus): boolean {
    const { clusterId } = this.#copy().position
    return isJoined && clusterId !== '' && position.clusterId !== clusterId
  }

  /** Says why none of these members can be called as the leader. */
  explain(answers: ReadonlyMap<string, Answer>): string {
    const textOf = (answer: Answer): string => {
      if (typeof answer === 'string') return FAILURES[answer]
      if (!this.#isTrusted(answer)) return 'is on another machine. Without users, both need the same haSecret'
      if (!this.isStranger(answer)) return 'is not the leader'
      return `has the cluster id ${answer.position.clusterId} instead of ${this.#copy().position.clusterId}`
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

  #leads(status: CatalogueStatus): boolean {
    return status.isLeader && !this.isStranger(status) && this.#isTrusted(status)
  }

  async #search(group: string): Promise<string> {
    const isEnough = (status: CatalogueStatus): boolean => this.#leads(status)
    const answers = await this.statusesOf(group, { isEnough })
    const address = statusesIn(answers).find(isEnough)?.address
    if (address === undefined) throw new MqError('busy', `${group} has no leader: ${this.explain(answers)}`)
    this.#remember(group, address)
    return address
  }

  #remember(group: string, address: string): void {
    this.#leaders.set(group, { address, connection: this.#parts.client.connected(address) })
  }
}
