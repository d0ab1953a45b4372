import { ClientError } from '../../../client/client-error.ts'
import type { RaftStatus, ReplicaStatus, StoreSummary } from '../../../protocol/body/replication-status.ts'
import { majorityOf } from '../../../protocol/model/majority.ts'
import { hasLeader } from '../../cluster/raft-leader.ts'

/** A Raft member that is still running, and whose store a recovery can use. */
export interface Survivor {
  readonly address: string
  readonly self: ReplicaStatus
  readonly raft: RaftStatus
  readonly store: StoreSummary
}

export interface RecoveryPlan {
  /** The running members, the one with the best store first. */
  readonly survivors: readonly Survivor[]
  readonly chosen: Survivor
  /** Whether the chosen Raft group still has a majority and continues. Otherwise the recovery starts a new group. */
  readonly keepsGroup: boolean
  /** The members of the chosen Raft group whose stores could not be compared with those of the running members. */
  readonly lost: readonly string[]
  /** Running members whose messages are discarded: those of other Raft groups, and those with a newer log. */
  readonly passedOver: readonly Survivor[]
}

/**
 * Chooses the member whose store the recovered group continues with.
 * @param from the address or name of the member that the operator chose
 * @throws ClientError refused, notFound
 */
export function planRecovery(found: readonly Survivor[], from: string | undefined): RecoveryPlan {
  const led = found.find(({ raft }) => hasLeader(raft))
  if (led)
    throw refusedError(
      `${led.raft.leader} leads the group at ${led.address}, so nothing needs a recovery. To replace a lost member, start it with an empty folder. To give up that group, stop its members first`,
    )
  const survivors = found.toSorted(byNewestLog)
  const filled = survivors.filter(({ self, store }) => self.logEnd > 0 || store.lastIndex > 0)
  const chosen = from === undefined ? bestSurvivorOf(filled) : findSurvivor(survivors, from)
  const isOfGroup = ({ store }: Survivor): boolean => store.groupId === chosen.store.groupId
  const keepsGroup = hasMajority(chosen) && chosen.raft.isFenced === true && !chosen.raft.lineage?.replacedBy
  if (from === undefined && hasMajority(chosen) && !chosen.raft.isFenced)
    throw refusedError(
      'A majority of the group runs, and should elect a leader. See: ternmq broker replication. To recover anyway, choose a store with --from',
    )
  const compared = [chosen, ...filled.filter(isOfGroup)].map(({ raft }) => raft.name)
  return {
    survivors,
    chosen,
    keepsGroup,
    lost: chosen.raft.members.map(({ name }) => name).filter((name) => !compared.includes(name)),
    passedOver: filled.filter((each) => !isOfGroup(each) || (!keepsGroup && byNewestLog(each, chosen) < 0)),
  }
}

/** Compares logs as Raft elections do. A deposed leader can have the longest log and still lack committed messages. */
function byNewestLog(one: Survivor, other: Survivor): number {
  return (
    Number(one.self.isDiverged) - Number(other.self.isDiverged) ||
    other.store.lastTerm - one.store.lastTerm ||
    other.store.lastIndex - one.store.lastIndex ||
    Number(one.store.isDamaged) - Number(other.store.isDamaged) ||
    other.self.logEnd - one.self.logEnd
  )
}

function bestSurvivorOf(filled: readonly Survivor[]): Survivor {
  const current = filled.filter(({ raft }) => !raft.lineage?.replacedBy)
  const [best] = current
  if (filled.length === 0)
    throw refusedError(
      'The running members have empty stores. Start a member that has messages, or restore a backup',
    )
  const stores = filled.map(storeText).join('; ')
  if (!best || best.raft.isFenced)
    throw refusedError(
      `Another group has taken over, and may have newer messages. Start it, or choose a store with --from: ${stores}`,
    )
  const isComparable = ({ store }: Survivor): boolean =>
    store.groupId === best.store.groupId && store.lastIndex > 0
  if (current.length > 1 && !current.every(isComparable))
    throw refusedError(
      `The stores cannot be compared, because they lack a common Raft log. Choose one with --from: ${stores}`,
    )
  if (best.store.isDamaged && current.some(({ store }) => !store.isDamaged))
    throw refusedError(`The newest store is damaged. Choose one with --from: ${stores}`)
  return best
}

function findSurvivor(survivors: readonly Survivor[], from: string): Survivor {
  const [first, second] = survivors.filter(({ address, raft }) => address === from || raft.name === from)
  if (first && !second) return first
  throw new ClientError(
    'notFound',
    `--from must name one running member, got ${from}. These run: ${survivors.map(storeText).join('; ')}`,
  )
}

function hasMajority({ raft }: Survivor): boolean {
  return raft.reachableCount >= majorityOf(raft.voterCount)
}

export function storeText({ address, raft, self, store }: Survivor): string {
  const place =
    store.groupId === ''
      ? 'no group'
      : `group ${store.groupId}, term ${store.lastTerm}, entry ${store.lastIndex}`
  return `${raft.name} at ${address} (${place}, log end ${self.logEnd}${store.isDamaged ? ', damaged' : ''})`
}

function refusedError(text: string): ClientError {
  return new ClientError('refused', text)
}
