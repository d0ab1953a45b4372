import type { HandlersByCode } from '../../protocol/frame/request.ts'
import type { GroupFeature } from '../catalogue/group-feature.ts'
import type { CatalogueParticipant } from '../catalogue/participant.ts'
import type { OperationType } from '../operations/operation-type.ts'
import { DrainGroup } from './drain-group.ts'
import { DrainService } from './drain-service.ts'
import { DrainView } from './drain-view.ts'
import { RemoveGroup } from './remove-group.ts'

export function groupOperations(own: CatalogueParticipant): OperationType[] {
  const view = new DrainView(own)
  return [new DrainGroup(view), new RemoveGroup(view)]
}

/** Returns the handlers for calls between broker groups: those of features, and those for drains. */
export function groupHandlers(own: CatalogueParticipant): HandlersByCode {
  const features: readonly GroupFeature[] = own.broker.features
  const families = features.map((feature) => feature.joined?.(own))
  return Object.assign({}, ...families, new DrainService(own.broker).handlers())
}
