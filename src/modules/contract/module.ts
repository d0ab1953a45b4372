import type { FeatureFactory } from '../../broker/broker.ts'
import type { AdminRequests } from './management.ts'
import type { Protocol } from './protocol.ts'

/**
 * A family of protocols with all that it adds to a server. README.md describes its folders. Commands read only its names
 * and protocols, and the build leaves its other imports out of them.
 */
export interface Module {
  readonly name: string
  /** The modules whose models it uses. They must precede it in the list of a server. */
  readonly uses?: readonly Module[]
  readonly protocols: readonly Protocol[]
  /** Its model, and its other parts of each broker, in the order of their creation. They run also without a port. */
  readonly features: readonly FeatureFactory[]
  readonly requests?: AdminRequests
  /** The first words of its commands, with their lines in the help. */
  readonly nouns?: Readonly<Record<string, string>>
  /** The same for its commands that have only one word. */
  readonly shortcuts?: Readonly<Record<string, string>>
}
