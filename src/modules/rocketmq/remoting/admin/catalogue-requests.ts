import {
  asChange,
  asQuery,
  asRecovery,
  asTraffic,
  type RequestDeclarations,
} from '../../../../auth/requests/declaration.ts'
import { onCluster } from '../../../../auth/requests/rights.ts'
import { MqError } from '../../../../base/errors.ts'
import { shownAddressOf } from '../../../../base/peer.ts'
import type { Cluster } from '../../../../cluster/cluster.ts'
import { commandOf } from '../../../../protocol/frame/remoting-command.ts'
import { type Handler, Request } from '../../../../protocol/frame/request.ts'
import { RequestCode, type RequestCodeName } from '../../../../protocol/frame/request-code.ts'
import type { FastHandler, RequestDispatcher } from '../../../../remoting/request-dispatcher.ts'
import { roleCheck } from '../../../contract/admin-handlers.ts'
import type { BrokerConfigPort } from '../../../contract/management.ts'

const superUserOnly = { needsSuper: true } as const

/** Declares the catalogue requests. Their handlers are in `cluster/catalogue-code.ts`. */
export const catalogueRequests = {
  TERN_GET_CATALOGUE_STATUS: asQuery(onCluster('Get'), { atMember: 'own' }),
  TERN_READ_CATALOGUE: asQuery(onCluster('Get'), { ...superUserOnly, atMember: 'poll', isLongPoll: true }),
  TERN_GET_CATALOGUE_HEAD: asQuery(onCluster('Get'), superUserOnly),
  TERN_COMMIT_CATALOGUE: asTraffic(onCluster('Update'), { ...superUserOnly, hasLargeBody: true }),
  TERN_AWAIT_CATALOGUE: asQuery(onCluster('Get'), superUserOnly),
  TERN_PROBE_CATALOGUE: asQuery(onCluster('Get'), { ...superUserOnly, atMember: 'own' }),
  TERN_GET_CATALOGUE_OVERVIEW: asQuery(onCluster('Get'), { atMember: 'own' }),
  TERN_LIST_CATALOGUE: asQuery(onCluster('Get'), { atMember: 'own' }),
  TERN_LIST_VERSIONS: asQuery(onCluster('Get'), superUserOnly),
  TERN_CHECK_TRUST: asQuery(onCluster('Get'), superUserOnly),
  TERN_ADOPT_GROUP: asChange(onCluster('Update'), { ...superUserOnly, passesGate: true }),
  TERN_RESOLVE_DISPUTES: asChange(onCluster('Update'), superUserOnly),
  TERN_SET_KEEPER: asRecovery(onCluster('Update'), superUserOnly),
  TERN_PLAN_OPERATION: asQuery(onCluster('Get')),
  TERN_START_OPERATION: asChange(onCluster('Update'), { isLocalOnly: true }),
  TERN_CANCEL_OPERATION: asChange(onCluster('Update'), { isLocalOnly: true }),
  TERN_GET_OPERATIONS: asQuery(onCluster('Get')),
  TERN_GET_GROUP_REPORT: asQuery(onCluster('Get')),
  TERN_GET_STORED_BYTES: asQuery(onCluster('Get'), { atMember: 'own' }),
  TERN_POLL_FEEDS: asQuery(onCluster('Get'), { ...superUserOnly, atMember: 'poll', isLongPoll: true }),
  TERN_STORE_COPIES: asTraffic(onCluster('Update'), { ...superUserOnly, hasLargeBody: true }),
  TERN_GET_DRAIN_OBSTACLES: asQuery(onCluster('Get'), superUserOnly),
  TERN_GET_READERS: asQuery(onCluster('Get'), superUserOnly),
  TERN_ADD_READERS: asTraffic(onCluster('Update'), superUserOnly),
  TERN_GET_COPIES: asQuery(onCluster('Get'), superUserOnly),
  TERN_GET_REMAINS: asQuery(onCluster('Get'), superUserOnly),
  TERN_VACATE_HOSTS: asTraffic(onCluster('Update'), superUserOnly),
  TERN_RAISE_CATALOGUE_LEVEL: asChange(onCluster('Update'), superUserOnly),
  // Do not forward this request to the Raft leader: a follower refuses it, and a leader waits for the commit.
  TERN_CALL_GROUP: asTraffic(onCluster('Update'), { ...superUserOnly, hasLargeBody: true, atMember: 'own' }),
} satisfies RequestDeclarations

export function addCatalogueHandlers(
  dispatcher: RequestDispatcher,
  cluster: Cluster,
  config: Pick<BrokerConfigPort, 'mayChange' | 'trust'>,
): void {
  const mayChange = ({ peer }: Request): boolean => config.mayChange(peer)
  const checkLocal = roleCheck(mayChange, 'the cluster')
  const checkBroker = (request: Request): void => {
    if (mayChange(request) || config.trust?.isSigned(request)) return
    throw new MqError(
      'noPermission',
      `without users, this request is accepted only from the machine of the broker, not from ${shownAddressOf(request.peer)}. ` +
        'Give all brokers the same haSecret, and give it to commands as their secret key',
    )
  }
  // A waiting poll must not delay a stop or leader change, so its connection does not count it as in flight.
  const poll: FastHandler = (connection, header, bodyAt, bodyEnd) => {
    const { buffer, code, isOneway, opaque } = header
    const request = new Request(commandOf(header, Buffer.from(buffer.subarray(bodyAt, bodyEnd))), connection)
    checkBroker(request)
    Promise.resolve(cluster.catalogueHandler(request)).then(
      (response) => isOneway || connection.respond(opaque, { ...response, isCommitted: true }),
      (error) => dispatcher.refuse(connection, code, { opaque, isOneway }, error),
    )
  }
  for (const [name, { isLocalOnly, isLongPoll, needsSuper }] of Object.entries(catalogueRequests)) {
    const code = RequestCode[name as RequestCodeName]
    const handler: Handler = (request) => {
      if (needsSuper) checkBroker(request)
      if (isLocalOnly) checkLocal(request)
      return cluster.catalogueHandler(request)
    }
    if (isLongPoll) dispatcher.addFast({ [code]: poll })
    else dispatcher.add({ [code]: handler })
  }
}
