// This bundle has the code that a process loads only if it belongs to a catalogue.

import { CLUSTER } from '../protocol/catalogue/cluster.ts'
import { DISPUTES } from '../protocol/catalogue/disputes.ts'
import { GROUPS } from '../protocol/catalogue/groups.ts'
import { MACHINES } from '../protocol/catalogue/machines.ts'
import { OPERATIONS } from '../protocol/catalogue/operations.ts'
import { TOPICS } from '../protocol/catalogue/topics.ts'
import { adoptionHandlers } from './adoption/handlers.ts'
import { registerAtMachines } from './catalogue/machine-namesrvs.ts'
import { syncGroupEntry } from './catalogue/members.ts'
import { storeClusterIdAtNameServers } from './catalogue/namesrv-mark.ts'
import type { CatalogueExtensions, Membership } from './catalogue/participant.ts'
import { CatalogueParticipation } from './catalogue/participation.ts'
import { groupHandlers, groupOperations } from './drain/group-operations.ts'
import { keeperViewOf } from './operations/keeper-view.ts'
import { machineOperations } from './operations/machine-operations.ts'
import { moveMembers, moverHandlers } from './operations/moves/mover-service.ts'
import { OperationService } from './operations/operation-service.ts'
import { relayClients } from './relay/relay-clients.ts'
import { shareTopics } from './topics/share-topics.ts'
import { recordConfiguredUsers, reencryptUsers } from './users/user-upkeep.ts'

export { UserWatchers } from './users/user-watchers.ts'

const operations = new OperationService((own) => [
  ...machineOperations(keeperViewOf(own)),
  ...groupOperations(own),
])

const whenJoined: CatalogueExtensions['whenJoined'] = [registerAtMachines]

const whileLeading: CatalogueExtensions['whileLeading'] = [
  relayClients,
  syncGroupEntry,
  storeClusterIdAtNameServers,
  moveMembers,
  recordConfiguredUsers,
]

const whileKeeping: CatalogueExtensions['whileKeeping'] = [operations.drive, reencryptUsers]

const handlers: CatalogueExtensions['handlers'] = [
  adoptionHandlers,
  groupHandlers,
  operations.handlers,
  moverHandlers,
]

const openKinds: CatalogueExtensions['openKinds'] = [CLUSTER, GROUPS, DISPUTES, MACHINES, TOPICS, OPERATIONS]

export function participate(membership: Membership): CatalogueParticipation {
  shareTopics(membership.broker, membership.cluster)
  return new CatalogueParticipation(membership, {
    whenJoined,
    whileLeading,
    whileKeeping,
    handlers,
    openKinds,
  })
}
