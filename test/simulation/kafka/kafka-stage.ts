import type { Client } from '#ternmq/client/index.ts'
import type { ClientMachine } from '../cluster/client-machine.ts'
import type { Notes } from '../schedule-kind.ts'
import type { KafkaLedger } from './kafka-ledger.ts'

/** An idempotent producer fills `in`, which workers copy to `copy`. Transactions fill `out`. */
export type TopicName = 'in' | 'out' | 'copy'

/** State shared by all programs. */
export interface KafkaStage extends Notes {
  readonly ledger: KafkaLedger
  readonly partitionCounts: Readonly<Record<TopicName, number>>
  readonly transactionTimeoutMs: number
  /** The group of the workers. */
  readonly groupId: string
  /** Called when a client has sent a request to this host, and when it has the response. */
  readonly onCall?: (call: string, moment: 'sent' | 'confirmed', host: string) => void
  /** Called while a producer has nothing to do. */
  readonly onIdle?: (machine: ClientMachine) => void
  /** Addresses of the machines that may have a broker. */
  readonly hosts: () => readonly string[]
  /** See `Servers`. */
  readonly mayRetire: () => boolean
  /** See `Servers`. */
  readonly hasLost: () => boolean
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
