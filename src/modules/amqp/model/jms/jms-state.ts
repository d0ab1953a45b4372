import type { FormatFeature } from '../../../../base/release.ts'
import type { QueueEngine } from '../../../../broker/queues/queue-engine.ts'
import type { FeatureLevel } from '../../../../store/feature-level.ts'
import type { VhostConnection } from '../types/clients.ts'
import { ProducerSequences } from './producer-sequences.ts'
import { TemporaryNames } from './temporary-names.ts'

export const JMS_FEATURE: FormatFeature = { name: 'jms', level: 10 }

/** What the clients of all JMS and STOMP gateways share. */
export class JmsState {
  readonly marks: ProducerSequences
  readonly temporaryNames: TemporaryNames
  /**
   * The connection that has claimed each client id (per virtual host) and connection id (per virtual host and user).
   */
  readonly holders = new Map<string, VhostConnection & { readonly ending?: Promise<void> | undefined }>()

  constructor(engine: QueueEngine, features: FeatureLevel) {
    this.marks = new ProducerSequences(engine)
    this.temporaryNames = new TemporaryNames(engine, features)
  }
}
