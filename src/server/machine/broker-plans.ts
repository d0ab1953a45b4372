import { endpointOf } from '../../base/written/address.ts'
import { raftPeersOf } from '../../cluster/raft/raft-peers.ts'
import { PORT_DISTANCE } from '../../protocol/catalogue/machines.ts'
import type { Config } from '../config/settings.ts'
import { configAt } from '../system/store-places.ts'
import type { BrokerUpdate } from '../system/supervisor-messages.ts'
import { addressInSlot } from './given-members.ts'
import { keyOf, type MachineState, type Member } from './machine-state.ts'
import { isReplica, withOwnRanks } from './member-places.ts'
import { orphanedPortsOf, portOf, portsOf, rankedPortsOf, type Texts, withoutClashes } from './slot-ports.ts'

/** How a member runs. */
export interface BrokerPlan {
  /** See `keyOf`. */
  readonly key: string
  /** Whether an operation has added it. */
  readonly isAssigned: boolean
  /** The number of its folder. Undefined without `--shards`. */
  readonly shard: number | undefined
  /** Its name in its Raft group. Undefined unless the machine has several members of that group. */
  readonly member: string | undefined
  /** The settings that differ from the supervisor's. */
  readonly settings: Texts
  readonly update: BrokerUpdate
}

/**
 * Returns a plan for each member.
 * @param ownPorts those of the supervisor's process
 * @param listenPorts by slot, in place of those of the settings
 */
export function brokerPlans(
  config: Config,
  { isSpanning, members }: Pick<MachineState, 'isSpanning' | 'members'>,
  ownPorts: readonly number[] = [],
  listenPorts: ReadonlyMap<number, number> = new Map(),
): BrokerPlan[] {
  const settings = withoutClashes(
    config,
    members.map((member) => settingsOf(config, member, isSpanning, listenPorts.get(member.slot))),
  )
  const siblingPorts = [...ownPorts, ...settings.flatMap(siblingPortsOf)]
  const later = isSpanning
    ? []
    : withOwnRanks(members).map((each) => rankedPortsOf(portsOf(config, each, true)))
  return members.map((member, index) => {
    const [, shard] = /^shard-(\d+)/.exec(member.folder) ?? []
    const raftCopyBytesPerSecond = member.copyBytesPerSecond || config.raftCopyBytesPerSecond
    return {
      key: keyOf(member),
      isAssigned: member.serial > 0,
      shard: shard === undefined ? undefined : Number(shard),
      member: isReplica(member) ? member.name : undefined,
      settings: settings[index] ?? {},
      update: {
        settings: {
          dLegerPeers: member.peers,
          raftCopyBytesPerSecond,
          ...rankedPortsOf(settings[index] ?? {}),
        },
        siblingPorts,
        // the oldest member, so that a new one does not take the ports away
        morePorts: index === 0 ? orphanedPortsOf(config, { isSpanning, members }) : {},
        laterPorts: later[index] ?? {},
      },
    }
  })
}

function settingsOf(
  config: Config,
  member: Member,
  isSpanning: boolean,
  listenPort: number | undefined,
): Texts {
  const { folder, group, serial, traits } = member
  const { brokerClusterName, mappedFileSizeCommitLog: fileBytes } = traits
  const { readOnlyCommitLogStorePaths, storePathCommitLog, storePathRootDir } = configAt(config, folder)
  return {
    brokerName: group,
    ...(brokerClusterName && brokerClusterName !== config.brokerClusterName && { brokerClusterName }),
    ...(fileBytes &&
      (serial > 0 || fileBytes !== config.mappedFileSizeCommitLog) && {
        mappedFileSizeCommitLog: String(fileBytes),
      }),
    ...portsOf(config, member, isSpanning),
    ...(listenPort && { listenPort: String(listenPort) }),
    ...(member.name === '' ? singleSettings(config, member) : raftSettings(member)),
    ...{ storePathRootDir, storePathCommitLog, readOnlyCommitLogStorePaths },
  }
}

function singleSettings(
  { brokerRole, enableDLegerCommitLog, haListenPort, haMasterAddress }: Config,
  { serial, slot }: Member,
): Texts {
  return {
    haListenPort: portOf(haListenPort, PORT_DISTANCE * slot),
    haMasterAddress: serial > 0 ? '' : haMasterAddress && addressInSlot(haMasterAddress, slot),
    ...(enableDLegerCommitLog && { enableDLegerCommitLog: 'false', dLegerPeers: '' }),
    ...(serial > 0 && brokerRole !== 'ASYNC_MASTER' && { brokerRole: 'ASYNC_MASTER', brokerId: '0' }),
  }
}

function raftSettings(member: Member): Texts {
  const { copyBytesPerSecond, group, name, peers, traits } = member
  return {
    enableDLegerCommitLog: 'true',
    dLegerGroup: traits.dLegerGroup || group,
    dLegerPeers: peers,
    dLegerSelfId: name,
    ...(copyBytesPerSecond > 0 && { raftCopyBytesPerSecond: String(copyBytesPerSecond) }),
    // all members stop together, so none could take the requests of another
    ...(isReplica(member) && { raftLingerMs: '0' }),
  }
}

function siblingPortsOf({ dLegerPeers = '', dLegerSelfId = '', listenPort }: Texts): number[] {
  const address = raftPeersOf({ dLegerPeers }).get(dLegerSelfId)
  return [Number(listenPort), ...(address ? [endpointOf(address).port] : [])]
}
