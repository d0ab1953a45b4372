import { asQuery, asTraffic, type RequestDeclarations } from '../../auth/requests/declaration.ts'
import { anyUser, onCluster } from '../../auth/requests/rights.ts'
import { MqError } from '../../base/errors.ts'
import type { Clock, Logger } from '../../base/host.ts'
import { encodeBrokerMemberGroup, encodeClusterInfo } from '../../protocol/body/cluster-info.ts'
import { encodeKvTable } from '../../protocol/body/kv-table.ts'
import { decodeRegisterBrokerBody, type RegistrationForm } from '../../protocol/body/register-broker-body.ts'
import { DOWN_GROUPS_FIELD, groupStateOf, ISOLATED_FIELD } from '../../protocol/frame/group-state.ts'
import type { HandlersByCode, Request, Response } from '../../protocol/frame/request.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { decodeDataVersion, encodeDataVersion, isSameVersion } from '../../protocol/model/data-version.ts'
import { holderText, type NameHolder } from '../../protocol/model/group-lineage.ts'
import type { TopicConfigTable } from '../../protocol/model/topic-config.ts'
import type { BrokerMember } from './broker-table.ts'
import { directAddressOf } from './direct-address.ts'
import type { DirectRoutes } from './direct-routes.ts'
import { admitToGroup } from './group-admission.ts'
import type { RegisteredBroker, RegisterOutcome } from './registered-broker.ts'
import type { BrokerAddress, RouteTable } from './route-table.ts'
import {
  decodeInSlices,
  isLargeRegistration,
  registerInSlices,
  TOPICS_PER_TURN,
} from './sliced-registration.ts'

/** Dependencies of the handlers for broker registrations and heartbeats. */
export interface BrokerHandlerParts {
  readonly routes: RouteTable
  readonly direct: DirectRoutes
  readonly clock: Clock
  /** Returns the `ORDER_TOPIC_CONFIG` entries for registration responses; undefined if they are not sent. */
  orderTopicConfs(): ReadonlyMap<string, string> | undefined
  /** Returns the Raft group that owns a broker name. */
  holderOf(brokerName: string): NameHolder | undefined
  readonly log: Logger
  /** Rate-limited log for refusals, which any client can cause in any number. Default: `log`. */
  readonly refusalLog?: Logger
  readonly sendToPeer: SendToPeer
}

/**
 * Sends a request to a broker over the connection on which it registered. Any response counts.
 * @throws MqError connectionLost, or timeout if there is no response
 */
export type SendToPeer = (
  peerId: number,
  question: { readonly code: number; readonly extFields: Readonly<Record<string, string>> },
  timeoutMs: number,
) => Promise<unknown>

/**
 * How long a broker may take to prove that it is alive when another one requests its name. The requesting broker waits
 * only 3 s for its registration.
 */
const LIVENESS_TIMEOUT_MS = 2000

export const registrationRequests = {
  REGISTER_BROKER: asTraffic(onCluster('Update'), { atSlave: 'own', hasLargeBody: true }),
  UNREGISTER_BROKER: asTraffic(onCluster('Update'), { atSlave: 'own' }),
  BROKER_HEARTBEAT: asQuery(onCluster('Update')),
  QUERY_DATA_VERSION: asQuery(onCluster('Update')),
  // Any user may ask, because tools need the broker addresses before any other request.
  GET_BROKER_CLUSTER_INFO: asQuery(anyUser, { audit: 'lookups' }),
  GET_BROKER_MEMBER_GROUP: asQuery(onCluster('Get'), { atMember: 'own' }),
} satisfies RequestDeclarations

/** Returns the handlers for broker registration, heartbeats, unregistration and cluster queries. */
export function brokerHandlers(port: BrokerHandlerParts): HandlersByCode {
  const { direct, routes, log } = port
  /** The newest unfinished registration of each connection. Later ones wait for it, to keep their order. */
  const running = new Map<number, Promise<Response>>()
  return {
    [RequestCode.REGISTER_BROKER]: (request) => {
      const { body, peer } = request
      const form = registrationFormOf(request)
      const before = running.get(peer.id)
      if (!before && !isLargeRegistration(body, form))
        return handleRegisterRequest(request, decodeRegisterBrokerBody(body, form).topics, port)
      const handle = async (): Promise<Response> => {
        const topics = await decodeInSlices(body, form, port.clock)
        if ('isClosed' in peer && peer.isClosed) throw new MqError('connectionLost', 'the broker is gone')
        return handleRegisterRequest(request, topics, port)
      }
      const response: Promise<Response> = (before?.then(handle, handle) ?? handle()).finally(() => {
        if (running.get(peer.id) === response) running.delete(peer.id)
      })
      running.set(peer.id, response)
      return response
    },
    [RequestCode.UNREGISTER_BROKER]: (request) => {
      const address = brokerAddressOf(request)
      routes.unregister([address])
      log.info(address, 'broker unregistered')
      return {}
    },
    [RequestCode.BROKER_HEARTBEAT]: (request) => {
      routes.heartbeat(brokerAddressOf(request), port.clock.monoMs(), groupStateOf(request))
      return {}
    },
    [RequestCode.QUERY_DATA_VERSION]: (request) => {
      const address = brokerAddressOf(request)
      const received = decodeDataVersion(request.body)
      const ours = routes.dataVersionOf(address)
      routes.heartbeat(address, port.clock.monoMs())
      const isChanged = ours === undefined || !isSameVersion(ours, received)
      return { extFields: { changed: String(isChanged) }, ...(ours && { body: encodeDataVersion(ours) }) }
    },
    [RequestCode.GET_BROKER_CLUSTER_INFO]: (request) => {
      const info = routes.clusterInfo()
      const shown = [...info.brokerAddrTable].map(
        ([name, broker]) => [name, direct.brokerDataFor(request, broker)] as const,
      )
      const body = encodeClusterInfo({ ...info, brokerAddrTable: new Map(shown) })
      const down = routes.kept.downWithoutCatalogue()
      const extFields = {
        ...(routes.kept.isIsolated(port.clock.monoMs()) && { [ISOLATED_FIELD]: 'true' }),
        ...(down.length > 0 && { [DOWN_GROUPS_FIELD]: down.join(' ') }),
      }
      return direct.withDirectAddresses(request, info.brokerAddrTable.keys(), { body, extFields })
    },
    [RequestCode.GET_BROKER_MEMBER_GROUP]: (request) => {
      const group = routes.memberGroup(request.text('clusterName'), request.text('brokerName'))
      return { body: encodeBrokerMemberGroup(group) }
    },
  }
}

/** Handles a registration. The response lists the group's brokers, because master and slaves call each other. */
function handleRegisterRequest(
  request: Request,
  topics: TopicConfigTable,
  port: BrokerHandlerParts,
): Response | Promise<Response> {
  const registration = registrationOf(request, topics)
  const listed = (response: Response): Response =>
    port.direct.withDirectAddresses(request, [registration.brokerName], response)
  const response = handleRegistration(registration, port)
  return response instanceof Promise ? response.then(listed) : listed(response)
}

function handleRegistration(
  registration: RegisteredBroker,
  port: BrokerHandlerParts,
): Response | Promise<Response> {
  const { brokerName } = registration
  const holder = port.holderOf(brokerName)
  if (holder) {
    const strangers = admitToGroup(registration, holder, [...port.routes.membersOf(brokerName)])
    if (!strangers) return raftGroupConflictResponse(holder, registration, port)
    if (strangers.length > 0) {
      port.routes.unregister(strangers.map((address) => ({ brokerName, address })))
      port.log.warn(
        { brokerName, removed: strangers.join() },
        'removed the members of another Raft group of this name',
      )
    }
  }
  const conflict = port.routes.conflictOf(registration)
  return conflict
    ? registerWithConflict(conflict, registration, port)
    : registerUnlessRefused(registration, port)
}

function register(registration: RegisteredBroker, port: BrokerHandlerParts): Response | Promise<Response> {
  const { clock, routes } = port
  const respond = (outcome: RegisterOutcome): Response => {
    logOutcome(port, registration, outcome)
    return registrationResponse(outcome, port.orderTopicConfs())
  }
  return registration.topics.topicConfigTable.size > TOPICS_PER_TURN
    ? registerInSlices(registration, routes, clock).then(respond)
    : respond(routes.register(registration, clock.monoMs()))
}

/**
 * Registers a broker, unless it was refused this name before. Such a broker has a different store, and must not take
 * the name while the name's owner restarts.
 */
function registerUnlessRefused(
  registration: RegisteredBroker,
  port: BrokerHandlerParts,
): Response | Promise<Response> {
  const holder = port.routes.holderThatBlocks(registration)
  return holder === undefined
    ? register(registration, port)
    : nameConflictResponse(holder, registration, port)
}

/**
 * Registers a broker whose name and id belong to another address. If that address does not respond,
 * it is the same broker before its restart, and the new address replaces it at once. If it
 * responds, both brokers are running, and the new one is refused. RocketMQ would accept it: the two
 * would replace each other again and again, and clients would see the messages of only one of them.
 */
async function registerWithConflict(
  first: BrokerMember,
  registration: RegisteredBroker,
  port: BrokerHandlerParts,
): Promise<Response> {
  const { brokerAddr, brokerId, brokerName } = registration
  let holder: BrokerMember | undefined = first
  while (holder) {
    if (await isAlive(holder, registration, port))
      return nameConflictResponse(holder.address, registration, port)
    // Check again: during the wait, the silent broker or another running one may have registered.
    const next = port.routes.conflictOf(registration)
    if (next === holder) {
      if (port.routes.holderThatBlocks(registration) !== undefined) break
      const fields = { brokerName, brokerId, brokerAddr, silent: holder.address }
      port.log.info(fields, 'a broker that does not respond was replaced by another address')
      break
    }
    holder = next
  }
  return registerUnlessRefused(registration, port)
}

/** Probes a broker with a request. RocketMQ brokers answer "not supported"; TernMQ brokers log the name conflict. */
async function isAlive(
  { peerId }: BrokerMember,
  { brokerAddr, brokerId, brokerName, clusterName }: RegisteredBroker,
  { sendToPeer }: BrokerHandlerParts,
): Promise<boolean> {
  const extFields = { clusterName, brokerName, brokerId: String(brokerId), brokerAddr }
  try {
    await sendToPeer(peerId, { code: RequestCode.GET_BROKER_MEMBER_GROUP, extFields }, LIVENESS_TIMEOUT_MS)
    return true
  } catch (error) {
    if (error instanceof MqError) return false
    throw error
  }
}

function nameConflictResponse(
  holder: string,
  registration: RegisteredBroker,
  { log, routes }: BrokerHandlerParts,
): Response {
  const { brokerAddr, brokerId, brokerName, clusterName } = registration
  // Log only the first refusal, because refused brokers retry regularly.
  if (routes.addRefusal(registration, holder)) {
    const fields = { clusterName, brokerName, brokerId, brokerAddr, kept: holder }
    log.warn(fields, 'registration refused: another broker with this name and id is running')
  }
  return {
    code: ResponseCode.SYSTEM_ERROR,
    remark:
      `the name ${brokerName} with id ${brokerId} belongs to the broker at ${holder}: ` +
      (brokerId === 0
        ? 'set another brokerName for this broker, or make one of both a slave; then restart this broker'
        : 'set another brokerId for this broker, and restart it'),
    extFields: { heldBy: holder },
  }
}

function raftGroupConflictResponse(
  holder: NameHolder,
  { brokerAddr, brokerName }: RegisteredBroker,
  { log, refusalLog = log }: BrokerHandlerParts,
): Response {
  refusalLog.warn(
    { brokerName, brokerAddr, kept: holder.id },
    'registration refused: another Raft group has this name',
  )
  return {
    code: ResponseCode.SYSTEM_ERROR,
    remark: `the name ${brokerName} belongs to Raft ${holderText(holder)}`,
  }
}

function brokerAddressOf(request: Request): BrokerAddress {
  return { brokerName: request.text('brokerName'), address: request.text('brokerAddr') }
}

function registrationFormOf(request: Request): RegistrationForm {
  return {
    compressed: request.boolean('compressed'),
    bodyCrc32: request.optionalInteger('bodyCrc32', 0),
    brokerVersion: request.version,
  }
}

function registrationOf(request: Request, topics: TopicConfigTable): RegisteredBroker {
  const brokerId = request.integer('brokerId')
  if (brokerId < 0) throw new MqError('invalidParameter', `brokerId ${brokerId} is negative`)
  return {
    clusterName: request.text('clusterName'),
    brokerName: request.text('brokerName'),
    brokerId,
    brokerAddr: request.text('brokerAddr'),
    haServerAddr: request.text('haServerAddr'),
    direct: directAddressOf(request),
    startId: request.optionalText('startId'),
    raftGroup: request.optionalText('raftGroup'),
    state: groupStateOf(request),
    formerHolder: request.optionalText('formerHolder'),
    lacksMessages: request.optionalText('lacksMessages') === 'true',
    deletedTopics: request.optionalText('deletedTopics')?.split(' '),
    zoneName: request.optionalText('__ZONE_NAME'),
    enableActingMaster:
      request.optionalText('enableActingMaster') === undefined
        ? undefined
        : request.boolean('enableActingMaster'),
    timeoutMs: request.optionalInteger('heartbeatTimeoutMillis', undefined),
    topics,
    peerId: request.peer.id,
  }
}

function registrationResponse(
  outcome: RegisterOutcome,
  confs: ReadonlyMap<string, string> | undefined,
): Response {
  // The remark is RocketMQ's wording. Brokers log it, and register again with all topics.
  if (outcome.status === 'refused')
    return { code: ResponseCode.SYSTEM_ERROR, remark: 'register broker failed' }
  const master = outcome.status === 'registered' ? outcome.master : undefined
  return {
    ...(master && { extFields: { haServerAddr: master.haServerAddr, masterAddr: master.address } }),
    ...(confs && { body: encodeKvTable(confs) }),
  }
}

function logOutcome(
  { log, refusalLog = log }: BrokerHandlerParts,
  registration: RegisteredBroker,
  outcome: RegisterOutcome,
): void {
  const { clusterName, brokerName, brokerId, brokerAddr, topics } = registration
  // A negative version counter means that the registration has only a part of the broker's topics.
  const count = topics.dataVersion.counter < 0 ? 'topicsInFirstPart' : 'topics'
  const fields = { clusterName, brokerName, brokerId, brokerAddr, [count]: topics.topicConfigTable.size }
  if (outcome.status === 'refused')
    refusalLog.warn(fields, 'registration of a single topic refused: the broker is not registered yet')
  else if (outcome.status === 'ignored') {
    refusalLog.warn(
      { ...fields, kept: outcome.keptAddress },
      'registration ignored: another address has this id and a newer state',
    )
  } else if (outcome.replaced !== undefined) {
    log.warn({ ...fields, replaced: outcome.replaced }, 'broker replaced another address with the same id')
  } else if (outcome.isFirst) log.info(fields, 'broker registered')
}
