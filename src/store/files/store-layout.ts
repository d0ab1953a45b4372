// The files that several parts of the store use. docs/protocol/storage.md has RocketMQ's formats.
import { StoreFile } from '../../base/store-file.ts'

export const LOG_FOLDER = new StoreFile('commitlog/', {
  about:
    'records of all messages, with the sorted ones in `segments/`, unless `storePathCommitLog` names other folders',
  detectedBy: 'checksums',
  repairedFrom: 'replica',
  backup: 'log',
})

export const QUEUES_FOLDER = new StoreFile('consumequeue/', {
  about: 'queue entries',
  detectedBy: 'checksums',
  repairedFrom: 'log',
  backup: 'leftOut',
  removedBy: 'logReset',
})

export const INDEX_FOLDER = new StoreFile('index/', {
  about: 'key index',
  detectedBy: 'checksums',
  repairedFrom: 'log',
  backup: 'leftOut',
  removedBy: 'logReset',
})

export const JOURNAL_FOLDER = new StoreFile('ternmq/journal/', {
  about: 'changes of the tables since their files were written',
  detectedBy: 'twin',
  repairedFrom: 'twin',
})

export const TWINS_FOLDER = new StoreFile('ternmq/twins/', {
  about: 'twins of the tables and of their journal',
  detectedBy: 'checksums',
  repairedFrom: 'scratch',
  backup: 'leftOut',
})
