/** Bits of a message's sysFlag, as stored in the commit log and sent as `f` or `sysFlag` in a send request. */
export const MessageSysFlag = {
  COMPRESSED: 0x1,
  MULTI_TAGS: 0x2,
  /** Two bits for the state of a transaction: 0 for none, or one of the three values below. */
  TRANSACTION_MASK: 0xc,
  TRANSACTION_PREPARED: 0x4,
  TRANSACTION_COMMIT: 0x8,
  TRANSACTION_ROLLBACK: 0xc,
  BORN_HOST_V6: 0x10,
  STORE_HOST_V6: 0x20,
  NEED_UNWRAP: 0x40,
  INNER_BATCH: 0x80,
  /** Three bits for the type of compression. 0 means zlib, because old clients do not set them. */
  COMPRESSION_MASK: 0x700,
  COMPRESSION_LZ4: 0x100,
  COMPRESSION_ZSTD: 0x200,
  COMPRESSION_ZLIB: 0x300,
} as const

/** Bits of the `sysFlag` header field of a pull request. */
export const PullSysFlag = {
  /** The request contains an offset to commit. */
  COMMIT_OFFSET: 0x1,
  /** The broker may hold the request until a message arrives. */
  SUSPEND: 0x2,
  /** The request contains its own filter expression. */
  SUBSCRIPTION: 0x4,
  CLASS_FILTER: 0x8,
  LITE_PULL: 0x10,
} as const

/** Bits of `topicSysFlag`. TernMQ stores and returns them but does not use them. */
export const TopicSysFlag = { UNIT: 0x1, UNIT_SUB: 0x2 } as const

/** Types of compression that a sysFlag can specify. */
export type Compression = 'none' | 'zlib' | 'lz4' | 'zstd'

/** Returns the compression of a body; undefined for a type that RocketMQ does not define. */
export function compressionOf(sysFlag: number): Compression | undefined {
  if ((sysFlag & MessageSysFlag.COMPRESSED) === 0) return 'none'
  switch (sysFlag & MessageSysFlag.COMPRESSION_MASK) {
    case 0:
    case MessageSysFlag.COMPRESSION_ZLIB:
      return 'zlib'
    case MessageSysFlag.COMPRESSION_LZ4:
      return 'lz4'
    case MessageSysFlag.COMPRESSION_ZSTD:
      return 'zstd'
    default:
      return undefined
  }
}
