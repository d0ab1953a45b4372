import type { Module } from '../contract/module.ts'
import { rocketmqMonitor } from './admin/monitor.ts'
import { grpc } from './grpc/protocol.ts'
import { rocketmqModel } from './model/rocketmq-model.ts'
import { rocketmq } from './remoting/protocol.ts'

/** The module for RocketMQ's clients. Every server needs it, because tools and other brokers use its main port. */
export const rocketmqModule = {
  name: 'rocketmq',
  protocols: [rocketmq, grpc],
  features: [rocketmqModel, rocketmqMonitor],
  nouns: {
    'cold-read': 'limit pulls of old messages',
    lite: 'show lite topics',
    controller: 'manage controllers, which choose masters',
    container: 'manage broker containers',
    rocksdb: 'maintain data in RocksDB',
  },
  shortcuts: {
    import: 'copy the setup, users and messages of a running RocketMQ, RabbitMQ or TernMQ cluster',
  },
} as const satisfies Module
