import type { Timer } from '../../base/host.ts'
import type { Broker } from '../../broker/broker.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { groupStateFields } from '../../protocol/frame/group-state.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import type { RemotingClient } from '../../remoting/remoting-client.ts'
import { isShardFolder } from '../shard-folder.ts'

const INTERVAL_MS = 1000

interface GroupHeartbeatParts {
  readonly client: Pick<RemotingClient, 'connected'>
  readonly isRaftMember: boolean
  readonly wasRegistered: () => boolean
  readonly hasOneNamesrv: () => boolean
  readonly identity: () => Readonly<Record<string, string>>
}

/** Sends a broker's `GroupState` to TernMQ's NameServers: every second from a Raft member, otherwise on change. */
export class GroupHeartbeat {
  readonly namesrvs = new Set<string>()
  readonly #broker: Broker
  readonly #parts: GroupHeartbeatParts
  #timer: Timer | undefined
  #lastSentState = ''

  constructor(broker: Broker, parts: GroupHeartbeatParts) {
    this.#broker = broker
    this.#parts = parts
  }

  /**
   * The group state as header fields. Empty for a slave, and for a master that is neither a shard nor in a catalogue.
   */
  get fields(): Record<string, string> {
    const { catalogue, replication, role, store } = this.#broker
    const { hasOneNamesrv, isRaftMember, wasRegistered } = this.#parts
    const isOneOfSeveral = catalogue.isJoined || isShardFolder(store.settings.rootDir)
    if (!isRaftMember && (role.isSlave || !isOneOfSeveral)) return {}
    const isKeeper = catalogue.isKeeper && !role.isSlave
    return groupStateFields({
      catalogue: catalogue.isJoined ? catalogue.position.clusterId : '',
      hasLeader: isRaftMember ? !role.isSlave || replication?.isMasterUp === true : undefined,
      groups: isKeeper ? Array.from(catalogue.all(GROUPS), ([name]) => name) : undefined,
      wasRegistered: wasRegistered(),
      hasOneNamesrv: hasOneNamesrv(),
    })
  }

  start(): void {
    this.#timer = this.#broker.host.clock.after(INTERVAL_MS, () => this.start())
    const { fields } = this
    if (Object.keys(fields).length === 0) return
    const { client, identity, isRaftMember } = this.#parts
    const text = JSON.stringify(fields)
    if (!isRaftMember && text === this.#lastSentState) return
    this.#lastSentState = text
    // Send one-way, because a timeout would replace the connection, and all topics would be sent again.
    const command = { code: RequestCode.BROKER_HEARTBEAT, extFields: { ...identity(), ...fields } }
    for (const namesrv of this.namesrvs) client.connected(namesrv)?.sendOneway(command)
  }

  stop(): void {
    this.#timer?.cancel()
  }
}
