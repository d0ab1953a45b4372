import { messageOf } from '../../../base/errors.ts'
import type { Host } from '../../../base/host.ts'
import { KEPT_OUT_NAMESPACE } from '../../../protocol/body/cluster-info.ts'
import { isInRoster } from '../../../protocol/body/replication-status.ts'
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
import { isEarlier, type Sighting } from './name-rules.ts'

/** Pause between two looks: while this group has the name, and otherwise. */
const HELD_PAUSE_MS = 2000
const PAUSE_MS = 1000

/** A group that has had the name for this long was there before one that has found the NameServer empty. */
const SETTLED_MS = 10_000

interface Parts {
  readonly host: Pick<Host, 'clock' | 'log'>
  readonly client: Pick<RemotingClient, 'invoke'>
  readonly brokerName: string
  /** See `Sighting`. */
  readonly weight: number
  /** `host:port` of this member for the other members. */
  readonly raftAddress: string
  /** Longer than an election, and than brokers need to register after a NameServer restart. */
  readonly absentMs: number
  /** Returns this group. Its id is empty while the store is in none. */
  readonly own: () => NameHolder
  /** Called after each look, also a failed one. */
  readonly onLook: () => void
}

/** Reads and writes the holder of a name at one NameServer. It uses only requests that RocketMQ's have too. */
export class NameWatch {
  readonly namesrv: string
  /** Undefined until the NameServer has responded. It stays while the NameServer is down. */
  sighting: Sighting | undefined
  /** The NameServer's entry. */
  stored: NameHolder | undefined
  /** The result of the last look. */
  state: 'unknown' | 'up' | 'down' = 'unknown'
  /** Why the last look has failed. */
  failure: unknown
  readonly #parts: Parts
  readonly #requests: GroupRequests
  #looking: Promise<void> | undefined
  #dueMs = 0
  #heldSinceMs = Number.POSITIVE_INFINITY
  /** When the routes may last have had another group's broker, and its leader. */
  #strangerMs = 0
  #leaderMs = 0
  /** The address under which tools find this member although it is not registered. */
  #listed: string | undefined

  constructor(namesrv: string, parts: Parts) {
    this.namesrv = namesrv
    this.#parts = parts
    this.#requests = new GroupRequests({ ...parts, log: parts.host.log })
  }

  get isDue(): boolean {
    return !this.#looking && this.#parts.host.clock.monoMs() >= this.#dueMs
  }

  /** Joins a look that is under way. */
  look(): Promise<void> {
    this.#looking ??= this.#read().then(
      () => this.#looked('up'),
      (error) => {
        this.failure = error
        this.#looked('down')
      },
    )
    return this.#looking
  }

  /** The next look shows whether that has worked. */
  async put(holder: NameHolder): Promise<void> {
    const fields = {
      namespace: RAFT_GROUPS_NAMESPACE,
      key: this.#parts.brokerName,
      value: JSON.stringify(holder),
    }
    await this.#change(RequestCode.PUT_KV_CONFIG, fields)
  }

  /** Adds this member to the brokers that are kept out of the routes. */
  async list(address: string): Promise<void> {
    this.#heldSinceMs = Number.POSITIVE_INFINITY
    if (this.#listed === address) return
    const fields = { namespace: KEPT_OUT_NAMESPACE, key: address, value: this.#parts.brokerName }
    if (await this.#change(RequestCode.PUT_KV_CONFIG, fields)) this.#listed = address
  }

  async unlist(): Promise<void> {
    const key = this.#listed
    this.#listed = undefined
    if (key !== undefined)
      await this.#change(RequestCode.DELETE_KV_CONFIG, { namespace: KEPT_OUT_NAMESPACE, key })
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
      [this.#strangerMs, this.#leaderMs] = [nowMs, nowMs]
    this.stored = stored
    // a NameServer without a disk has restarted: a successor would have known this group
    const isForgotten =
      nowMs - this.#heldSinceMs >= SETTLED_MS &&
      this.sighting?.holder?.id === own.id &&
      !(stored && isEarlier(own, stored))
    if (stored?.id === own.id || isForgotten) {
      this.#heldSinceMs = Math.min(this.#heldSinceMs, nowMs)
      this.sighting = {
        holder: own,
        weight: this.#parts.weight,
        isLed: false,
        isDeserted: false,
        isLeaderless: false,
      }
    } else {
      this.#heldSinceMs = Number.POSITIVE_INFINITY
      this.sighting = await this.#readRoutes(stored)
    }
  }

  async #readRoutes(stored: NameHolder | undefined): Promise<Sighting> {
    const { absentMs, brokerName, client, host, own } = this.#parts
    const listed = await registeredGroup(client, this.namesrv, brokerName)
    const [addresses, nowMs] = [Object.values(own().members), host.clock.monoMs()]
    const strangers = new Map([...listed].filter(([, address]) => !addresses.includes(address)))
    const master = strangers.get(MASTER_ID)
    if (strangers.size > 0) this.#strangerMs = nowMs
    if (master !== undefined) this.#leaderMs = nowMs
    const led = master === undefined ? undefined : await this.#groupLedAt(master)
    return {
      holder: stored ?? led,
      weight: this.#parts.weight,
      isLed: led !== undefined,
      isDeserted: nowMs - this.#strangerMs >= absentMs,
      isLeaderless: nowMs - this.#leaderMs >= absentMs,
    }
  }

  /** @returns undefined unless the leader of another group responds */
  async #groupLedAt(address: string): Promise<NameHolder | undefined> {
    const raft = (await this.#requests.statusAt(address))?.raft
    if (!raft || raft.leader !== raft.name) return undefined
    const members = raft.members.filter(isInRoster)
    const isOwn = raft.lineage
      ? raft.lineage.id === this.#parts.own().id
      : raft.members.some(({ raftAddress }) => raftAddress === this.#parts.raftAddress)
    if (isOwn) return undefined
    return {
      ...(raft.lineage ?? NO_LINEAGE),
      members: Object.fromEntries(members.map((each) => [each.name, each.address])),
    }
  }

  #looked(state: 'up' | 'down'): void {
    const isHeld = Number.isFinite(this.#heldSinceMs)
    this.state = state
    // it may return without its entries
    if (state === 'down') this.#listed = undefined
    this.#looking = undefined
    this.#dueMs = this.#parts.host.clock.monoMs() + (isHeld ? HELD_PAUSE_MS : PAUSE_MS)
    this.#parts.onLook()
  }

  async #change(code: number, fields: Readonly<Record<string, string>>): Promise<boolean> {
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
