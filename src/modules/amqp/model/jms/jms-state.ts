import type { Feature } from '../../../../base/release.ts'
import type { QueueEngine } from '../../../../broker/queues/queue-engine.ts'
import type { FeatureLevel } from '../../../../store/feature-level.ts'
import type { HostConnection } from '../types/clients.ts'
import { ProducerMarks } from './producer-marks.ts'
import { TemporaryNames } from './temporary-names.ts'

export const JMS: Feature = { name: 'jms', level: 10 }

/** What the clients of all JMS and STOMP gateways share. */
export class JmsState {
  readonly marks: ProducerMarks
  readonly temporaryNames: TemporaryNames
  /** By virtual host and client id, and by virtual host, user and connection id. */
  readonly holders = new Map<string, HostConnection & { readonly ending?: Promise<void> | undefined }>()

  constructor(engine: QueueEngine, features: FeatureLevel) {
    this.marks = new ProducerMarks(engine)
    this.temporaryNames = new TemporaryNames(engine, features)
  }
}
