import { RELEASE } from '#ternmq/base/release.ts'
import { Epochs } from '#ternmq/replication/epochs.ts'
import { HaMaster } from '#ternmq/replication/master/ha-master.ts'
import type { ReplicaTables } from '#ternmq/replication/replica-tables.ts'
import { HaSlave } from '#ternmq/replication/slave/ha-slave.ts'
import type { HaIdentity } from '#ternmq/replication/stream/handshake.ts'
import type { TestStore } from '#ternmq/store/test-kit/test-store.ts'
import type { GroupMember, Replication } from '../group/group-member.ts'

const HA_PORT = 10_912

const noTables: ReplicaTables = {
  contents: () => [],
  follow: () => () => undefined,
  *prepare() {
    yield
    return () => undefined
  },
  check: () => undefined,
  apply: () => undefined,
  ownCommits: () => [],
  ownCommitsSent: () => undefined,
  takeCommits: () => undefined,
}

/** What the brokers of a group have in common. */
export interface HaGroup {
  /** Whether the stream has RocketMQ's form, without a handshake. */
  readonly isRocketmq: boolean
  readonly copiesNeeded: number
  readonly frameBytesMax: number
  /** Address of the machine that slaves follow. */
  masterAddress: string
}

/** The master and the slaves of one broker name. */
export interface HaReplication extends Replication {
  /** The side that runs; the other one is undefined. */
  readonly master: HaMaster | undefined
  readonly slave: HaSlave | undefined
}

/** Creates the replication of a process, in the role that its machine has now. */
export function haReplication(
  group: HaGroup,
  { address, host }: GroupMember,
  { store }: TestStore,
): HaReplication {
  const epochs = new Epochs(host.disk, store.settings.rootDir)
  const parts = { host, store, epochs, tables: noTables, self: memberAt(address) }
  const { copiesNeeded, frameBytesMax, isRocketmq } = group
  const settings = {
    secret: 'secret',
    isTrusted: () => false,
    isRocketmqAllowed: () => true,
    copiesNeeded,
    slaveTimeoutMs: 3000,
    frameBytesMax,
  }
  if (group.masterAddress === address) {
    const master = new HaMaster({ ...parts, settings })
    return {
      master,
      slave: undefined,
      rule: master,
      isLeader: true,
      start: () => {
        epochs.begin(store.log.end, host.random.bytes(8).toString('hex'))
        void master.listen({ host: address, port: HA_PORT })
      },
      stop: () => master.stop(),
    }
  }
  const slave = new HaSlave({
    ...parts,
    settings,
    requests: {
      isTernmq: async () => !isRocketmq,
      logStart: async () => 0,
      logFileBytes: async () => undefined,
    },
    findMaster: async () => {
      const { masterAddress } = group
      if (masterAddress === address) return undefined
      return { address: `${masterAddress}:10911`, ha: { host: masterAddress, port: HA_PORT } }
    },
    onPlainMaster: () => undefined,
  })
  return {
    master: undefined,
    slave,
    rule: slave,
    isLeader: false,
    start: () => slave.start(),
    stop: async () => slave.stop(),
  }
}

function memberAt(address: string): HaIdentity {
  return {
    clusterName: 'c',
    brokerName: 'b',
    brokerId: Number(address.split('.').at(-1)),
    address: `${address}:10911`,
    release: RELEASE,
    processId: 1,
  }
}
