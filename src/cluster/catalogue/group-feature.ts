import type { Broker } from '../../broker/broker.ts'
import type { BrokerFeature } from '../../broker/tables/lifecycle/broker-feature.ts'
import type { HandlersByCode } from '../../protocol/frame/request.ts'
import type { GroupCalls } from './group-calls.ts'

export interface JoinedBroker {
  readonly broker: Broker
  readonly groups: Pick<GroupCalls, 'call'>
}

/** A broker feature that calls the leaders of other broker groups, and is called by them. */
export interface GroupFeature extends BrokerFeature {
  /** Called whenever the broker leads a group of a catalogue. @returns the handlers for the calls of other groups */
  joined?(own: JoinedBroker): HandlersByCode
}
