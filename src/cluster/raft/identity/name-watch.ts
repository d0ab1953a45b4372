import { messageOf } from '../../../base/errors.ts'
import type { Host } from '../../../base/host.ts'
import { DUPLICATE_BROKERS_NAMESPACE } from '../../../protocol/body/cluster-info.ts'
import { isInRaftConfig } from '../../../protocol/body/replication-status.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../../protocol/frame/response-code.ts'
import {
  type NameHolder,
  NO_LINEAGE,
  parseHolder,
  RAFT_GROUPS_NAMESPACE,
} from '../../../protocol/model/group-lineage.ts'
import { MASTER_ID } from '../../../protocol/model/master-id.ts'
import type { RemotingClient } from '../../../remoting/remoting-client.ts'
import { GroupRequests } from '../../registration/group-requests.ts'
import { registeredGroup } from '../../registration/registered-members.ts'
import { rejectionOf } from '../../registration/rejection.ts'
import { isPredecessorOf, type NamesrvObservation } from './name-rules.ts'

/** Pauses between two NameServer polls: while this group holds the name, and otherwise. */
const HELD_PAUSE_MS = 2000
const POLL_PAUSE_MS = 1000

/** A group that has held the brokerName this long takes priority over one that claimed it at an empty NameServer. */
const SETTLED_MS = 10_000

interface NameWatchParts {
  readonly host: Pick<Host, 'clock' | 'log'>
  readonly client: Pick<RemotingClient, 'invoke'>
  readonly brokerName: string
  /** The weight of this NameServer's vote if the NameServers disagree. */
  readonly weight: number
  /** `host:port` of this member for the other members. */
  readonly raftAddress: string
  /**
   * How long a group must be missing to count as gone. It exceeds an election, and registration after a NameServer
   * restart.
   */
  readonly absentMs: number
  /** Returns this group's entry. Its id is empty while the store is in no group. */
  readonly own: () => NameHolder
  /** Called after each poll of the NameServer, even a failed one. */
  readonly onLook: () => void
}

/** Reads and writes which Raft group holds a name at one NameServer. Uses only requests that RocketMQ also has. */
export class NameWatch {
  readonly namesrv: string
  /** The last poll's result. Undefined until the NameServer responds, and kept while it is down. */
  observation: NamesrvObservation | undefined
  /** The name holder that the NameServer has stored. */
  stored: NameHolder | undefined
  /** Whether the NameServer responded to the last poll. */
  state: 'unknown' | 'up' | 'down' = 'unknown'
  /** Why the last poll has failed. */
  failure: unknown
  readonly #parts: NameWatchParts
  readonly #requests: GroupRequests
  #polling: Promise<void> | undefined
  #nextPollMs = 0
  #heldSinceMs = Number.POSITIVE_INFINITY
  /** The last time at which the routes may have listed a broker of another Raft group. */
  #otherGroupSeenMs = 0
  #otherLeaderSeenMs = 0
  /** The address under which tools find this member while it is kept out of the routes. */
  #keptOutAddress: string | undefined

  constructor(namesrv: string, parts: NameWatchParts) {
    this.namesrv = namesrv
    this.#parts = parts
    this.#requests = new GroupRequests({ ...parts, log: parts.host.log })
  }

  get isDue(): boolean {
    return !this.#polling && this.#parts.host.clock.monoMs() >= this.#nextPollMs
  }

  /** Polls the NameServer, or joins a poll that is under way. */
  poll(): Promise<void> {
    this.#polling ??= this.#read().then(
      () => this.#onPolled('up'),
      (error) => {
        this.failure = error
        this.#onPolled('down')
      },
    )
    return this.#polling
  }

  /** Stores the name's holder at the NameServer. The next poll shows whether that has worked. */
  async put(holder: NameHolder): Promise<void> {
    const fields = {
      namespace: RAFT_GROUPS_NAMESPACE,
      key: this.#parts.brokerName,
      value: JSON.stringify(holder),
    }
    await this.#sendChange(RequestCode.PUT_KV_CONFIG, fields)
  }

  /** Adds this member to the brokers that are kept out of the routes. */
  async markKeptOut(address: string): Promise<void> {
    this.#heldSinceMs = Number.POSITIVE_INFINITY
    if (this.#keptOutAddress === address) return
    const fields = { namespace: DUPLICATE_BROKERS_NAMESPACE, key: address, value: this.#parts.brokerName }
    if (await this.#sendChange(RequestCode.PUT_KV_CONFIG, fields)) this.#keptOutAddress = address
  }

  async unmarkKeptOut(): Promise<void> {
    const key = this.#keptOutAddress
    this.#keptOutAddress = undefined
    if (key !== undefined)
      await this.#sendChange(RequestCode.DELETE_KV_CONFIG, { namespace: DUPLICATE_BROKERS_NAMESPACE, key })
  }

  async #read(): Promise<void> {
    const { brokerName, host } = this.#parts
    const fields = { namespace: RAFT_GROUPS_NAMESPACE, key: brokerName }
    const { code, extFields, remark } = await this.#requests.invoke(
      this.namesrv,
      RequestCode.GET_KV_CONFIG,
      fields,
    )
    if (code !== ResponseCode.SUCCESS && code !== ResponseCode.QUERY_NOT_FOUND)
      throw rejectionOf(code, remark)
    const [stored, own, nowMs] = [parseHolder(extFields.value), this.#parts.own(), host.clock.monoMs()]
    if (this.state !== 'up' || stored?.id !== this.stored?.id)
      [this.#otherGroupSeenMs, this.#otherLeaderSeenMs] = [nowMs, nowMs]
    this.stored = stored
    // Keep the name if a NameServer has only forgotten it in a restart. A real successor would have named this group.
    const isForgotten =
      nowMs - this.#heldSinceMs >= SETTLED_MS &&
      this.observation?.holder?.id === own.id &&
      !(stored && isPredecessorOf(own, stored))
    if (stored?.id === own.id || isForgotten) {
      this.#heldSinceMs = Math.min(this.#heldSinceMs, nowMs)
      this.observation = {
        holder: own,
        weight: this.#parts.weight,
        isLed: false,
        isDeserted: false,
        isLeaderless: false,
      }
    } else {
      this.#heldSinceMs = Number.POSITIVE_INFINITY
      this.observation = await this.#readRoutes(stored)
    }
  }

  async #readRoutes(stored: NameHolder | undefined): Promise<NamesrvObservation> {
    const { absentMs, brokerName, client, host, own } = this.#parts
    const listed = await registeredGroup(client, this.namesrv, brokerName)
    const [addresses, nowMs] = [Object.values(own().members), host.clock.monoMs()]
    const strangers = new Map([...listed].filter(([, address]) => !addresses.includes(address)))
    const master = strangers.get(MASTER_ID)
    if (strangers.size > 0) this.#otherGroupSeenMs = nowMs
    if (master !== undefined) this.#otherLeaderSeenMs = nowMs
    const led = master === undefined ? undefined : await this.#groupLedAt(master)
    return {
      holder: stored ?? led,
      weight: this.#parts.weight,
      isLed: led !== undefined,
      isDeserted: nowMs - this.#otherGroupSeenMs >= absentMs,
      isLeaderless: nowMs - this.#otherLeaderSeenMs >= absentMs,
    }
  }

  /** Returns the other Raft group whose leader responds at an address, or undefined. */
  async #groupLedAt(address: string): Promise<NameHolder | undefined> {
    const raft = (await this.#requests.statusAt(address))?.raft
    if (!raft || raft.leader !== raft.name) return undefined
    const members = raft.members.filter(isInRaftConfig)
    const isOwn = raft.lineage
      ? raft.lineage.id === this.#parts.own().id
      : raft.members.some(({ raftAddress }) => raftAddress === this.#parts.raftAddress)
    if (isOwn) return undefined
    return {
      ...(raft.lineage ?? NO_LINEAGE),
      members: Object.fromEntries(members.map((each) => [each.name, each.address])),
    }
  }

  #onPolled(state: 'up' | 'down'): void {
    const isHeld = Number.isFinite(this.#heldSinceMs)
    this.state = state
    // List this member again later, because the NameServer may return without its entries.
    if (state === 'down') this.#keptOutAddress = undefined
    this.#polling = undefined
    this.#nextPollMs = this.#parts.host.clock.monoMs() + (isHeld ? HELD_PAUSE_MS : POLL_PAUSE_MS)
    this.#parts.onLook()
  }

  async #sendChange(code: number, fields: Readonly<Record<string, string>>): Promise<boolean> {
    try {
      return (await this.#requests.invoke(this.namesrv, code, fields)).code === ResponseCode.SUCCESS
    } catch (error) {
      this.#parts.host.log.debug(
        { namesrv: this.namesrv, error: messageOf(error) },
        'cannot reach NameServer',
      )
      return false
    }
  }
}
