import type { Module } from '../contract/module.ts'
import { kafka } from './gateway/protocol.ts'
import { kafkaState } from './model/kafka-state.ts'

/** The module that serves Kafka clients. */
export const kafkaModule = {
  name: 'kafka',
  protocols: [kafka],
  features: [kafkaState],
} as const satisfies Module
