import { MqError, messageOf } from '../../base/errors.ts'
import type { Broker } from '../../broker/broker.ts'
import {
  DUPLICATE_BROKERS_NAMESPACE,
  decodeBrokerMemberGroup,
  encodeBrokerMemberGroup,
} from '../../protocol/body/cluster-info.ts'
import { parseJavaProperties } from '../../protocol/bytes/java-properties.ts'
import type { RemotingCommand } from '../../protocol/frame/remoting-command.ts'
import type { HandlersByCode, Request } from '../../protocol/frame/request.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { MASTER_ID } from '../../protocol/model/master-id.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'
import { StoredGroupName } from './group-name.ts'
import { GroupRequests } from './group-requests.ts'
import { NameConflictFile } from './name-conflict-file.ts'
import { registeredGroup } from './registered-members.ts'

const REQUEST_TIMEOUT_MS = 3000

/** A broker of the same name that does not respond within this time is considered stopped. */
const SILENT_MS_MAX = 2000

/**
 * A name conflict ends after this long without a request from the rejected broker, which repeats it every second
 * (RocketMQ: every 30 seconds) until it is stopped or renamed.
 */
const CONFLICT_MS_MAX = 90_000

/** Field of GET_BROKER_MEMBER_GROUP from a rejected broker that is stopping. */
const IS_STOPPING = 'isStopping'

/** Matches `host:port`. Addresses from unauthenticated requests are checked with it before they are logged. */
const ADDRESS_PATTERN = /^[\w.:[\]-]{1,255}:\d{1,5}$/

/**
 * Prevents two brokers from using the same name. RocketMQ's NameServers give the name to the broker
 * that registered last, so that clients alternate between the messages of both. Therefore a broker
 * first looks up which broker has its name, and checks that this one is running. If so, it does not
 * register, and both brokers report the conflict.
 *
 * It remains unregistered as long as it runs, even if the other broker stops: that may be a
 * restart. Since a store has only one owner, this broker has other messages and offsets. It can
 * register when the other broker has become a slave, as after a change of the master. TernMQ's
 * NameServers do the same check for brokers that do not.
 */
export class NameClaim {
  readonly #broker: Broker
  readonly #client: Pick<RemotingClient, 'invoke'>
  /** `host:port` as registered with NameServers. */
  readonly #ownAddress: string
  /** Brokers that already had the name when this one tried to register, by NameServer. */
  readonly #holdersByNamesrv = new Map<string, string>()
  /** NameServers where this broker is registered. */
  readonly #registeredAt = new Set<string>()
  /** NameServers whose routes listed this broker at the last check. */
  readonly #listedAt = new Set<string>()
  /** The last other broker that tried to register under this broker's name. */
  #requester: { readonly address: string; readonly seenMs: number } | undefined
  #isChecking = false
  /** The last broker that had this brokerName, and now runs in another role. */
  formerHolder: string | undefined
  /** Called when another broker has the name at all NameServers that respond. */
  onLost: (holder: string) => void = () => undefined
  /** Called when another broker claims the name, or has it at some NameServers. */
  onContested: (address: string) => void = () => undefined
  readonly storedName: StoredGroupName
  readonly #conflictFile: NameConflictFile
  readonly #requests: GroupRequests

  constructor(broker: Broker, client: Pick<RemotingClient, 'invoke'>) {
    this.#broker = broker
    this.#client = client
    this.storedName = new StoredGroupName(broker)
    this.#conflictFile = new NameConflictFile(broker)
    const { brokerName } = broker.settings
    this.#requests = new GroupRequests({ client, log: broker.host.log, brokerName })
    const { host, port } = broker.settings.advertised
    this.#ownAddress = `${host.includes(':') ? `[${host}]` : host}:${port}`
  }

  get ownAddress(): string {
    return this.#ownAddress
  }

  /**
   * Whether this broker is a master by its settings, but accepts no messages because another one is
   * the master. It must not be registered: clients and the other broker need the name.
   */
  get isStandby(): boolean {
    const { brokerId, isSlave } = this.#broker.role
    return isSlave && brokerId === MASTER_ID && !this.#broker.replication?.isHeld
  }

  isRegisteredAt(namesrv: string): boolean {
    return this.#registeredAt.has(namesrv)
  }

  /** Called when the broker no longer registers with a NameServer. */
  forget(namesrv: string): void {
    for (const table of [this.#holdersByNamesrv, this.#listedAt, this.#registeredAt]) table.delete(namesrv)
  }

  /** Whether a NameServer's routes listed this broker at the last check. */
  isListedAt(namesrv: string): boolean {
    return this.#listedAt.has(namesrv)
  }

  /** Address of another broker with this name. Undefined if there is none. */
  get conflict(): string | undefined {
    const [holder] = this.#holdersByNamesrv.values()
    if (holder !== undefined) return holder
    const isRecent =
      this.#requester && this.#broker.host.clock.monoMs() - this.#requester.seenMs < CONFLICT_MS_MAX
    return isRecent ? this.#requester?.address : undefined
  }

  /** The broker that holds this brokerName, or may register before this one. Undefined if this one may register. */
  get waitsFor(): string | undefined {
    if (this.#registeredAt.size > 0) return undefined
    const [holder] = this.#holdersByNamesrv.values()
    return holder ?? this.#conflictFile.yieldsTo
  }

  /**
   * Why clients cannot find this broker. Undefined if it is registered with at least one
   * NameServer, or could not reach any.
   */
  get registrationProblem(): string | undefined {
    if (this.#registeredAt.size > 0) return undefined
    const [refusal] = this.#holdersByNamesrv
    if (refusal !== undefined) return this.#nameTakenText(...refusal)
    const first = this.#conflictFile.yieldsTo
    return first === undefined ? undefined : this.#waitForHolderText(first)
  }

  /**
   * Whether this broker may register: no other running broker has its name at the NameServer, or
   * had it when this one started.
   * @throws MqError if the NameServer does not respond
   */
  async isFree(namesrv: string): Promise<boolean> {
    const { brokerId } = this.#broker.role
    const listed = await this.memberAt(namesrv, brokerId)
    if (listed === this.#ownAddress) this.#listedAt.add(namesrv)
    else this.#listedAt.delete(namesrv)
    const holder = listed ?? this.#holdersByNamesrv.get(namesrv)
    // A Raft member skips this check, because its group decides who has the name.
    if (holder === this.#ownAddress || this.#broker.settings.isRaftMember) return true
    // Contact the holder even if the result is known, so that the holder also reports the conflict.
    if (holder !== undefined && (await this.#isServing(holder))) this.nameTaken(namesrv, holder)
    else await this.#checkFormerHolder(namesrv)
    return !this.isNameTaken(namesrv)
  }

  /** Informs the current master and tools that this broker is in standby. */
  async standBy(namesrv: string): Promise<void> {
    const master = this.#broker.replication?.status().masterAddress
    if (!master) return
    this.nameTaken(namesrv, master)
    await this.#isServing(master)
  }

  /** Stops waiting for a broker that had the name, if it does not need the name any more. */
  async #checkFormerHolder(namesrv: string): Promise<void> {
    if (!this.isNameTaken(namesrv)) return
    const former = this.#holdersByNamesrv.get(namesrv) ?? this.#conflictFile.yieldsTo
    if (former === undefined || !(await this.#hasOtherRole(former))) return
    this.#holdersByNamesrv.delete(namesrv)
    this.#conflictFile.endWait()
    this.formerHolder = former
  }

  /** Whether a broker of this name runs at the address, but with a different role or id than this one. */
  async #hasOtherRole(address: string): Promise<boolean> {
    const { brokerId } = this.#broker.role
    if (brokerId === MASTER_ID) return (await this.#requests.roleAt(address)) === 'slave'
    const status = await this.#requests.statusAt(address)
    return status !== undefined && status.self.brokerId !== brokerId
  }

  /** Called when another broker has the name at this NameServer. */
  nameTaken(namesrv: string, holder: string): void {
    this.#registeredAt.delete(namesrv)
    if (this.#holdersByNamesrv.get(namesrv) === holder) return
    this.#holdersByNamesrv.set(namesrv, holder)
    // A broker in standby has already logged the reason at its start.
    if (!this.isStandby)
      this.#broker.host.log.error({ namesrv, heldBy: holder }, this.#nameTakenText(namesrv, holder))
    this.#conflictFile.put(holder)
    // List this broker as rejected, so that tools find it even if the other broker does not know about it.
    void this.#updateRejectedList(namesrv, RequestCode.PUT_KV_CONFIG, {
      value: this.#broker.settings.brokerName,
    })
    if (this.#registeredAt.size === 0) this.onLost(holder)
    else this.onContested(holder)
  }

  /** Called when the broker that has taken the name of this one is gone: this one registers again. */
  regain(from: string): void {
    for (const [namesrv, holder] of this.#holdersByNamesrv)
      if (holder === from) this.#holdersByNamesrv.delete(namesrv)
    this.#conflictFile.endWait()
    this.formerHolder = from
  }

  /** Whether another broker has the name at this NameServer, or must be able to register first. */
  isNameTaken(namesrv: string): boolean {
    return (
      this.isStandby ||
      this.#holdersByNamesrv.has(namesrv) ||
      (!this.#registeredAt.has(namesrv) && this.#conflictFile.yieldsTo !== undefined)
    )
  }

  /** Called when this broker has registered with the NameServer. */
  registered(namesrv: string): void {
    const isNew = !this.#registeredAt.has(namesrv)
    this.#registeredAt.add(namesrv)
    this.#holdersByNamesrv.delete(namesrv)
    if (this.#holdersByNamesrv.size === 0) this.#conflictFile.put(undefined)
    // Log the registration, because the earlier name conflict error did not mention this NameServer.
    else if (isNew) this.#broker.host.log.info({ namesrv }, this.#registeredText())
  }

  /**
   * Called when the broker is stopping. Removes it from the lists of rejected brokers, and ends the
   * conflict at the brokers that have its name.
   */
  async leave(): Promise<void> {
    this.#registeredAt.clear()
    const namesrvs = [...this.#holdersByNamesrv.keys()]
    const holders = [...new Set(this.#holdersByNamesrv.values())]
    await Promise.all([
      ...namesrvs.map((namesrv) => this.#updateRejectedList(namesrv, RequestCode.DELETE_KV_CONFIG, {})),
      ...holders.map((holder) => this.#endConflictAt(holder)),
    ])
    await this.#conflictFile.settled()
  }

  /**
   * Handles checks by NameServers, on the connection of the registration, and by brokers of the
   * same name, on the main port.
   */
  handlers(): HandlersByCode {
    return {
      [RequestCode.GET_BROKER_MEMBER_GROUP]: (request) => {
        const [cluster, brokerName] = [request.text('clusterName'), request.text('brokerName')]
        const { role, settings } = this.#broker
        const isOurs = brokerName === settings.brokerName && this.#registeredAt.size > 0
        if (isOurs) this.#recordRequester(request)
        const brokerAddrs = new Map(isOurs ? [[role.brokerId, this.#ownAddress]] : [])
        return { body: encodeBrokerMemberGroup({ cluster, brokerName, brokerAddrs }) }
      },
    }
  }

  #recordRequester(request: Request): void {
    const address = request.optionalText('brokerAddr')
    const { brokerId } = this.#broker.role
    const isOtherBroker = address !== this.#ownAddress && ADDRESS_PATTERN.test(address ?? '')
    if (address === undefined || !isOtherBroker || request.optionalInteger('brokerId', brokerId) !== brokerId)
      return
    if (request.optionalText(IS_STOPPING) === 'true') {
      if (this.#requester?.address !== address) return
      this.#requester = undefined
      this.#broker.host.log.info({}, `the name conflict is resolved: the broker at ${address} was stopped`)
      return
    }
    this.onContested(address)
    const requester = { address, seenMs: this.#broker.host.clock.monoMs() }
    if (this.conflict !== undefined) this.#requester = requester
    else if (!this.#isChecking) void this.#reportConflict(requester)
  }

  /**
   * Reports that another broker was rejected, unless it has the name by now. That can happen if its
   * request was delayed because this process was suspended.
   */
  async #reportConflict(requester: { readonly address: string; readonly seenMs: number }): Promise<void> {
    this.#isChecking = true
    await Promise.all([...this.#registeredAt].map((namesrv) => this.#checkHolder(namesrv)))
    this.#isChecking = false
    if (this.#holdersByNamesrv.size > 0) return
    this.#requester = requester
    this.#broker.host.log.error(
      { sameNameAt: requester.address },
      `another broker at ${requester.address} has the same name ${this.#broker.settings.brokerName}${this.#idText()}. It is not registered, so clients cannot find it. ` +
        `${this.#advice('it')} there, and restart it`,
    )
  }

  async #checkHolder(namesrv: string): Promise<void> {
    try {
      await this.isFree(namesrv)
    } catch (error) {
      // Log only as debug, because the next registration retries this request and logs errors.
      this.#broker.host.log.debug({ namesrv, error: messageOf(error) }, 'cannot reach NameServer')
    }
  }

  /** Adds this broker to the NameServer's list of rejected brokers, or removes it. */
  async #updateRejectedList(
    namesrv: string,
    code: number,
    value: Readonly<Record<string, string>>,
  ): Promise<void> {
    try {
      const extFields = { namespace: DUPLICATE_BROKERS_NAMESPACE, key: this.#ownAddress, ...value }
      await this.#client.invoke(namesrv, { code, extFields }, REQUEST_TIMEOUT_MS)
    } catch (error) {
      this.#broker.host.log.debug({ namesrv, error: messageOf(error) }, 'cannot reach NameServer')
    }
  }

  #nameTakenText(namesrv: string, holder: string): string {
    const { replication, settings } = this.#broker
    if (this.isStandby && replication) return replication.status().self.problem
    const { brokerName } = settings
    const where = this.#registeredAt.size === 0 ? '' : `. ${capitalised(this.#registeredText())}`
    return (
      `this broker is not registered with NameServer ${namesrv}, so clients of that NameServer cannot find it: another broker at ${holder} has the same name ${brokerName}${this.#idText()}. ` +
      `${this.#advice('this broker')}; then restart it${where}`
    )
  }

  #idText(): string {
    const { brokerId } = this.#broker.role
    return brokerId === MASTER_ID ? '' : ` and the same brokerId ${brokerId}`
  }

  /** Returns advice on which settings to change at the refused broker. */
  #advice(refused: string): string {
    if (this.#broker.role.brokerId !== MASTER_ID) return 'Set a different brokerId'
    return `To make ${refused} a slave, set brokerRole=SLAVE and a brokerId from 1. If both should be masters, set a different brokerName`
  }

  #registeredText(): string {
    return `this broker is registered with NameServer ${[...this.#registeredAt].join(', ')}`
  }

  #waitForHolderText(first: string): string {
    return (
      `this broker is not registered yet: when its store was last open, the name ${this.#broker.settings.brokerName} was used by the broker at ${first}. ` +
      'If that broker does not start within 30 s, this one registers'
    )
  }

  /**
   * Returns the address registered for this broker's name and an id; 0 is the master.
   * @throws MqError if the NameServer does not respond
   */
  async memberAt(namesrv: string, brokerId: number): Promise<string | undefined> {
    const { brokerName } = this.#broker.settings
    return (await registeredGroup(this.#client, namesrv, brokerName)).get(brokerId)
  }

  /**
   * Whether another broker of this name and id responds at this address. The address may belong to
   * a different broker by now, or be a former address of this one.
   */
  async #isServing(address: string): Promise<boolean> {
    const { brokerId } = this.#broker.role
    let response: RemotingCommand
    try {
      const command = { code: RequestCode.GET_BROKER_MEMBER_GROUP, extFields: this.#identityFields() }
      response = await this.#client.invoke(address, command, SILENT_MS_MAX)
    } catch (error) {
      if (error instanceof MqError) return false
      throw error
    }
    // RocketMQ brokers do not support this request, so compare their settings instead.
    if (response.code !== ResponseCode.SUCCESS) return this.#hasSameIdentity(address)
    const holder = decodeBrokerMemberGroup(response.body).brokerAddrs.get(brokerId)
    return holder !== undefined && holder !== this.#ownAddress
  }

  /** Informs the name's holder that this broker is stopping. RocketMQ brokers ignore this, and report no conflicts. */
  async #endConflictAt(holder: string): Promise<void> {
    try {
      const extFields = { ...this.#identityFields(), [IS_STOPPING]: 'true' }
      await this.#client.invoke(
        holder,
        { code: RequestCode.GET_BROKER_MEMBER_GROUP, extFields },
        SILENT_MS_MAX,
      )
    } catch (error) {
      this.#broker.host.log.debug({ holder, error: messageOf(error) }, 'cannot reach the broker of this name')
    }
  }

  /** Fields of a request for the broker that has this broker's name. */
  #identityFields(): Readonly<Record<string, string>> {
    const { brokerClusterName: clusterName, brokerName } = this.#broker.settings
    const { brokerId } = this.#broker.role
    return { clusterName, brokerName, brokerId: String(brokerId), brokerAddr: this.#ownAddress }
  }

  /**
   * Whether the RocketMQ broker at an address has this broker's name and id. Also true if it does not
   * return its settings. Another broker may have the address by now, or the same one in another role.
   */
  async #hasSameIdentity(address: string): Promise<boolean> {
    const { brokerName } = this.#broker.settings
    const { brokerId } = this.#broker.role
    try {
      const command = { code: RequestCode.GET_BROKER_CONFIG }
      const response = await this.#client.invoke(address, command, SILENT_MS_MAX)
      if (response.code !== ResponseCode.SUCCESS) return true
      const settings = parseJavaProperties(response.body.toString())
      const id = settings.get('brokerRole') === 'SLAVE' ? Number(settings.get('brokerId')) : MASTER_ID
      return (settings.get('brokerName') ?? brokerName) === brokerName && id === brokerId
    } catch (error) {
      if (error instanceof MqError) return true
      throw error
    }
  }
}

function capitalised(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}
