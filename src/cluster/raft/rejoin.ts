import type { Random } from '../../base/host.ts'
import { highestOf } from '../../base/lists.ts'
import type { MemberReport } from '../../replication/raft/links/member-report.ts'
import { isBefore, laterOf } from '../../replication/raft/log/entry.ts'
import type { NodeState } from '../../replication/raft/log/journal-format.ts'
import type { RaftFolderContent } from '../../replication/raft/log/raft-folder.ts'
import { isReplaced, votersOf } from '../../replication/raft/log/roster.ts'
import type { Seal } from '../../replication/raft/log/seal.ts'

interface RejoinParts {
  readonly name: string
  readonly random: Random
  /** The reports of all other members. Undefined for one that cannot be reached. */
  readonly reports: readonly (MemberReport | undefined)[]
}

/**
 * Decides when a member that lost its Raft log may rejoin: when another member has all that it may have confirmed.
 * Until then its commit log stays untouched, as it may be the last copy.
 * @returns the state for its next Raft journal; undefined while it must wait
 */
export function rejoinedState(
  found: RaftFolderContent,
  { name, random, reports }: RejoinParts,
): NodeState | undefined {
  if (found.kind === 'journal' || (found.kind === 'nothing' ? !found.seal : found.divergence))
    return undefined
  const running = reports
    .flatMap((each) => (each?.standing === 'running' ? each : []))
    .filter(({ groupId }) => groupId === (found.seal?.groupId ?? groupId))
  // Trust the seal file (term, vote, log end) only if the Raft folder exists. Otherwise it may be outdated.
  const seal = found.kind === 'damaged' ? found.seal : undefined
  const term = highestOf(running.map((each) => each.term))
  const leader = running.find((each) => each.isServing && each.term === term)
  const reachesAll = reports.every((each) => each !== undefined && each.standing !== 'paused')
  const witness = leader ?? (seal && reachesAll ? bestVoter(running, seal) : undefined)
  if (!witness) return undefined
  const { groupId, last, roster } = witness
  const state = { groupId, name, positionMin: last, isInDoubt: false, unsyncedBoot: undefined }
  const hasSeat = roster.seats.some(
    (each) => each.node === seal?.node && each.name === name && !isReplaced(roster, each.node),
  )
  // This member's past votes are unknown, so it joins as a new node.
  if (!seal || !hasSeat) return leader && { ...state, node: Math.max(random.u32(), 1), term: 0, vote: 0 }
  // Wait, because this member's lost vote may have helped to replace the leader of an earlier term.
  if (term < seal.last.term && !reachesAll) return undefined
  // Record a vote for this member itself, so that it cannot vote twice if its real vote in this term was not saved.
  return { ...state, node: seal.node, term: Math.max(term, seal.term), vote: seal.node }
}

/** Returns the voter with the most recent log, unless that log ends before the one that this member has lost. */
function bestVoter(running: readonly MemberReport[], seal: Seal): MemberReport | undefined {
  const voters = running.filter(({ node, roster }) => votersOf(roster).includes(node))
  const best = voters.map(({ last }) => last).reduce(laterOf, seal.last)
  return voters.find(({ last }) => !isBefore(last, best))
}
