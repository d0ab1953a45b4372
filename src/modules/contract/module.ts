import type { FeatureFactory } from '../../broker/broker.ts'
import type { AdminRequests } from './management.ts'
import type { Protocol } from './protocol.ts'

/**
 * A protocol family and everything it adds to a server; README.md describes its folders. CLI commands read only its
 * names and protocols, so the build omits its other imports from them.
 */
export interface Module {
  readonly name: string
  /** The modules whose models this module uses. They must precede it in the server's module list. */
  readonly uses?: readonly Module[]
  readonly protocols: readonly Protocol[]
  /** The module's model and other broker components, in creation order. They run even if its ports are off. */
  readonly features: readonly FeatureFactory[]
  readonly requests?: AdminRequests
  /** The first words of the module's CLI commands, each with its help line. */
  readonly nouns?: Readonly<Record<string, string>>
  /** The module's one-word CLI commands, each with its help line. */
  readonly shortcuts?: Readonly<Record<string, string>>
}
