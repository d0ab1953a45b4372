import type { GroupLineage } from '../../../protocol/model/group-lineage.ts'
import { proofOf } from '../../../replication/stream/handshake.ts'
import type { ClusterSettings } from '../../cluster-config.ts'

/** Length of a succession proof in hex digits. Short, as a handshake carries those for all predecessor groups. */
const PROOF_LENGTH = 24

type Settings = Pick<ClusterSettings, 'brokerName' | 'haSecret'>

/** Signs and checks what a NameServer's entry claims about earlier groups, because others can write it too. */
export class SuccessionProofs {
  readonly #settings: Settings

  constructor(settings: Settings) {
    this.#settings = settings
  }

  /** Returns the token that proves a group was replaced. It is secret until then, and is valid for any successor. */
  ofReplaced(id: string): string {
    return this.#sign('replaced', id)
  }

  /** Returns the proofs for a group's NameServer entry. */
  of({ follows, id, proofs, replaces }: GroupLineage): string[] {
    const replaced = replaces.map((each) => this.ofReplaced(each))
    return [...new Set([...proofs, ...replaced, ...follows.map((each) => this.#sign('follows', id, each))])]
  }

  /** Returns an entry's claims about predecessor groups, without those that lack a valid proof. */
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
