import type { Lab } from '../lab.ts'
import type { Network } from './network.ts'

export interface Plan {
  readonly network: Network
  readonly seed: string
  /** Changes of the leader. Undefined in the short form, which has each of its faults once. */
  readonly changeCount: number | undefined
  /** These three are for the scenarios with a catalogue. */
  readonly replacementCount: number
  readonly downMs: number
  readonly electionMs: number
  /** For the scenario `partitions`. */
  readonly faultNames: readonly string[]
  readonly print: (line: string) => void
}

export interface Scenario {
  readonly name: string
  /** Description for `--help`. */
  readonly about: string
  /** Whether the short form leaves it out, because it takes long or depends on the speed of the machine. */
  readonly isLong?: boolean
  /** Installs what only this scenario needs, before the run leaves the machine's network. */
  readonly install?: (logDir: string) => Promise<void>
  readonly run: (lab: Lab, plan: Plan) => Promise<void>
}
