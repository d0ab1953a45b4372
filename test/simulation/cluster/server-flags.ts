import { CONNECTIONS_MAX } from './bounds.ts'
import { CHECKS_MAX } from './cluster-ledger.ts'

/** Settings of all simulated servers: small files and short delays. */
export const flags = {
  storePathRootDir: '/store',
  mappedFileSizeCommitLog: String(256 * 1024),
  mappedFileSizeConsumeQueue: '2000',
  maxHashSlotNum: '100',
  maxIndexNum: '400',
  tailMemoryBytes: String(2 * 1024 * 1024),
  cacheMemoryBytes: String(1024 * 1024),
  messageDelayLevel: '1s 1s 2s 2s 3s 3s 4s 4s 5s 5s 6s 6s 7s 7s 8s 8s 9s 9s',
  transactionTimeOut: '2000',
  transactionCheckInterval: '2000',
  transactionCheckMax: String(CHECKS_MAX),
  fileReservedTime: '1000000',
  connectionsPerAddressMax: String(CONNECTIONS_MAX),
  autoCreateTopicEnable: 'true',
  defaultTopicQueueNums: '2',
} as const
