import { messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import { MASTER_ID } from '../../protocol/model/master-id.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'
import { DIVERGED_SLAVE_ADVICE, type RocketmqRefusal } from '../../replication/master/rocketmq-slaves.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { GroupRequests } from '../registration/group-requests.ts'
import { registeredMembers } from '../registration/registered-members.ts'
import { endsAlike, type OtherLog } from './last-record.ts'
import type { ReplicaGroupFile } from './replica-group-file.ts'

/** How often an empty RocketMQ slave is refused while it cannot be checked. A starting one responds late. */
const EMPTY_REFUSALS_MAX = 3

interface RocketmqSlaveCheckParts {
  readonly store: MessageStore
  readonly note: Pick<ReplicaGroupFile, 'addRegistered' | 'registered'>
  readonly log: Logger
  readonly brokerName: string
}

interface ClusterConnections {
  readonly client: Pick<RemotingClient, 'invoke'>
  readonly namesrvAddrs: readonly string[]
}

/**
 * Compares the logs of RocketMQ slaves with this master's. Their connection shows only their log end, so they are
 * looked up at the NameServers, and asked for their file size and last message.
 */
export class RocketmqSlaveCheck {
  readonly #parts: RocketmqSlaveCheckParts
  readonly #connections: Promise<ClusterConnections>
  /** How often an empty slave could not be compared, by host. */
  readonly #refusalCounts = new Map<string, number>()
  #resolveConnections: (lines: ClusterConnections) => void = () => undefined

  constructor(parts: RocketmqSlaveCheckParts) {
    this.#parts = parts
    this.#connections = new Promise((resolve) => {
      this.#resolveConnections = resolve
    })
  }

  /** Called when this broker can send requests to others. Until then, slaves wait. */
  connected(lines: ClusterConnections): void {
    this.#resolveConnections(lines)
  }

  /** Records the registered slaves when a RocketMQ slave connects, in case no NameServer responds later. */
  async recordSlaveAddresses(): Promise<void> {
    await this.#registeredSlaves(await this.#connections)
  }

  /**
   * Returns why the slave at a host must not replicate this master, or undefined if it may. A slave whose messages
   * cannot be compared must wait, as it might append to a different log.
   */
  async check(host: string, end: number): Promise<RocketmqRefusal | undefined> {
    const { brokerName, log } = this.#parts
    const lines = await this.#connections
    const requests = new GroupRequests({ brokerName, client: lines.client, log })
    try {
      const slaves = await this.#slavesWith(lines, requests, end)
      const near = slaves.filter((address) => address.slice(0, address.lastIndexOf(':')) === host)
      const refusals = await Promise.all(
        (near.length > 0 ? near : slaves).map((address) => this.#compare(requests, { address, logEnd: end })),
      )
      if (refusals.length > 0) {
        this.#refusalCounts.delete(host)
        return refusals.find((refusal) => refusal !== undefined)
      }
    } catch (error) {
      log.warn({ host, error: messageOf(error) }, 'could not compare the log of a RocketMQ slave')
    }
    // A log end of at most 1 means an empty slave, because no message ends at offset 1.
    if (end <= 1 && !this.#mayRespondLater(host)) return undefined
    // No slave matches while the connecting one starts or stops. It tries again after 5 s.
    const reason =
      `its log could not be compared with that of this master, because no known slave has a log that ends at ${end}. ` +
      'If this stays so, check that the NameServers respond, and that this master can reach the brokerIP1 of the slave'
    return { reason, isDiverged: false }
  }

  #mayRespondLater(host: string): boolean {
    const count = (this.#refusalCounts.get(host) ?? 0) + 1
    this.#refusalCounts.set(host, count)
    return this.#parts.note.registered.length > 0 && count <= EMPTY_REFUSALS_MAX
  }

  /** Compares a slave's file size and last message with this log. @throws MqError connectionLost, timeout */
  async #compare(requests: GroupRequests, slave: OtherLog): Promise<RocketmqRefusal | undefined> {
    const { log } = this.#parts.store
    const { fileBytes } = log.files
    const slaveBytes = await requests.logFileBytesAt(slave.address)
    // With a different file size, the slave would confirm messages beyond the first file that it cannot read.
    if (slaveBytes !== undefined && slaveBytes !== fileBytes) {
      const reason =
        `the mappedFileSizeCommitLog of ${slave.address} is ${slaveBytes}, that of this master ${fileBytes}: both must be the same. ` +
        'Stop the slave, correct the setting, and start it with an empty store'
      return { reason, isDiverged: false }
    }
    if (slave.logEnd === 0 || (await endsAlike(requests, log, slave))) return undefined
    return {
      reason: `its last message differs from that of this master. ${DIVERGED_SLAVE_ADVICE}`,
      isDiverged: true,
    }
  }

  /** Addresses of the slaves of this group whose log has this end. */
  async #slavesWith(lines: ClusterConnections, requests: GroupRequests, end: number): Promise<string[]> {
    const addresses = await this.#registeredSlaves(lines)
    const ends = await Promise.all(addresses.map((address) => requests.logEndAt(address)))
    return addresses.filter((_, index) => ends[index] === end)
  }

  /** Addresses of the slaves that are registered, or were before. */
  async #registeredSlaves({ client, namesrvAddrs }: ClusterConnections): Promise<readonly string[]> {
    const { brokerName, log, note } = this.#parts
    const members = await registeredMembers(client, { brokerName, log, namesrvAddrs })
    const slaves = members.flatMap(([id, address]) => (id === MASTER_ID ? [] : address))
    try {
      note.addRegistered(slaves)
    } catch (error) {
      log.warn({ error: messageOf(error) }, 'could not note the addresses of slaves')
    }
    return [...new Set([...note.registered, ...slaves])]
  }
}
