import type { Client } from '#ternmq/client/index.ts'
import type { ClientMachine } from '../cluster/client-machine.ts'
import type { Notes } from '../schedule-kind.ts'
import type { KafkaLedger } from './kafka-ledger.ts'

/** The partitions of each topic. An idempotent producer fills `in`, which workers copy to `copy`. Transactions fill `out`. */
export const TOPICS = { in: 1, out: 3, copy: 2 } as const

export type TopicName = keyof typeof TOPICS

export const TRANSACTION_TIMEOUT_MS = 8000

/** State shared by all programs. */
export interface KafkaStage extends Notes {
  readonly ledger: KafkaLedger
  /** Addresses of the machines that may have a broker. */
  readonly hosts: () => readonly string[]
  /** See `Servers`. */
  readonly mayRetire: () => boolean
  isSending: boolean
  /** Whether all faults have ended. */
  isCalm: boolean
  /** The first error of a program. It ends the schedule. */
  failure: unknown
}

export type Program = (client: Client, machine: ClientMachine) => Promise<void>

/** Lets an error of a program end the schedule. */
export function watched(stage: KafkaStage, program: (machine: ClientMachine) => Promise<void>): Program {
  return (_, machine) =>
    program(machine).catch((error) => {
      stage.failure ??= error
    })
}
