import { messageOf } from '../../../base/errors.ts'
import type { Scope } from '../../../base/scope.ts'
import type { Broker } from '../../../broker/broker.ts'
import { isMemberUp } from '../../../protocol/body/replication-status.ts'
import { GROUP_REPORT, type GroupReport, type GroupState } from '../../../protocol/catalogue/group-report.ts'
import { requiredSafeguards, safeguardsOf } from '../../../protocol/catalogue/safeguards.ts'
import type { HandlersByCode } from '../../../protocol/frame/request.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import type { CatalogueParticipant } from '../../catalogue/participant.ts'
import { ANSWER_MS } from '../../catalogue/survey.ts'
import { GroupMover } from './group-mover.ts'

const TICK_MS = 500

/** Runs a `GroupMover` at the leader of a Raft group, and reports to the catalogue keeper. */
export function moveMembers(own: CatalogueParticipant, scope: Scope): void {
  const { broker, cluster, membership } = own
  const changes = cluster.memberChanges
  if (!changes) return
  const mover = new GroupMover({ catalogue: broker.catalogue, changes, state: () => stateOf(own) })
  const { brokerClusterName, dLegerGroup, mappedFileSizeCommitLog } = membership.settings
  // `isFirst` is only a default: the keeper replaces it with the value in the old member's assignment, if any.
  const traits = { brokerClusterName, dLegerGroup, mappedFileSizeCommitLog, isFirst: true }
  const report = async (): Promise<GroupReport> => {
    const bytesLeft = Math.max(storedBytesOf(broker) - (await storedBytesAt(own, mover.newMember)), 0)
    // Raft members ignore `flushDiskType`.
    const { flushDiskType: _ignored, ...safeguards } = requiredSafeguards(
      membership.settings,
      broker.store.features.state,
    )
    return {
      ...mover.report(),
      traits,
      bytesLeft,
      safeguards,
      copied: safeguardsOf(membership.storedSettings),
    }
  }
  scope.onClose(cluster.calls.serve(GROUP_REPORT, report))
  scope.every(TICK_MS, () => mover.tick())
}

export function moverHandlers({ broker, cluster }: CatalogueParticipant): HandlersByCode {
  return {
    [RequestCode.TERN_GET_GROUP_REPORT]: (request) => cluster.calls.respond(GROUP_REPORT, request),
    [RequestCode.TERN_GET_STORED_BYTES]: () => ({ extFields: { bytes: String(storedBytesOf(broker)) } }),
  }
}

function stateOf({ broker, cluster }: CatalogueParticipant): GroupState {
  const raft = broker.replication?.status().raft
  if (!raft || raft.leader !== raft.name) return GROUP_REPORT.unserved()
  const nodes = cluster.nodes()
  const members = raft.members.map((member) => {
    const { isInSync, name, problem, raftAddress, role } = member
    const node = nodes.find((each) => each.name === name)
    // Also require recent contact, because a hung member keeps its connection and its last report.
    const isUp = isMemberUp(member) && node?.isHeard === true
    return {
      ...{ name, isUp, problem, peerAddress: raftAddress },
      isSeated: node?.isInRoster === true,
      isVoting: isUp && (role === 'LEADER' || role === 'FOLLOWER'),
      isInSync: isUp && isInSync,
    }
  })
  return { leader: raft.leader, preferred: cluster.memberChanges?.preferredLeaders() ?? [], members }
}

/** Returns the size of log and segments. A member's lag is no substitute: it ignores segments and deleted log files. */
function storedBytesOf({ store: { log, segments } }: Broker): number {
  return log.end - log.minOffset + segments.bytes
}

/** Requests the stored bytes of another member. Returns 0 if they are unknown. */
async function storedBytesAt(
  { broker, cluster }: CatalogueParticipant,
  member: string | undefined,
): Promise<number> {
  const address = cluster.nodes().find(({ isHeard, name }) => isHeard && name === member)?.address
  if (!address) return 0
  try {
    const response = await cluster.client.invoke(
      address,
      { code: RequestCode.TERN_GET_STORED_BYTES },
      ANSWER_MS,
    )
    return Number(response.extFields.bytes ?? 0)
  } catch (error) {
    broker.host.log.debug({ member, error: messageOf(error) }, 'could not read the progress of a new member')
    return 0
  }
}
