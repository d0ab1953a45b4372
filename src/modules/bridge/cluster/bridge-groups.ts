import { GroupBridge } from '../model/groups/group-bridge.ts'
import { handlerOf } from '../../../protocol/catalogue/calls.ts'
import { DISPUTES } from '../../../protocol/catalogue/disputes.ts'
import { CLOSED_GROUPS } from '../../../protocol/catalogue/drains.ts'
import { TOPICS } from '../../../protocol/catalogue/topics.ts'
import type { HandlerFamily } from '../../../protocol/frame/request.ts'
import { POLL_FEEDS, STORE_COPIES } from '../../../protocol/peer/copy-calls.ts'
import type { Participant } from '../../../cluster/catalogue/participant.ts'
import { CatalogueDirectory } from './catalogue-directory.ts'

/** Lets the bindings and sessions of a broker reach all groups, whenever it leads a joined one. */
export function bridgeGroups({ broker, groups }: Participant): GroupBridge {
  const { catalogue } = broker
  const directory = new CatalogueDirectory(broker)
  const bridge = new GroupBridge(broker.bridge, { directory, call: groups.call.bind(groups) })
  catalogue.watch(TOPICS, (topic) => bridge.changed([topic]))
  catalogue.watch(CLOSED_GROUPS, () => directory.renew())
  catalogue.watch(DISPUTES, () => {
    directory.renew()
    bridge.changed()
  })
  return bridge
}

export function copyHandlers({ inbox, source }: GroupBridge): HandlerFamily {
  return {
    ...handlerOf(POLL_FEEDS, (poll) => source.poll(poll)),
    ...handlerOf(STORE_COPIES, (batch) => inbox.store(batch)),
  }
}
