/** Index bytes per message: one consume queue entry, and one key index entry for the message id. */
const ENTRY_BYTES = 20 + 20

/** The usable share of a disk: the default of `diskMaxUsedSpaceRatio`, above which the disk counts as a problem. */
export const DISK_SHARE = 0.75

export const SECONDS_PER_DAY = 86_400

/** The workload that a planned cluster must handle. */
export interface Workload {
  /** The workload's messages per second, averaged over a day. */
  readonly rate: number
  readonly peakRate: number
  readonly days: number
  readonly replicas: number
  /** The number of consumer groups, each of which reads all messages. */
  readonly groups: number
  /** Share of CPU, disk speed and network that the peak may use. */
  readonly loadShare: number
}

/** The resources that one message costs its master or leader. */
export interface MessageCost {
  readonly sendUs: number
  readonly readUs: number
  readonly recordBytes: number
}

/** The resources that one machine provides. */
export interface MachineResources {
  readonly cores: number
  readonly diskBytes: number
  readonly writeBytesPerS: number
  readonly networkBytesPerS: number
}

export type Resource = 'cpu' | 'diskSpace' | 'diskSpeed' | 'network'

/** Demand and capacity for one resource, in cores, bytes, or bytes per second. */
export interface ResourceLimit {
  /** The amount of this resource that all masters or leaders need together. */
  readonly needed: number
  /** The amount of this resource that one machine may supply. */
  readonly perMachine: number
  /** `needed / perMachine`: the number of machines for one copy of the messages. */
  readonly machines: number
}

export interface Sizing {
  readonly limits: Readonly<Record<Resource, ResourceLimit>>
  /** The resource that needs the most machines. */
  readonly tightest: Resource
  /** Bytes on disk per message. */
  readonly storedBytes: number
  /** How many times a master or leader sends each message, to consumers and replicas. */
  readonly copiesOut: number
  /** The number of machine sets. The machines of one set replicate each other, and hold a part of the messages. */
  readonly sets: number
  /** The number of brokers on each machine. */
  readonly shards: number
  readonly machines: number
  readonly brokers: number
}

/**
 * Calculates the size of a cluster. After a failure, one machine of a replica set can lead all its shards, so each must
 * handle a leader's load. A follower needs less of everything except disk.
 */
export function sizingOf(demand: Workload, cost: MessageCost, supply: MachineResources): Sizing {
  const { days, groups, loadShare, peakRate, rate, replicas } = demand
  const storedBytes = cost.recordBytes + ENTRY_BYTES
  // Count at least one copy: even if nothing is sent out, each message comes in once over the full-duplex link.
  const copiesOut = Math.max(groups + replicas - 1, 1)
  const limits = {
    cpu: resourceLimit((peakRate * (cost.sendUs + groups * cost.readUs)) / 1e6, supply.cores * loadShare),
    diskSpace: resourceLimit(rate * SECONDS_PER_DAY * days * storedBytes, supply.diskBytes * DISK_SHARE),
    diskSpeed: resourceLimit(peakRate * storedBytes, supply.writeBytesPerS * loadShare),
    network: resourceLimit(peakRate * cost.recordBytes * copiesOut, supply.networkBytesPerS * loadShare),
  }
  const tightest = (Object.keys(limits) as Resource[]).reduce((one, other) =>
    limits[other].machines > limits[one].machines ? other : one,
  )
  const sets = ceilWithTolerance(limits[tightest].machines)
  // A broker process uses only one core, so run one broker (shard) for each core that is needed.
  const shards = ceilWithTolerance(limits.cpu.needed / sets / loadShare)
  const machines = sets * replicas
  return { limits, tightest, storedBytes, copiesOut, sets, shards, machines, brokers: machines * shards }
}

function resourceLimit(needed: number, perMachine: number): ResourceLimit {
  return { needed, perMachine, machines: needed / perMachine }
}

/** Rounds up, ignoring floating-point error. */
function ceilWithTolerance(ratio: number): number {
  return Math.max(Math.ceil(ratio - 1e-9), 1)
}
