import assert from 'node:assert/strict'
import { randomFraction } from '../../../base/host/simulated/random-range.ts'
import type { SeededRandom } from '../../../base/host/simulated/seeded-random.ts'
import type { GroupState } from '../../../protocol/catalogue/group-report.ts'
import { majorityOf } from '../../../protocol/model/majority.ts'

const STAGES = ['joining', 'learner', 'voter', 'complete'] as const

interface ModelMember {
  readonly name: string
  readonly machine: string
  readonly peerAddress: string
  stage: (typeof STAGES)[number] | 'removed'
  isUp: boolean
}

/** A Raft group without messages. A change of its roster takes effect later, or is lost with its leader. */
export class ModelGroup {
  readonly members: ModelMember[] = []
  leader = 'n0'
  preferred: string[] = []
  #removing: ModelMember | undefined

  get seated(): ModelMember[] {
    return this.members.filter(({ stage }) => stage !== 'joining' && stage !== 'removed')
  }

  get isLed(): boolean {
    const voters = this.seated.filter(({ stage }) => stage !== 'learner')
    const running = voters.filter(({ isUp }) => isUp)
    return running.length >= majorityOf(voters.length) && running.some(({ name }) => name === this.leader)
  }

  state(): GroupState {
    if (!this.isLed) throw new Error('no leader')
    const { leader, preferred, seated } = this
    const members = this.members.map((member) => ({
      ...member,
      isSeated: seated.includes(member),
      isVoting: member.isUp && (member.stage === 'voter' || member.stage === 'complete'),
      isInSync: this.#complete.includes(member),
      problem: '',
    }))
    return { leader, preferred, members: members.filter(({ isSeated, isUp }) => isSeated || isUp) }
  }

  renouncePreference(): void {
    this.preferred = this.preferred.filter((name) => name !== this.leader)
  }

  transfer(name: string): void {
    if (this.preferred[0] === this.leader) throw new Error('see preferredLeaderId')
    if (this.#complete.some((each) => each.name === name && each !== this.#removing)) this.leader = name
  }

  /** Unlike a real leader, it does not protect the majority. */
  remove(name: string): void {
    if (this.#removing || name === this.leader) throw new Error('busy')
    this.#removing = this.seated.find((each) => each.name === name)
  }

  advance(random: SeededRandom): void {
    if (!this.isLed) {
      this.#removing = undefined
      this.leader = this.#complete[0]?.name ?? this.leader
    } else if (!this.#removing) this.#copy(random)
    else if (randomFraction(random) < 0.5) {
      this.#removing.stage = 'removed'
      this.#removing = undefined
      assert.ok(this.seated.length >= 3, 'the group has shrunk')
    }
  }

  #copy(random: SeededRandom): void {
    for (const member of this.members)
      if (
        member.isUp &&
        member.stage !== 'removed' &&
        member.stage !== 'complete' &&
        randomFraction(random) < 0.5
      )
        member.stage = STAGES[STAGES.indexOf(member.stage) + 1] ?? 'complete'
  }

  get #complete(): ModelMember[] {
    return this.members.filter(({ isUp, stage }) => isUp && stage === 'complete')
  }
}
