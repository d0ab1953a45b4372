import { subjectOf } from '../auth/acl-table.ts'
import { aclJson, decodeAcl, type Policies, policyText } from '../auth/policy.ts'
import { resourcePatternText } from '../auth/resource.ts'
import { messageOf } from '../base/errors.ts'
import { firstFew } from '../base/written/first-few.ts'
import type { Broker } from '../broker/broker.ts'
import { type ClusterInfo, decodeClusterInfo, OWN_USERS_SETTING } from '../protocol/body/cluster-info.ts'
import { javaPropertiesText, parseJavaProperties } from '../protocol/bytes/java-properties.ts'
import { GROUPS } from '../protocol/catalogue/groups.ts'
import { RequestCode } from '../protocol/frame/request-code.ts'
import { ResponseCode } from '../protocol/frame/response-code.ts'
import { fastJsonBytes } from '../protocol/json/fastjson-writer.ts'
import type { RemotingClient } from '../remoting/remoting-client.ts'
import type { Cluster } from './cluster.ts'
import { PeerRefusal } from './peer-calls.ts'
import { registeredMembers } from './registration/registered-members.ts'

const REQUEST_TIMEOUT_MS = 3000
const MASTER_ID = 0

/** The function that edits each user's ACL policies, by user name. It may throw, and must be idempotent. */
export type PolicyEdits = ReadonlyMap<string, (before: Policies) => Policies>

interface OwnBroker {
  readonly catalogue: Pick<Broker['catalogue'], 'get' | 'isJoined'>
  readonly settings: Pick<Broker['settings'], 'brokerClusterName' | 'brokerName'>
  readonly host: Pick<Broker['host'], 'log'>
}

interface ClusterAccess extends Pick<Cluster, 'memberChanges' | 'namesrvAddrs' | 'nodes'> {
  readonly client: Pick<RemotingClient, 'invoke'>
}

interface UserServers {
  /** The servers that keep their own user list: their names, by address. */
  readonly servers: ReadonlyMap<string, string>
  /** One address for each broker name of other clusters, if a NameServer has its own users. */
  readonly foreign: readonly string[]
  readonly missed: readonly string[]
}

/**
 * Repeats a change at the servers that do not replicate it, for clients that know only one broker name. Each method
 * tries all servers, and returns an error text for each one that it could not change.
 */
export class OtherServers {
  readonly #broker: OwnBroker
  readonly #cluster: ClusterAccess
  #lastChange: Promise<unknown> = Promise.resolve()

  constructor(broker: OwnBroker, cluster: ClusterAccess) {
    this.#broker = broker
    this.#cluster = cluster
  }

  /**
   * Edits policies at the masters of the cluster that are outside its catalogue, and at NameServers with their own users. As with
   * `ternmq acl --cluster`, NameServers keep the policies of a user that another cluster may need.
   * @param withSlaves whether slaves have their own users too
   */
  changePolicies(edits: PolicyEdits, withSlaves: boolean): Promise<string[]> {
    return this.#serialized(async () => {
      const { foreign, missed, servers } = await this.#serversWithUsers(withSlaves)
      const shared = await this.#sharedUsers(foreign, [...edits.keys()])
      const failed = await tryEach(servers, async (address) => {
        const isNamesrv = this.#cluster.namesrvAddrs.includes(address)
        for (const [username, edit] of edits)
          if (!isNamesrv || !shared.has(username)) await this.#editPolicies(address, username, edit)
      })
      return [...missed, ...failed]
    })
  }

  /** Edits a setting at the slaves of this broker. A Raft group replicates its settings. */
  async changeSetting(name: string, edit: (before: string) => string): Promise<string[]> {
    const { client, memberChanges, namesrvAddrs } = this.#cluster
    if (memberChanges) return []
    return this.#serialized(async () => {
      const { host, settings } = this.#broker
      const members = await registeredMembers(client, {
        brokerName: settings.brokerName,
        log: host.log,
        namesrvAddrs,
      })
      const slaves = [
        ...members.flatMap(([id, address]) => (id === MASTER_ID ? [] : address)),
        ...this.#cluster.nodes().flatMap(({ address, isSelf }) => (isSelf ? [] : address)),
      ]
      return tryEach(new Map(slaves.map((address) => [address, 'the slave'])), async (address) => {
        const before = (await this.#fetchSettings(address, RequestCode.GET_BROKER_CONFIG)).get(name) ?? ''
        const body = Buffer.from(javaPropertiesText([[name, edit(before)]]))
        await this.#ask(address, { code: RequestCode.UPDATE_BROKER_CONFIG, body })
      })
    })
  }

  /** Runs changes one at a time. Each reads and then writes, so two at once could undo each other. */
  #serialized(change: () => Promise<string[]>): Promise<string[]> {
    const result = this.#lastChange.then(change)
    this.#lastChange = Promise.allSettled([result]).then(() => undefined)
    return result
  }

  async #serversWithUsers(withSlaves: boolean): Promise<UserServers> {
    const { brokerClusterName, brokerName } = this.#broker.settings
    const servers = new Map<string, string>()
    const foreign = new Map<string, string>()
    const brokers: { name: string; address: string; isMaster: boolean }[] = []
    const namesrvs = new Map(this.#cluster.namesrvAddrs.map((address) => [address, 'the NameServer']))
    const missed = await tryEach(namesrvs, async (namesrv) => {
      const info = decodeClusterInfo(await this.#ask(namesrv, { code: RequestCode.GET_BROKER_CLUSTER_INFO }))
      for (const name of info.clusterAddrTable.get(brokerClusterName) ?? [])
        for (const [id, address] of info.brokerAddrTable.get(name)?.brokerAddrs ?? [])
          brokers.push({ name, address, isMaster: id === MASTER_ID })
      const settings = await this.#fetchSettings(namesrv, RequestCode.GET_NAMESRV_CONFIG)
      if (settings.get(OWN_USERS_SETTING) !== 'true') return
      servers.set(namesrv, 'the NameServer')
      for (const [name, address] of foreignBrokers(info, brokerClusterName)) foreign.set(name, address)
    })
    const { catalogue } = this.#broker
    // Ignore NameServers that are down: they catch up with the catalogue when they start.
    if (catalogue.isJoined && missed.length < namesrvs.size) missed.length = 0
    const hasMaster = new Map([[brokerName, true]])
    const outside = brokers.filter(({ isMaster, name }) => {
      const group = catalogue.get(GROUPS, name)
      // A slave counts as outside the catalogue, because it can be a RocketMQ broker.
      return !(group && (isMaster || group.isRaft))
    })
    for (const { address, isMaster, name } of outside) {
      hasMaster.set(name, hasMaster.get(name) || isMaster || catalogue.get(GROUPS, name) !== undefined)
      if (isMaster ? name !== brokerName : withSlaves) servers.set(address, name)
    }
    for (const [name, has] of hasMaster) if (!has) missed.push(`${name} (it has no master)`)
    return { servers, foreign: [...foreign.values()], missed }
  }

  /** Returns the users that another cluster's broker also has. If a broker fails, assumes that it has all. */
  async #sharedUsers(addresses: readonly string[], usernames: readonly string[]): Promise<Set<string>> {
    const found = new Set<string>()
    const brokers = new Map(addresses.map((address) => [address, 'the broker']))
    const failed = await tryEach(brokers, async (address) => {
      try {
        for (const username of usernames)
          if (await this.#fetchPolicies(address, subjectOf(username))) found.add(username)
      } catch (error) {
        // A broker without authentication has no users.
        if (!(error instanceof PeerRefusal && error.isUnsupported)) throw error
      }
    })
    const shared = failed.length > 0 ? new Set(usernames) : found
    if (shared.size > 0)
      this.#broker.host.log.warn(
        { users: firstFew([...shared]), failed },
        'NameServers keep the policies of these users, as another cluster may need them. To change them, use ternmq acl with --broker NAMESERVER',
      )
    return shared
  }

  async #editPolicies(
    address: string,
    username: string,
    edit: (before: Policies) => Policies,
  ): Promise<void> {
    const subject = subjectOf(username)
    const before: Policies = (await this.#fetchPolicies(address, subject)) ?? new Map()
    const policies = edit(before)
    // Write only the changed entries, so as not to undo a simultaneous change of the others.
    const changed = changedEntries(before, policies)
    if (changed.size > 0) {
      const body = fastJsonBytes(aclJson({ subject, policies: changed }))
      const code = before.size > 0 ? RequestCode.AUTH_UPDATE_ACL : RequestCode.AUTH_CREATE_ACL
      await this.#ask(address, { code, extFields: { subject }, body })
    }
    // Delete Allow entries before Deny entries, so that a failure in between grants nothing.
    const removed = [...before].flatMap(([policyType, entries]) => {
      const kept = new Set(policies.get(policyType)?.map(({ resource }) => resourcePatternText(resource)))
      return entries
        .map(({ decision, resource }) => ({ decision, policyType, resource: resourcePatternText(resource) }))
        .filter(({ resource }) => !kept.has(resource))
    })
    removed.sort((one, other) => Number(one.decision === 'Deny') - Number(other.decision === 'Deny'))
    for (const { policyType, resource } of removed)
      await this.#ask(address, {
        code: RequestCode.AUTH_DELETE_ACL,
        extFields: { subject, policyType, resource },
      })
  }

  /** Requests a user's policies from a server. Undefined for an unknown user. */
  async #fetchPolicies(address: string, subject: string): Promise<Policies | undefined> {
    try {
      const body = await this.#ask(address, { code: RequestCode.AUTH_GET_ACL, extFields: { subject } })
      return body.length > 0 ? decodeAcl(body, subject).policies : new Map()
    } catch (error) {
      if (error instanceof PeerRefusal && /subject.* is not exist/.test(error.reason)) return undefined
      throw error
    }
  }

  async #fetchSettings(address: string, code: number): Promise<Map<string, string>> {
    return parseJavaProperties((await this.#ask(address, { code })).toString())
  }

  async #ask(address: string, request: Parameters<RemotingClient['invoke']>[1]): Promise<Buffer> {
    const { body, code, remark } = await this.#cluster.client.invoke(address, request, REQUEST_TIMEOUT_MS)
    if (code === ResponseCode.SUCCESS) return body
    throw new PeerRefusal(code, remark)
  }
}

function changedEntries(before: Policies, after: Policies): Policies {
  const changed = [...after].map(([type, entries]) => {
    const known = new Set(before.get(type)?.map((entry) => policyText(type, entry)))
    return [type, entries.filter((entry) => !known.has(policyText(type, entry)))] as const
  })
  return new Map(changed.filter(([, entries]) => entries.length > 0))
}

/** Tries a change at each server, and returns the error texts. @param servers names by address */
async function tryEach(
  servers: ReadonlyMap<string, string>,
  work: (address: string) => Promise<void>,
): Promise<string[]> {
  const failures = [...servers].map(([address, name]) =>
    work(address).then(
      () => [],
      (error) => [`${name} at ${address} (${messageOf(error)})`],
    ),
  )
  return (await Promise.all(failures)).flat()
}

/** The name and one address of each broker of other clusters. The master is preferred. */
function* foreignBrokers(info: ClusterInfo, ownCluster: string): Generator<[string, string]> {
  for (const [name, { brokerAddrs, cluster }] of info.brokerAddrTable) {
    const address = brokerAddrs.get(MASTER_ID) ?? [...brokerAddrs.values()][0]
    if (address && cluster !== ownCluster) yield [name, address]
  }
}
