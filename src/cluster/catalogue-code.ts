// The code that only the processes of a catalogue load. It is a bundle of its own.

import { CLUSTER } from '../protocol/catalogue/cluster.ts'
import { DISPUTES } from '../protocol/catalogue/disputes.ts'
import { GROUPS } from '../protocol/catalogue/groups.ts'
import { MACHINES } from '../protocol/catalogue/machines.ts'
import { OPERATIONS } from '../protocol/catalogue/operations.ts'
import { TOPICS } from '../protocol/catalogue/topics.ts'
import { adoptionHandlers } from './adoption/handlers.ts'
import { registerAtMachines } from './catalogue/machine-namesrvs.ts'
import { keepMembers } from './catalogue/members.ts'
import { markNameServers } from './catalogue/namesrv-mark.ts'
import type { Extensions, Seat } from './catalogue/participant.ts'
import { Participation } from './catalogue/participation.ts'
import { groupHandlers, groupOperations } from './drain/group-operations.ts'
import { keeperViewOf } from './operations/keeper-view.ts'
import { machineOperations } from './operations/machine-operations.ts'
import { moveMembers, moverHandlers } from './operations/moves/mover-service.ts'
import { OperationService } from './operations/operation-service.ts'
import { relayClients } from './relay/relay-clients.ts'
import { shareTopics } from './topics/share-topics.ts'
import { recordSeeds, resealUsers } from './users/user-upkeep.ts'

export { UserWatchers } from './users/user-watchers.ts'

const operations = new OperationService((own) => [
  ...machineOperations(keeperViewOf(own)),
  ...groupOperations(own),
])

const whenJoined: Extensions['whenJoined'] = [registerAtMachines]

const whileLeading: Extensions['whileLeading'] = [
  relayClients,
  keepMembers,
  markNameServers,
  moveMembers,
  recordSeeds,
]

const whileKeeping: Extensions['whileKeeping'] = [operations.drive, resealUsers]

const handlers: Extensions['handlers'] = [adoptionHandlers, groupHandlers, operations.handlers, moverHandlers]

const openKinds: Extensions['openKinds'] = [CLUSTER, GROUPS, DISPUTES, MACHINES, TOPICS, OPERATIONS]

export function participate(seat: Seat): Participation {
  shareTopics(seat.broker, seat.cluster)
  return new Participation(seat, { whenJoined, whileLeading, whileKeeping, handlers, openKinds })
}
