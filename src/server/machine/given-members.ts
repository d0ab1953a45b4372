import { peerEntriesOf } from '../../cluster/raft/raft-peers.ts'
import { PORT_DISTANCE } from '../../protocol/catalogue/machines.ts'
import type { Config } from '../config/settings.ts'
import type { Member } from './machine-state.ts'
import { peersText } from './peer-lists.ts'

/** The brokers of `ternmq start`. A count is undefined without its option. */
export interface Layout {
  readonly shards: number | undefined
  readonly replicas: number | undefined
}

/** Returns the brokers that a command line describes, by shard and then by member. Those of `--replicas` lack their peers. */
export function givenMembers(config: Config, { replicas, shards }: Layout): Member[] {
  return Array.from({ length: shards ?? 1 }).flatMap((_, shard) => {
    const single = shardOf(config, shards === undefined ? undefined : shard)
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

/** Returns the address of a slot on the machine whose slot 0 has this `host:port`. */
export function addressInSlot(first: string, slot: number): string {
  return first.replace(/\d+$/, (port) => String(Number(port) && Number(port) + PORT_DISTANCE * slot))
}

function shardOf(config: Config, shard: number | undefined): Member {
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
