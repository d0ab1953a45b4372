import type { GroupLineage } from '../../../protocol/model/group-lineage.ts'
import { proofOf } from '../../../replication/stream/handshake.ts'
import type { ClusterSettings } from '../../cluster-config.ts'

/** In hex digits. A handshake must have room for the proofs of a lineage. */
const PROOF_LENGTH = 24

type Settings = Pick<ClusterSettings, 'brokerName' | 'haSecret'>

/** Signs and checks what a NameServer's entry claims about earlier groups, because others can write it too. */
export class SuccessionProofs {
  readonly #settings: Settings

  constructor(settings: Settings) {
    this.#settings = settings
  }

  /** It is secret until the group is replaced. That is final, so the proof names no successor. */
  ofReplaced(id: string): string {
    return this.#sign('replaced', id)
  }

  /** The proofs for the entry of a group. */
  of({ follows, id, proofs, replaces }: GroupLineage): string[] {
    const replaced = replaces.map((each) => this.ofReplaced(each))
    return [...new Set([...proofs, ...replaced, ...follows.map((each) => this.#sign('follows', id, each))])]
  }

  /** An entry without the claims that it does not prove. */
  provenPart({ follows, id, proofs, replaces }: GroupLineage): GroupLineage {
    return {
      id,
      replaces: replaces.filter((each) => proofs.includes(this.ofReplaced(each))),
      follows: follows.filter((each) => proofs.includes(this.#sign('follows', id, each))),
      replacedBy: '',
      proofs: [],
    }
  }

  #sign(...claim: string[]): string {
    const { brokerName, haSecret } = this.#settings
    return proofOf(haSecret, 'lineage', [JSON.stringify([brokerName, ...claim])]).slice(0, PROOF_LENGTH)
  }
}
