import type { HandlerFamily } from '../../protocol/frame/request.ts'
import { bridgeGroups, copyHandlers } from '../../modules/bridge/cluster/bridge-groups.ts'
import type { Participant } from '../catalogue/participant.ts'
import type { OperationType } from '../operations/operation-type.ts'
import { DrainGroup } from './drain-group.ts'
import { DrainService } from './drain-service.ts'
import { DrainView } from './drain-view.ts'
import { RemoveGroup } from './remove-group.ts'

export function groupOperations(own: Participant): OperationType[] {
  const view = new DrainView(own)
  return [new DrainGroup(view), new RemoveGroup(view)]
}

/** Attaches the copies between groups, and the drains that wait for them. */
export function groupHandlers(own: Participant): HandlerFamily {
  const bridge = bridgeGroups(own)
  return { ...copyHandlers(bridge), ...new DrainService(own.broker, bridge).handlers() }
}
