import type { Clock } from '../../base/host.ts'
import { isReplaced } from '../../replication/epochs.ts'
import { type Competitor, competingMaster } from '../master-slave/competitor.ts'
import type { ReplicaGroupFile } from '../master-slave/replica-group-file.ts'
import type { GroupRequests } from '../registration/group-requests.ts'

/** How long a former master may take to notice that it was replaced. */
const NOTICE_MS_MAX = 10_000

interface NameContestParts {
  readonly clock: Clock
  readonly note: ReplicaGroupFile
  readonly requests: GroupRequests
  /** The master that this broker replaced through a promote command, if any. */
  readonly former: string | undefined
  /** Returns the ids of the epochs in this broker's log. */
  readonly epochs: () => readonly string[]
  /** Called when this broker must accept no more messages. */
  readonly standBy: (master: Competitor) => void
  /** Called when the competing master is gone, so that this broker can register under its brokerName again. */
  readonly regain: (former: string) => void
}

/**
 * Resolves a split brain between two running masters with one name: the one that was the other's slave continues. This
 * happens when a slave replaced a suspended or partitioned master. Each may still have its own NameServer.
 */
export class NameContest {
  readonly #parts: NameContestParts

  constructor(parts: NameContestParts) {
    this.#parts = parts
  }

  /** Called when all NameServers that respond list another master under this brokerName. */
  async onNameLost(holder: string): Promise<void> {
    const { clock, epochs, former, requests, standBy } = this.#parts
    const status = await requests.statusAt(holder)
    const isFormerMaster = holder === former || isReplaced(status?.epochs ?? [], epochs())
    if (isFormerMaster) clock.after(NOTICE_MS_MAX, () => void this.#settle(holder))
    else standBy(competingMaster({ address: holder, status }))
  }

  /** Called when another broker claims the name, or has it at some NameServers. */
  async onNameClaimed(address: string): Promise<void> {
    const { epochs, note, requests } = this.#parts
    const isSuccessor =
      note.isSlaveNow(address) || isReplaced(epochs(), (await requests.statusAt(address))?.epochs ?? [])
    if (isSuccessor) await this.#yieldTo(address)
  }

  /** Ends the wait for a former master to step down. If it has not, it runs RocketMQ or was started by mistake. */
  async #settle(former: string): Promise<void> {
    if (!(await this.#yieldTo(former))) this.#parts.regain(former)
  }

  /** Puts this broker into standby if a master runs at the address. @returns whether one does */
  async #yieldTo(address: string): Promise<boolean> {
    const { requests, standBy } = this.#parts
    const isMaster = (await requests.roleAt(address)) === 'master'
    if (isMaster) standBy(competingMaster({ address, status: await requests.statusAt(address) }))
    return isMaster
  }
}
