import { endpointOf } from '../../base/written/address.ts'
import { raftPeersOf } from '../../cluster/raft/raft-peers.ts'
import { PORT_DISTANCE } from '../../protocol/catalogue/machines.ts'
import type { Config } from '../config/settings.ts'
import { configForFolder } from '../system/store-places.ts'
import type { BrokerUpdate } from '../system/supervisor-messages.ts'
import { addressInSlot } from './command-line-members.ts'
import { type MachineMember, type MachineState, memberKeyOf } from './machine-state.ts'
import { isReplica, withDistinctRanks } from './member-places.ts'
import {
  memberPortSettings,
  orphanedPortsOf,
  rankedPortsOf,
  type SettingTexts,
  shiftPort,
  withoutPortClashes,
} from './slot-ports.ts'

/** The identity and settings with which the supervisor runs one broker. */
export interface BrokerPlan {
  /** The broker's unique key on this machine, from `memberKeyOf`. */
  readonly key: string
  /** Whether a cluster operation added this broker, rather than the command line. */
  readonly isAssigned: boolean
  /** The number in the broker's `shard-N` folder. Undefined without `--shards`. */
  readonly shard: number | undefined
  /** The broker's Raft member name. Undefined unless this machine runs several members of its group. */
  readonly member: string | undefined
  /** The settings that differ from the supervisor's. */
  readonly settings: SettingTexts
  readonly update: BrokerUpdate
}

/**
 * Returns a launch plan for each broker of this machine.
 * @param ownPorts the ports of the supervisor's process
 * @param listenPorts overrides `listenPort`, by port slot
 */
export function brokerPlans(
  config: Config,
  { isSpanning, members }: Pick<MachineState, 'isSpanning' | 'members'>,
  ownPorts: readonly number[] = [],
  listenPorts: ReadonlyMap<number, number> = new Map(),
): BrokerPlan[] {
  const settings = withoutPortClashes(
    config,
    members.map((member) => memberSettingsOf(config, member, isSpanning, listenPorts.get(member.slot))),
  )
  const siblingPorts = [...ownPorts, ...settings.flatMap(siblingPortsOf)]
  const later = isSpanning
    ? []
    : withDistinctRanks(members).map((each) => rankedPortsOf(memberPortSettings(config, each, true)))
  return members.map((member, index) => {
    const [, shard] = /^shard-(\d+)/.exec(member.folder) ?? []
    const raftCopyBytesPerSecond = member.copyBytesPerSecond || config.raftCopyBytesPerSecond
    return {
      key: memberKeyOf(member),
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
        // The oldest broker also opens the client ports of removed brokers, so that adding a broker does not move them.
        morePorts: index === 0 ? orphanedPortsOf(config, { isSpanning, members }) : {},
        laterPorts: later[index] ?? {},
      },
    }
  })
}

function memberSettingsOf(
  config: Config,
  member: MachineMember,
  isSpanning: boolean,
  listenPort: number | undefined,
): SettingTexts {
  const { folder, group, serial, traits } = member
  const { brokerClusterName, mappedFileSizeCommitLog: fileBytes } = traits
  const { readOnlyCommitLogStorePaths, storePathCommitLog, storePathRootDir } = configForFolder(
    config,
    folder,
  )
  return {
    brokerName: group,
    ...(brokerClusterName && brokerClusterName !== config.brokerClusterName && { brokerClusterName }),
    ...(fileBytes &&
      (serial > 0 || fileBytes !== config.mappedFileSizeCommitLog) && {
        mappedFileSizeCommitLog: String(fileBytes),
      }),
    ...memberPortSettings(config, member, isSpanning),
    ...(listenPort && { listenPort: String(listenPort) }),
    ...(member.name === '' ? nonRaftSettings(config, member) : raftSettings(member)),
    ...{ storePathRootDir, storePathCommitLog, readOnlyCommitLogStorePaths },
  }
}

function nonRaftSettings(
  { brokerRole, enableDLegerCommitLog, haListenPort, haMasterAddress }: Config,
  { serial, slot }: MachineMember,
): SettingTexts {
  return {
    haListenPort: shiftPort(haListenPort, PORT_DISTANCE * slot),
    haMasterAddress: serial > 0 ? '' : haMasterAddress && addressInSlot(haMasterAddress, slot),
    ...(enableDLegerCommitLog && { enableDLegerCommitLog: 'false', dLegerPeers: '' }),
    ...(serial > 0 && brokerRole !== 'ASYNC_MASTER' && { brokerRole: 'ASYNC_MASTER', brokerId: '0' }),
  }
}

function raftSettings(member: MachineMember): SettingTexts {
  const { copyBytesPerSecond, group, name, peers, traits } = member
  return {
    enableDLegerCommitLog: 'true',
    dLegerGroup: traits.dLegerGroup || group,
    dLegerPeers: peers,
    dLegerSelfId: name,
    ...(copyBytesPerSecond > 0 && { raftCopyBytesPerSecond: String(copyBytesPerSecond) }),
    // Skip the drain delay: these replicas all stop together, so there is no leader to forward requests to.
    ...(isReplica(member) && { raftLingerMs: '0' }),
  }
}

function siblingPortsOf({ dLegerPeers = '', dLegerSelfId = '', listenPort }: SettingTexts): number[] {
  const address = raftPeersOf({ dLegerPeers }).get(dLegerSelfId)
  return [Number(listenPort), ...(address ? [endpointOf(address).port] : [])]
}
