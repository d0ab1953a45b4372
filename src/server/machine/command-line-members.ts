import { peerEntriesOf } from '../../cluster/raft/raft-peers.ts'
import { PORT_DISTANCE } from '../../protocol/catalogue/machines.ts'
import type { Config } from '../config/settings.ts'
import type { MachineMember } from './machine-state.ts'
import { peersText } from './peer-lists.ts'

/** The `--shards` and `--replicas` counts of `ternmq start`. Each is undefined if not given. */
export interface BrokerCounts {
  readonly shards: number | undefined
  readonly replicas: number | undefined
}

/** Returns the brokers that the command line asks for, by shard and then replica. Their Raft `peers` are empty. */
export function commandLineMembers(config: Config, { replicas, shards }: BrokerCounts): MachineMember[] {
  return Array.from({ length: shards ?? 1 }).flatMap((_, shard) => {
    const single = shardMemberOf(config, shards === undefined ? undefined : shard)
    if (replicas === undefined) return single
    return Array.from({ length: replicas }, (_, index) => ({
      ...single,
      name: `n${index}`,
      slot: shard * replicas + index,
      traits: { ...single.traits, dLegerGroup: single.group },
      folder: `${single.folder && `${single.folder}/`}replica-${index}`,
      rank: shard * replicas + index,
    }))
  })
}

/** Returns the `host:port` of a broker's port slot, by offsetting `first`, the address of slot 0. */
export function addressInSlot(first: string, slot: number): string {
  return first.replace(/\d+$/, (port) => String(Number(port) && Number(port) + PORT_DISTANCE * slot))
}

function shardMemberOf(config: Config, shard: number | undefined): MachineMember {
  const { brokerClusterName, brokerName, enableDLegerCommitLog: isRaft, mappedFileSizeCommitLog } = config
  const [slot, suffix] = shard === undefined ? [0, ''] : [shard, `-${shard}`]
  const peers = peerEntriesOf(isRaft ? config.dLegerPeers : '')
  const dLegerGroup = (config.dLegerGroup || brokerName) + suffix
  return {
    group: brokerName + suffix,
    name: isRaft ? config.dLegerSelfId : '',
    serial: 0,
    slot,
    peers: peersText(peers.map(([name, address]) => [name, addressInSlot(address, slot)])),
    copyBytesPerSecond: 0,
    traits: { brokerClusterName, dLegerGroup, mappedFileSizeCommitLog, isFirst: slot === 0 },
    problem: '',
    folder: suffix && `shard${suffix}`,
    rank: slot,
  }
}
