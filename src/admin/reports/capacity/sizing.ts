/** An entry in a consume queue, and one in the key index for the id of the message. */
const ENTRY_BYTES = 20 + 20

/** The default of `diskMaxUsedSpaceRatio`. Above it, the disk counts as a problem. */
export const DISK_SHARE = 0.75

export const DAY_S = 86_400

/** What a cluster must carry. */
export interface Demand {
  /** Messages per second, as the average of a day. */
  readonly rate: number
  readonly peakRate: number
  readonly days: number
  readonly replicas: number
  /** Consumer groups that each read all messages. */
  readonly groups: number
  /** Share of CPU, disk speed and network that the peak may use. */
  readonly loadShare: number
}

/** What one message costs its master or leader. */
export interface Cost {
  readonly sendUs: number
  readonly readUs: number
  readonly recordBytes: number
}

/** What one machine has. */
export interface Supply {
  readonly cores: number
  readonly diskBytes: number
  readonly writeBytesPerS: number
  readonly networkBytesPerS: number
}

export type Resource = 'cpu' | 'diskSpace' | 'diskSpeed' | 'network'

/** In cores, bytes, or bytes per second. */
export interface Limit {
  /** What all masters or leaders need together. */
  readonly needed: number
  /** What one machine may give. */
  readonly perMachine: number
  /** Their ratio: machines for one copy of the messages. */
  readonly machines: number
}

export interface Sizing {
  readonly limits: Readonly<Record<Resource, Limit>>
  /** The resource that needs the most machines. */
  readonly tightest: Resource
  /** Bytes on disk per message. */
  readonly storedBytes: number
  /** How often a master or leader sends each message. */
  readonly copiesOut: number
  /** Sets of `replicas` machines. Each has a share of the messages. */
  readonly sets: number
  /** Brokers on each machine. */
  readonly shards: number
  readonly machines: number
  readonly brokers: number
}

/**
 * Calculates the size of a cluster. After a failure one machine of a set can lead all its shards, so each
 * must carry the load of a leader. A follower needs less of everything but the disk.
 */
export function sizingOf(demand: Demand, cost: Cost, supply: Supply): Sizing {
  const { days, groups, loadShare, peakRate, rate, replicas } = demand
  const storedBytes = cost.recordBytes + ENTRY_BYTES
  // a link carries both directions at once, and each message comes in once
  const copiesOut = Math.max(groups + replicas - 1, 1)
  const limits = {
    cpu: limit((peakRate * (cost.sendUs + groups * cost.readUs)) / 1e6, supply.cores * loadShare),
    diskSpace: limit(rate * DAY_S * days * storedBytes, supply.diskBytes * DISK_SHARE),
    diskSpeed: limit(peakRate * storedBytes, supply.writeBytesPerS * loadShare),
    network: limit(peakRate * cost.recordBytes * copiesOut, supply.networkBytesPerS * loadShare),
  }
  const tightest = (Object.keys(limits) as Resource[]).reduce((one, other) =>
    limits[other].machines > limits[one].machines ? other : one,
  )
  const sets = wholeOf(limits[tightest].machines)
  // a broker uses one core
  const shards = wholeOf(limits.cpu.needed / sets / loadShare)
  const machines = sets * replicas
  return { limits, tightest, storedBytes, copiesOut, sets, shards, machines, brokers: machines * shards }
}

function limit(needed: number, perMachine: number): Limit {
  return { needed, perMachine, machines: needed / perMachine }
}

/** Rounds up, but not for an error of floating-point numbers. */
function wholeOf(ratio: number): number {
  return Math.max(Math.ceil(ratio - 1e-9), 1)
}
