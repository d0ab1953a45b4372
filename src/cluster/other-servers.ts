import { subjectOf } from '../auth/acl-table.ts'
import { aclJson, decodeAcl, type Policies, policyText } from '../auth/policy.ts'
import { resourcePatternText } from '../auth/resource.ts'
import { messageOf } from '../base/errors.ts'
import type { Broker } from '../broker/broker.ts'
import { decodeClusterInfo, OWN_USERS_SETTING } from '../protocol/body/cluster-info.ts'
import { javaPropertiesText, parseJavaProperties } from '../protocol/bytes/java-properties.ts'
import { RequestCode } from '../protocol/frame/request-code.ts'
import { ResponseCode } from '../protocol/frame/response-code.ts'
import { fastJsonBytes } from '../protocol/json/fastjson-writer.ts'
import type { RemotingClient } from '../remoting/remoting-client.ts'
import type { Cluster } from './cluster.ts'
import { PeerRefusal } from './peer-calls.ts'
import { registeredMembers } from './registration/registered-members.ts'

const REQUEST_TIMEOUT_MS = 3000
const MASTER_ID = 0

/** Changes of policies by user name. A function may throw, and must be idempotent. */
export type PolicyEdits = ReadonlyMap<string, (before: Policies) => Policies>

/**
 * Repeats a change of this leader at the servers that do not copy it, for clients that know only one broker name.
 * Each method tries all servers, and returns a text for each one that it has missed.
 */
export class OtherServers {
  readonly #broker: Broker
  readonly #cluster: Cluster
  #last: Promise<unknown> = Promise.resolve()

  constructor(broker: Broker, cluster: Cluster) {
    this.#broker = broker
    this.#cluster = cluster
  }

  /**
   * Edits policies at the other masters of the cluster, and at NameServers with their own users.
   * @param withSlaves whether slaves have their own users too
   */
  changePolicies(edits: PolicyEdits, withSlaves: boolean): Promise<string[]> {
    return this.#inOrder(async () => {
      const { missed, servers } = await this.#serversWithUsers(withSlaves)
      const failed = await tryEach(servers, async (address) => {
        for (const [username, edit] of edits) await this.#editPolicies(address, username, edit)
      })
      return [...missed, ...failed]
    })
  }

  /** Edits a setting at the slaves of this broker. A Raft group replicates its settings. */
  async changeSetting(name: string, edit: (before: string) => string): Promise<string[]> {
    const { client, memberChanges, namesrvAddrs } = this.#cluster
    if (memberChanges) return []
    return this.#inOrder(async () => {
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
        const before = (await this.#settings(address, RequestCode.GET_BROKER_CONFIG)).get(name) ?? ''
        const body = Buffer.from(javaPropertiesText([[name, edit(before)]]))
        await this.#ask(address, { code: RequestCode.UPDATE_BROKER_CONFIG, body })
      })
    })
  }

  /** Each change reads and then writes, so two at once could undo each other. */
  #inOrder(change: () => Promise<string[]>): Promise<string[]> {
    const result = this.#last.then(change)
    this.#last = Promise.allSettled([result]).then(() => undefined)
    return result
  }

  async #serversWithUsers(withSlaves: boolean): Promise<{ servers: Map<string, string>; missed: string[] }> {
    const { brokerClusterName, brokerName } = this.#broker.settings
    const servers = new Map<string, string>()
    const brokers: { name: string; address: string; isMaster: boolean }[] = []
    const namesrvs = new Map(this.#cluster.namesrvAddrs.map((address) => [address, 'the NameServer']))
    const missed = await tryEach(namesrvs, async (namesrv) => {
      const info = decodeClusterInfo(await this.#ask(namesrv, { code: RequestCode.GET_BROKER_CLUSTER_INFO }))
      for (const name of info.clusterAddrTable.get(brokerClusterName) ?? [])
        for (const [id, address] of info.brokerAddrTable.get(name)?.brokerAddrs ?? [])
          brokers.push({ name, address, isMaster: id === MASTER_ID })
      const settings = await this.#settings(namesrv, RequestCode.GET_NAMESRV_CONFIG)
      if (settings.get(OWN_USERS_SETTING) === 'true') servers.set(namesrv, 'the NameServer')
    })
    const hasMaster = new Map([[brokerName, true]])
    for (const { address, isMaster, name } of brokers) {
      hasMaster.set(name, hasMaster.get(name) || isMaster)
      if (isMaster ? name !== brokerName : withSlaves) servers.set(address, name)
    }
    for (const [name, has] of hasMaster) if (!has) missed.push(`${name} (it has no master)`)
    return { servers, missed }
  }

  async #editPolicies(
    address: string,
    username: string,
    edit: (before: Policies) => Policies,
  ): Promise<void> {
    const subject = subjectOf(username)
    const before = await this.#policies(address, subject)
    const policies = edit(before)
    // writing the other entries would undo a simultaneous change of them
    const changed = changedEntries(before, policies)
    if (changed.size > 0) {
      const body = fastJsonBytes(aclJson({ subject, policies: changed }))
      const code = before.size > 0 ? RequestCode.AUTH_UPDATE_ACL : RequestCode.AUTH_CREATE_ACL
      await this.#ask(address, { code, extFields: { subject }, body })
    }
    // entries of Allow go first, so that a failure in between grants nothing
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

  /** An unknown user has none. */
  async #policies(address: string, subject: string): Promise<Policies> {
    try {
      const body = await this.#ask(address, { code: RequestCode.AUTH_GET_ACL, extFields: { subject } })
      return body.length > 0 ? decodeAcl(body, subject).policies : new Map()
    } catch (error) {
      if (error instanceof PeerRefusal && /subject.* is not exist/.test(error.reason)) return new Map()
      throw error
    }
  }

  async #settings(address: string, code: number): Promise<Map<string, string>> {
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

/** @param servers names by address */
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
