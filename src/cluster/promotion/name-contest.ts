import type { Clock } from '../../base/host.ts'
import { isReplaced } from '../../replication/epochs.ts'
import { type Competitor, competingMaster } from '../master-slave/competitor.ts'
import type { GroupNote } from '../master-slave/group-note.ts'
import type { GroupRequests } from '../registration/group-requests.ts'

/** How long a former master may take to notice that it was replaced. */
const NOTICE_MS_MAX = 10_000

interface Parts {
  readonly clock: Clock
  readonly note: GroupNote
  readonly requests: GroupRequests
  /** The master that this broker replaced by a command; undefined if there is none. */
  readonly former: string | undefined
  /** Ids of the periods of the log of this broker. */
  readonly epochs: () => readonly string[]
  /** Called when this broker must accept no more messages. */
  readonly standBy: (master: Competitor) => void
  /** Called when the other broker is gone, so that this one gets its name back. */
  readonly regain: (former: string) => void
}

/**
 * Decides which of two running masters with one name continues: the one that was a slave of the
 * other. This happens when a master was suspended or cut off while a slave replaced it. Each may
 * still be registered with a NameServer of its own.
 */
export class NameContest {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Called when all NameServers that respond have another master. */
  async lost(holder: string): Promise<void> {
    const { clock, epochs, former, requests, standBy } = this.#parts
    const status = await requests.statusAt(holder)
    const isFormerMaster = holder === former || isReplaced(status?.epochs ?? [], epochs())
    if (isFormerMaster) clock.after(NOTICE_MS_MAX, () => void this.#settle(holder))
    else standBy(competingMaster({ address: holder, status }))
  }

  /** Called when another broker claims the name, or has it at some NameServers. */
  async wanted(address: string): Promise<void> {
    const { epochs, note, requests } = this.#parts
    const isSuccessor =
      note.isSlaveNow(address) || isReplaced(epochs(), (await requests.statusAt(address))?.epochs ?? [])
    if (isSuccessor) await this.#yieldTo(address)
  }

  /** A former master that has not noticed by now runs RocketMQ, or was started by mistake. */
  async #settle(former: string): Promise<void> {
    if (!(await this.#yieldTo(former))) this.#parts.regain(former)
  }

  /** @returns whether a master runs there */
  async #yieldTo(address: string): Promise<boolean> {
    const { requests, standBy } = this.#parts
    const isMaster = (await requests.roleAt(address)) === 'master'
    if (isMaster) standBy(competingMaster({ address, status: await requests.statusAt(address) }))
    return isMaster
  }
}
