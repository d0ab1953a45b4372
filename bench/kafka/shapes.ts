/** Topics with their clients. */
export interface Shape {
  readonly name: string
  readonly topics: number
  readonly partitions: number
  /** 0: JSON order events with unique keys. Other values are random, and have no key. */
  readonly sizeBytes: number
  readonly codec: 'none' | 'lz4' | 'zstd'
  readonly batchBytes: number
  readonly groups: number
  /** Records per second while the groups follow the producer. 0: not measured. */
  readonly livePerS: number
  /** TernMQ's default. Kafka has no such index. */
  readonly hasKeyIndex: boolean
  /** Whether the server requires TLS, a user and permissions. */
  readonly isSecure: boolean
}

const PLAIN: Omit<Shape, 'name'> = {
  topics: 1,
  partitions: 4,
  sizeBytes: 1024,
  codec: 'none',
  batchBytes: 16_384,
  groups: 1,
  livePerS: 0,
  hasKeyIndex: true,
  isSecure: false,
}
const LZ4 = { ...PLAIN, sizeBytes: 0, codec: 'lz4', batchBytes: 65_536 } as const

/** For clusters. 12 partitions divide evenly among two groups and among three nodes. */
export const CLUSTER_SHAPES: readonly Shape[] = [
  { ...PLAIN, name: '1 KiB', partitions: 12, livePerS: 10_000 },
  { ...LZ4, name: 'lz4', partitions: 12 },
]

export const SHAPES: readonly Shape[] = [
  { ...PLAIN, name: '1 KiB' },
  { ...PLAIN, name: '100 B', sizeBytes: 100 },
  { ...LZ4, name: 'lz4', livePerS: 5000 },
  { ...LZ4, name: 'lz4, no key index, 3 groups', hasKeyIndex: false, groups: 3, livePerS: 5000 },
  { ...LZ4, name: 'zstd', codec: 'zstd' },
  { ...LZ4, name: 'zstd, no key index', codec: 'zstd', hasKeyIndex: false },
  { ...LZ4, name: 'lz4, 1,000 partitions', partitions: 1000, batchBytes: 16_384, livePerS: 500 },
  { ...LZ4, name: 'lz4, TLS and ACL', livePerS: 5000, isSecure: true },
  // workloads of the OpenMessaging Benchmark, at lower rates and with one client on each side
  { ...PLAIN, name: 'OMB 16 partitions, 1 KiB', partitions: 16, livePerS: 10_000 },
  { ...PLAIN, name: 'OMB 16 partitions, 100 B', partitions: 16, sizeBytes: 100, livePerS: 50_000 },
  { ...PLAIN, name: 'OMB 64 KiB', partitions: 1, sizeBytes: 65_536, livePerS: 500 },
  { ...PLAIN, name: 'OMB 100 topics, 3 groups', topics: 100, partitions: 1, groups: 3, livePerS: 2000 },
  { ...PLAIN, name: 'OMB 1,000 topics', topics: 1000, partitions: 1, livePerS: 1000 },
]
