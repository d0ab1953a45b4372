import { RELEASE } from '#ternmq/base/release.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { ResponseCode } from '#ternmq/protocol/frame/response-code.ts'
// a server loads it on demand, which would take real time
import '#ternmq/modules/kafka/gateway/gateway-code.ts'
import { flags } from '../cluster/server-flags.ts'
import { ServerMachine } from '../cluster/server-machine.ts'
import { KAFKA_PORT } from '../kafka/kafka-link.ts'
import { Machine, type World } from '../machine/machine.ts'
import { LeaderLink, type LinkParts, type Seat } from './leader-link.ts'
import { loadSettings } from './retention-load.ts'

/** By the number of replicas. */
export const SHAPES = ['single', 'pair', 'group'] as const

export interface SitePlan {
  readonly shape: (typeof SHAPES)[number]
  readonly capacityBytes: number
  /** Whether log files expire at once. */
  readonly isExpiring: boolean
  /** Whether it begins at level 1, where records are carried. */
  readonly isOld: boolean
  /** Another address for a single broker. */
  readonly host?: string
}

const NAMESRV = '10.0.0.9'
const HOSTS = ['10.0.0.1', '10.0.0.2', '10.0.0.3']

/** Replicas whose settings allow no loss, and the commands of their operator. */
export class RetentionSite {
  readonly plan: SitePlan
  readonly machines: readonly ServerMachine[]
  readonly namesrv: ServerMachine
  /** For clients. */
  readonly access: LinkParts
  readonly #operator: LeaderLink

  constructor(world: World, plan: SitePlan) {
    const { capacityBytes, isExpiring, shape } = plan
    const shared = {
      ...{ ...flags, ...loadSettings, namesrvAddr: `${NAMESRV}:9876`, kafkaListenPort: String(KAFKA_PORT) },
      ...{
        connectionsPerAddressMax: '1000',
        brokerName: 'kept',
        ...(isExpiring && { fileReservedTime: '0' }),
      },
    }
    this.plan = plan
    this.namesrv = new ServerMachine(world, NAMESRV, { part: 'namesrv', flags, capacityBytes })
    this.machines = HOSTS.slice(0, SHAPES.indexOf(shape) + 1).map(
      (host, index) =>
        new ServerMachine({ ...world, isOld: plan.isOld }, plan.host ?? host, {
          part: 'broker',
          capacityBytes,
          flags: { ...shared, ...roleOf(shape, index) },
        }),
    )
    const { host } = new Machine(world, '127.0.0.2', capacityBytes)
    this.access = { host, leader: async () => this.leading && seatOf(this.leading) }
    this.#operator = new LeaderLink(this.access)
  }

  get leading(): ServerMachine | undefined {
    const termOf = ({ system }: ServerMachine): number => system?.broker?.replication?.term ?? 0
    return this.machines
      .filter(({ process, system }) => !process.isDead && system?.broker?.role.isSlave === false)
      .sort((one, other) => termOf(other) - termOf(one))[0]
  }

  /** Why not all replicas serve and are in sync. */
  get problem(): string | undefined {
    const down = this.machines.find(({ process, system }) => process.isDead || !system)
    if (down) return `${down.address} is down`
    const system = this.leading?.system
    if (!system) return `no replica leads: ${this.machines.map((each) => each.system?.refusal)}`
    if (system.refusal !== undefined || this.plan.shape === 'single') return system.refusal
    const status = system.broker?.replication?.status()
    const listed = status?.raft?.members ?? (status ? [status.self, ...status.slaves] : [])
    if (listed.length < this.machines.length) return `${listed.length} replicas are listed`
    if (status?.raft?.members.some(({ role }) => role !== 'LEADER' && role !== 'FOLLOWER'))
      return 'not all members vote'
    const unsound = listed.find(({ isInSync, problem }) => !isInSync || problem !== '')
    return unsound && `${unsound.address} is not in sync: ${unsound.problem}`
  }

  /** Requests a planned change. Like the other commands, it returns why it has failed. */
  handTo(machine: ServerMachine, isForced = true): Promise<string | undefined> {
    return this.plan.shape === 'group'
      ? this.#command(this.leading, RequestCode.TERN_TRANSFER_LEADER, {
          name: `n${this.machines.indexOf(machine)}`,
        })
      : this.#command(machine, RequestCode.TERN_PROMOTE_SLAVE, { isForced: String(isForced) })
  }

  cleanLog(machine: ServerMachine): Promise<string | undefined> {
    return this.#command(machine, RequestCode.DELETE_EXPIRED_COMMITLOG, {})
  }

  upgrade(): Promise<string | undefined> {
    return this.#command(this.leading, RequestCode.TERN_RAISE_FEATURE_LEVEL, {
      level: String(RELEASE.level),
      adoptsRetention: 'true',
    })
  }

  /** Gives a replica an empty disk. A former master must not return with the role of its settings. */
  replace(machine: ServerMachine): void {
    if (this.plan.shape === 'pair') machine.configure(roleOf('pair', 1))
    machine.loseDisk()
  }

  async #command(
    machine: ServerMachine | undefined,
    code: number,
    fields: Record<string, string>,
  ): Promise<string | undefined> {
    const response = machine && (await this.#operator.rocketmqAt(seatOf(machine), code, fields))
    return response?.code === ResponseCode.SUCCESS ? undefined : (response?.remark ?? 'there is no response')
  }
}

function seatOf({ address }: ServerMachine): Seat {
  return { host: address, port: 10_911, kafkaPort: KAFKA_PORT }
}

function roleOf(shape: SitePlan['shape'], index: number): Record<string, string> {
  if (shape === 'single') return { flushDiskType: 'SYNC_FLUSH' }
  if (shape === 'pair')
    return {
      ...{ flushDiskType: 'SYNC_FLUSH', haSecret: 'secret', inSyncReplicas: '2', strictReplication: 'true' },
      ...{ brokerRole: index === 0 ? 'SYNC_MASTER' : 'SLAVE', brokerId: String(index) },
    }
  const dLegerPeers = HOSTS.map((host, each) => `n${each}-${host}:40911`).join(';')
  return {
    enableDLegerCommitLog: 'true',
    dLegerPeers,
    dLegerSelfId: `n${index}`,
    haSecret: 'secret',
    raftAckFrom: 'DISK',
    raftLingerMs: '1000',
  }
}
