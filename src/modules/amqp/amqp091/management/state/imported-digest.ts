import type { FeatureFactory } from '../../../../../broker/broker.ts'
import type { BrokerFeature } from '../../../../../broker/tables/lifecycle/broker-feature.ts'

const DEFINITION_KIND = 20

export interface ImportedDigest extends BrokerFeature {
  get(): string | undefined
  set(digest: string): void
}

/** Identifies the last import of `amqpDefinitionsFile`, so that a leader change does not repeat it. */
export const importedDigest: FeatureFactory<ImportedDigest> = {
  name: 'imported definitions',
  create({ queues }) {
    let last: string | undefined
    const apply = (digest?: string): void => {
      last = digest
    }
    queues.addDefinitions({
      kind: DEFINITION_KIND,
      apply,
      clear: apply,
      checkpointItems: () => (last ? [last] : []),
    })
    return {
      get: () => last,
      set(digest) {
        queues.define(DEFINITION_KIND, digest)
        apply(digest)
      },
    }
  },
}
